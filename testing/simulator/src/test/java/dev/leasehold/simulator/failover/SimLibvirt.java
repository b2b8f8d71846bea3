// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.engine.Leases;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.ha.host.StartDeadline;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.GuestStarts;
import dev.leasehold.ha.ports.GuestStarts.Origin;
import dev.leasehold.ha.ports.LocalProcesses;
import dev.leasehold.ha.ports.OwnLeases;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.PublishedAlarms.Restart;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.ha.worker.ProcessGate;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.host.SimProcess;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * A model of libvirt on one host. Its guests get real leases from the engine, and each start passes
 * the real {@link ProcessGate}, with the calls that {@code DiskLeases} makes.
 */
final class SimLibvirt implements LocalProcesses, GuestStarts {
  static final CreatePolicy CREATION = CreatePolicy.DEFAULT;

  static final String LASTING_REFUSAL =
      "internal error: qemu unexpectedly closed the monitor: qemu-system-x86_64: -vnc 127.0.0.1:0:"
          + " could not read keymap file: 'xx'";

  /** For how long the destination of a migration waits for the leases of its source. */
  private static final Duration HANDOVER = Duration.ofSeconds(30);

  /** How long an overloaded libvirt works on a restart before it executes QEMU. */
  private static final Duration OVERLOADED_START = Duration.ofSeconds(140);

  private final World world;
  private final SimDaemon daemon;
  private final FailoverHost host;
  private final List<Qemu> processes = new ArrayList<>();
  private final Set<Fault> faults = EnumSet.noneOf(Fault.class);

  /** The processes whose exits the daemon is to be told of. */
  private final Set<Qemu> watched = new HashSet<>();

  private final List<Exit> exits = new ArrayList<>();
  private final Map<Integer, GuestWatch.Ending> endings = new HashMap<>();
  private final Map<UUID, GuestWatch.Ending> killedStarts = new HashMap<>();
  private final Set<Qemu> destroyed = new HashSet<>();
  private final List<Qemu> unnoticed = new ArrayList<>();
  private final MemoryCheck memory;
  private final Map<Vm, Long> claimedAt = new HashMap<>();
  private final Map<Vm, Integer> interventionsAtClaim = new HashMap<>();
  private boolean hasAnswered;

  /** What can be wrong with libvirt. */
  enum Fault {
    /** libvirt answers no call, and says of no process why it has ended. */
    HANGS,
    /** libvirt has forgotten why processes have ended. */
    FORGETS,
    REFUSES_STARTS,
    /** QEMU rejects each definition, for a cause that the failover check does not foretell. */
    REFUSES_DEFINITIONS,
    /** Another guest has the fixed port of each display. */
    LACKS_PORTS,
    /** A start fails after it has got its leases, because QEMU cannot be executed. */
    FAILS_STARTS,
    /** The file server still has the locks of a dead host. */
    LOCKED_IMAGES,
    /** A start fails after it has got its leases, and after the guest's record was replaced. */
    FAILS_STARTS_LATE,
    /** The status file of a start cannot be read, and libvirt drops the reason for a refusal. */
    SPOILS_STATUS,
    /** A restart takes minutes, and is killed if the daemon gives it up before. */
    OVERLOADED,
    /** A start hangs before it has a process, and continues when this fault ends. */
    DELAYS_STARTS,
    /** A start hangs after its run has been recorded, and continues when this fault ends. */
    DELAYS_STARTS_LATE,
    /** The source of a migration misses this destination's answer, and stays paused. */
    LOSES_ANSWERS
  }

  /** The steps of a migration after which a scenario can have it stand still. */
  enum MigrationStep {
    /** The destination has announced itself. The migration is then cancelled. */
    ANNOUNCEMENT,
    /** The source shares its leases. */
    OFFER,
    /** The destination shares them too, runs the guest, and waits for the source's share to end. */
    SHARE,
    /** The source's process has ended. */
    EXIT,
    /** The destination has the first disk for itself. */
    CONVERSION,
    END
  }

  SimLibvirt(World world, SimDaemon daemon) {
    this.world = world;
    this.daemon = daemon;
    this.host = daemon.host();
    this.memory = new MemoryCheck(host);
  }

  /** The daemon has decided to start a guest, or may have. */
  void isClaimed(Vm guest) {
    claimedAt.put(guest, world.scheduler().now());
    interventionsAtClaim.put(guest, guest.interventions());
  }

  Set<Fault> faults() {
    return faults;
  }

  List<Qemu> running() {
    return processes.stream().filter(Qemu::runs).toList();
  }

  /** Returns the process of a guest that has stopped its CPUs for a migration. */
  Optional<Qemu> leaving(Vm guest) {
    return processes.stream()
        .filter(it -> it.guest().equals(guest) && it.phase() == Qemu.Phase.LEAVING)
        .findFirst();
  }

  Optional<Qemu> processOf(UUID guest) {
    return processes.stream().filter(it -> it.guest().uuid().equals(guest)).findFirst();
  }

  Optional<Qemu> named(String guest) {
    return processes.stream().filter(it -> it.definition().name().equals(guest)).findFirst();
  }

  Optional<Qemu> processOf(HolderId holder) {
    return processes.stream().filter(qemu -> qemu.holder().equals(holder)).findFirst();
  }

  long usedMemory() {
    return running().stream().mapToLong(qemu -> qemu.definition().memory()).sum();
  }

  /** The daemon was restarted, and the new one has not seen the processes that have exited. */
  void forgetExits() {
    exits.clear();
  }

  // ---- what libvirt does by itself, and for an administrator ----

  /** Starts the guests that have autostart enabled, one after the other, and only then answers. */
  void autostartAll() {
    for (HostFiles.Defined defined : host.files().allDefined()) {
      if (defined.hasAutostart()) {
        try {
          startByHand(defined.definition());
        } catch (IOException | LeaseException e) {
          host.report("libvirt: " + e.getMessage());
        }
      }
    }
    hasAnswered = true;
  }

  /** Starts a guest for an administrator, wherever else it may run. */
  void startByHand(SimDefinition definition) throws IOException, LeaseException {
    byHand(definition.guest(), () -> start(definition, Vm.Start.BY_HAND, false));
  }

  /**
   * Migrates a guest to this host.
   *
   * @param isPersistent whether the guest is defined here, too
   */
  void receive(Qemu source, boolean isPersistent, MigrationStep last)
      throws IOException, LeaseException {
    receive(source, isPersistent, last, false);
  }

  /**
   * Like {@link #receive(Qemu, boolean, MigrationStep)}.
   *
   * @param needsRoom whether Leasehold has chosen this host
   */
  void receive(Qemu source, boolean isPersistent, MigrationStep last, boolean needsRoom)
      throws IOException, LeaseException {
    if (!source.runs()
        || source.leases().isEmpty()
        || source.host().equals(host)
        || daemon.watch().member().isEmpty()) {
      throw new IOException("the migration cannot begin");
    }
    requireFreeName(source.definition());
    source.guest().migrates(1);
    source.guest().wishes().isOverruled();
    try {
      migrate(source, isPersistent, last, needsRoom);
    } finally {
      source.guest().migrates(-1);
    }
  }

  /**
   * Takes the lease of a disk for a moment, as {@code leasehold run} does for a repair of its
   * image, or in shared mode for a backup.
   */
  void useDisk(Vm guest, HoldMode mode, Duration time) throws LeaseException {
    Vm.Disk disk = guest.disks().getFirst();
    guest.isAskedFor();
    SimProcess process = daemon.processes().start("repair", SimProcess.SignalBehavior.COOPERATIVE);
    HolderId holder =
        daemon
            .manager()
            .leases()
            .register(process.id().pid(), Lifetime.PROCESS, HolderLabel.command("repair"));
    AcquireResult result =
        daemon
            .manager()
            .leases()
            .acquire(
                holder,
                new AcquireRequest(
                    List.of(LeaseRequest.of(disk.lease(), mode)), AcquireOptions.DEFAULT));
    if (result instanceof AcquireResult.Granted) {
      daemon.tasks().sleep(time);
      guest.wasUsed(mode);
    }
    process.end();
  }

  private void byHand(Vm guest, SimDaemon.Work work) throws IOException, LeaseException {
    guest.commandBegins();
    guest.wishes().isOverruled();
    try {
      work.run();
    } finally {
      guest.commandEnds();
    }
  }

  private void migrate(Qemu source, boolean isPersistent, MigrationStep last, boolean needsRoom)
      throws IOException, LeaseException {
    if (last == MigrationStep.OFFER) {
      switchOver(source);
      return;
    }
    Vm guest = source.guest();
    Qemu qemu = create(source.definition(), Qemu.Phase.ARRIVING);
    guest.getsProcess(qemu, Vm.Start.MIGRATION);
    if (needsRoom) {
      memory.needsRoom(qemu, world.scheduler().now());
    }
    run(
        qemu,
        () -> {
          daemon.gate(qemu, gate -> gate.continues(qemu.named(), SimGuestProcess.of(world, qemu)));
          daemon.gate(qemu, gate -> gate.arrives(qemu.named()));
          daemon.gate(qemu, gate -> gate.beforeArrival(qemu.named()));
          if (last == MigrationStep.ANNOUNCEMENT || !source.runs() || !qemu.process().alive()) {
            throw new IOException("the migration has failed");
          }
          try {
            takeOver(source, qemu, isPersistent);
          } finally {
            // After a failure, an administrator kills the paused source, as the daemon advises.
            if (last != MigrationStep.SHARE) {
              source.end(guest.lastRun().equals(Optional.of(qemu)) ? End.MIGRATED : End.CRASHED);
            }
          }
        });
    world.count("migration");
    memory.runs(qemu, running());
    world.driver().ambush(host, guest);
    if (last != MigrationStep.EXIT) {
      int count = last == MigrationStep.CONVERSION ? 1 : guest.disks().size();
      daemon.spawn("conversion", () -> convert(qemu, guest.disks().subList(0, count)));
    }
  }

  /** Stops the CPUs of the source of a migration, which then shares its leases. */
  private static void switchOver(Qemu source) {
    SimDaemon from = source.host().daemon().orElseThrow();
    source.enter(Qemu.Phase.LEAVING);
    List<ResourceId> leases = source.guest().disks().stream().map(it -> it.lease().id()).toList();
    from.spawn(
        "offer",
        () -> from.manager().leases().convertAll(source.holder(), leases, HoldMode.SHARED));
  }

  private void takeOver(Qemu source, Qemu qemu, boolean isPersistent)
      throws IOException, LeaseException {
    Vm guest = source.guest();
    Map<FirmwareKind, HostFiles.FirmwareFile> state =
        source.inMemoryOnly().orElse(Map.copyOf(source.host().files().firmwareOf(guest.uuid())));
    boolean isSuspended = source.phase() == Qemu.Phase.SUSPENDED;
    switchOver(source);
    world.driver().ambush(source.host(), guest);
    world.driver().ambush(host, guest);
    acquire(
        qemu,
        HoldMode.SHARED,
        AcquireOptions.DEFAULT.with(AcquireOptions.Choice.HANDOVER).waitingUpTo(HANDOVER));
    // This check stands for the migration lease, which keeps other starts off the disks.
    if (!guest.lastRun().equals(Optional.of(source))) {
      throw new IOException("the guest has been started elsewhere");
    }
    if (!isSuspended) {
      finishStart(qemu);
    }
    if (isPersistent) {
      host.files().define(source.definition());
    }
    if (isSuspended) {
      qemu.arrivesSuspended(state);
    } else {
      startCpusAfterMigration(qemu, state);
    }
  }

  /** Makes the shares of a destination exclusive, as soon as no other live host has a share. */
  private void convert(Qemu qemu, List<Vm.Disk> disks) {
    Duration pause = Duration.ofMillis(50);
    for (Vm.Disk disk : disks) {
      while (qemu.process().alive() && !tryToConvert(qemu, disk)) {
        daemon.tasks().sleep(pause);
        pause = pause.toSeconds() < 1 ? pause.multipliedBy(2) : pause;
      }
    }
    qemu.onAcquired(OwnLeases.heldBy(qemu.named().pid(), daemon.watch().ownLeases()));
  }

  private boolean tryToConvert(Qemu qemu, Vm.Disk disk) {
    Leases leases = daemon.manager().leases();
    try {
      if (leases.whoHolds(disk.lease()).stream()
          .anyMatch(it -> !it.local() && it.alive().orElse(false))) {
        return false;
      }
      leases.convertAll(qemu.holder(), List.of(disk.lease().id()), HoldMode.EXCLUSIVE);
      return true;
    } catch (LeaseException e) {
      return false;
    }
  }

  /** QEMU writes the migrated state into this host's files only when the CPUs start. */
  private void startCpusAfterMigration(Qemu qemu, Map<FirmwareKind, HostFiles.FirmwareFile> state) {
    Vm guest = qemu.guest();
    guest
        .firmwareKinds()
        .forEach(kind -> host.files().writeFirmware(guest.uuid(), kind, state.get(kind).value()));
    qemu.startCpus(Vm.Start.MIGRATION);
    daemon.spawn("last writer", () -> writeLastWriter(qemu));
  }

  /**
   * Ends a process as {@code virsh destroy} does.
   *
   * @param isLogged false if a QEMU that is starting dies before it can log the signal
   */
  void destroy(Qemu qemu, boolean isLogged) {
    if (qemu.phase() == Qemu.Phase.STARTING) {
      killedStarts.put(
          qemu.guest().uuid(), isLogged ? GuestWatch.Ending.DESTROYED : GuestWatch.Ending.UNKNOWN);
    }
    if (isLogged) {
      destroyed.add(qemu);
    }
    qemu.end(End.ON_PURPOSE);
  }

  /** Resumes a suspended guest. */
  void resume(Qemu qemu) {
    qemu.inMemoryOnly()
        .ifPresentOrElse(
            state -> startCpusAfterMigration(qemu, state), () -> qemu.enter(Qemu.Phase.RUNNING));
  }

  /**
   * Releases all leases of a process that runs on. The model's definition keeps the disks, so this
   * is true to libvirt only while the host cannot write the guest's record.
   */
  void detachDisks(Qemu qemu) {
    try {
      daemon.manager().leases().releaseAll(qemu.holder());
    } catch (LeaseException e) {
      host.log("the release continues in the background: " + e.getMessage());
    }
  }

  // ---- one start ----

  private void start(SimDefinition definition, Vm.Start how, boolean needsRoom)
      throws IOException, LeaseException {
    Qemu qemu = create(definition, Qemu.Phase.STARTING);
    if (needsRoom) {
      memory.needsRoom(qemu, claimedAt.getOrDefault(definition.guest(), world.scheduler().now()));
    }
    qemu.guest().getsProcess(qemu, how);
    Guest guest = qemu.named();
    boolean isChosen = host.files().firmwareChoice(guest.uuid(), Instant.EPOCH).isPresent();
    run(
        qemu,
        () -> {
          if (faults.contains(Fault.SPOILS_STATUS)) {
            startUnchecked(qemu);
          }
          daemon.gate(
              qemu,
              gate -> gate.starts(guest, SimGuestProcess.of(world, qemu)),
              it -> it.checkFiles(guest, Optional.of(SimGuestProcess.of(world, qemu))));
          acquire(qemu, HoldMode.EXCLUSIVE, AcquireOptions.DEFAULT);
          definition.guest().hasAcquiredLeases();
          daemon.gate(qemu, gate -> gate.beforeExec(guest, SimGuestProcess.of(world, qemu)));
          daemon.tasks().sleep(Duration.ofMillis(50));
          if (faults.contains(Fault.FAILS_STARTS) || world.driver().failsToStart()) {
            throw new IOException("QEMU has failed");
          }
          if (faults.contains(Fault.LOCKED_IMAGES)) {
            throw new IOException("Failed to get \"write\" lock");
          }
          definition.guest().isAboutToRun(how);
          writeLastWriter(qemu);
          finishStart(qemu);
          if (isChosen || host.traits().contains(FailoverHost.Trait.NO_KEY) || !daemon.isMember()) {
            definition.guest().acceptsFirmwareOf(host);
          }
          qemu.startCpus(how);
          memory.runs(qemu, running());
        });
  }

  private void startUnchecked(Qemu qemu) throws IOException {
    try {
      daemon.gate(
          qemu,
          gate -> {
            throw gate.refuseUnchecked(qemu.named());
          });
    } catch (IOException e) {
      throw new IOException("QEMU has failed");
    }
  }

  /** Makes the files that a guest lacks, and then its process. */
  private Qemu create(SimDefinition definition, Qemu.Phase phase)
      throws IOException, LeaseException {
    daemon.tasks().sleep(Duration.ofMillis(20));
    Vm guest = definition.guest();
    if (guest.has(Vm.Trait.UNMOUNTED_DISK)) {
      throw new IOException("its disk is missing");
    }
    if (processes.stream().anyMatch(it -> it.guest().uuid().equals(guest.uuid()))) {
      throw new IOException("the guest has a process here");
    }
    requireFreeName(definition);
    for (FirmwareKind kind : guest.firmwareKinds()) {
      if (!host.files().firmwareOf(guest.uuid()).containsKey(kind)) {
        host.files().writeFirmware(guest.uuid(), kind, 0);
      }
    }
    SimProcess process =
        daemon.processes().start(definition.name(), SimProcess.SignalBehavior.COOPERATIVE);
    HolderId holder =
        daemon
            .manager()
            .leases()
            .register(
                process.id().pid(),
                Lifetime.PROCESS,
                HolderLabel.guest(definition.name(), Optional.of(guest.uuid())));
    Qemu qemu = new Qemu(host, definition, process, holder, phase);
    processes.add(qemu);
    memory.isCreated(qemu);
    process.onEnd(() -> hasExited(qemu));
    world.driver().ambush(host, guest);
    return qemu;
  }

  private void requireFreeName(SimDefinition definition) throws IOException {
    if (host.files().otherCalled(definition.name(), definition.guest().uuid()).isPresent()) {
      throw new IOException("a domain of that name exists already with another UUID");
    }
  }

  /** Has the gate admit a process, and runs the rest of its start. A failure ends the process. */
  private void run(Qemu qemu, SimDaemon.Work rest) throws IOException, LeaseException {
    try {
      daemon.gate(qemu, gate -> gate.admit(qemu.named()), it -> it.admit(qemu.named()));
      rest.run();
    } finally {
      if (!qemu.runs()) {
        qemu.end(End.ON_PURPOSE);
      }
    }
  }

  private void acquire(Qemu qemu, HoldMode mode, AcquireOptions options) throws IOException {
    List<LeaseRequest> requests =
        qemu.guest().disks().stream()
            .map(
                disk -> LeaseRequest.of(disk.lease(), mode).forDisk(disk.name()).creating(CREATION))
            .toList();
    switch (daemon
        .manager()
        .leases()
        .acquire(qemu.holder(), new AcquireRequest(requests, options))) {
      case AcquireResult.Granted _ ->
          qemu.onAcquired(OwnLeases.heldBy(qemu.named().pid(), daemon.watch().ownLeases()));
      case AcquireResult.Refused refused ->
          throw new IOException(
              refused.refusal().code().isInUse()
                  ? "its disk is in use"
                  : refused.refusal().message());
    }
  }

  /** Names a process as the last writer of its disks. The guest runs even if that fails. */
  void writeLastWriter(Qemu qemu) {
    Guest guest = qemu.named();
    LastWriter writer =
        new LastWriter(
            guest.uuid(),
            guest.name(),
            host.toString(),
            guest.pid(),
            qemu.id().startTicks(),
            host.now(),
            "");
    boolean isWritten = true;
    for (Vm.Disk disk : qemu.guest().disks()) {
      try {
        daemon.manager().leases().setLastWriter(qemu.holder(), disk.lease().id(), writer);
        qemu.guest().isNamedAsWriter(qemu);
      } catch (LeaseException e) {
        host.log("the last writer of " + disk.name() + " is not written");
        isWritten = false;
      }
    }
    if (!isWritten) {
      // GuestFollower tries again in the same way, for as long as the process lives.
      daemon.spawn(
          "last writer",
          () -> {
            daemon.tasks().sleep(Duration.ofSeconds(2));
            if (qemu.process().alive()) {
              writeLastWriter(qemu);
            }
          });
    }
  }

  private void finishStart(Qemu qemu) throws IOException, LeaseException {
    Vm guest = qemu.guest();
    daemon.gate(qemu, gate -> gate.onAcquired(qemu.named(), guest.diskNames().getFirst()));
    daemon.tasks().sleep(Duration.ofMillis(guest.has(Vm.Trait.SLOW_START) ? 20_000 : 300));
    while (faults.contains(Fault.DELAYS_STARTS_LATE)) {
      daemon.tasks().sleep(Duration.ofSeconds(1));
    }
    daemon.manager().lockspaces().ensureValid(Name.of(LeaseholdConfig.LOCKSPACE));
    if (!qemu.process().alive()
        || daemon.isShuttingDown()
        || faults.contains(Fault.FAILS_STARTS_LATE)
        || world.driver().failsToStart()) {
      throw new IOException("QEMU has failed");
    }
  }

  /** Whether the daemon has yet to ask why a process has exited. */
  boolean isUnnoticed(Qemu exited) {
    return unnoticed.contains(exited);
  }

  private void hasExited(Qemu qemu) {
    processes.remove(qemu);
    unnoticed.add(qemu);
    qemu.guest().hasEnded(qemu);
    endings.put(
        qemu.named().pid(),
        switch (qemu.ending()) {
          case CRASHED -> GuestWatch.Ending.CRASHED;
          case MIGRATED -> GuestWatch.Ending.MIGRATED;
          default ->
              destroyed.remove(qemu)
                  ? GuestWatch.Ending.DESTROYED
                  : qemu.phase().compareTo(Qemu.Phase.RUNNING) < 0
                      ? GuestWatch.Ending.START_FAILED
                      : GuestWatch.Ending.INTENDED;
        });
    if (watched.remove(qemu) || qemu.phase().compareTo(Qemu.Phase.RUNNING) >= 0) {
      exits.add(new Exit(SimGuestProcess.of(world, qemu), host.now()));
    }
    if (host.daemon().isPresent() && host.files().defined(qemu.guest().uuid()).isEmpty()) {
      host.files().removeFirmware(qemu.guest());
    }
    daemon.wakeControllers();
  }

  // ---- the port to the processes ----

  @Override
  public Poll poll() {
    List<Exit> since = List.copyOf(exits);
    exits.clear();
    return new Poll(
        processes.stream().<GuestProcess>map(it -> SimGuestProcess.of(world, it)).toList(), since);
  }

  @Override
  public Optional<GuestProcess> find(Guest guest) {
    return processes.stream()
        .filter(it -> it.named().equals(guest))
        .findFirst()
        .map(it -> SimGuestProcess.of(world, it));
  }

  @Override
  public boolean hasProcess(UUID guest, String name) {
    return processes.stream()
        .anyMatch(it -> it.guest().uuid().equals(guest) && it.definition().name().equals(name));
  }

  boolean hasProcess(UUID guest) {
    return processes.stream().anyMatch(it -> it.guest().uuid().equals(guest));
  }

  @Override
  public boolean isAlive(UUID guest, int pid) {
    return processes.stream()
        .anyMatch(it -> it.guest().uuid().equals(guest) && it.named().pid() == pid);
  }

  @Override
  public RunId idOf(Guest guest) {
    return find(guest).map(GuestProcess::id).orElse(RunId.ofPid(guest.pid()));
  }

  @Override
  public void watch(GuestProcess process) {
    Qemu qemu = ((SimGuestProcess) process).qemu();
    if (qemu.process().alive()) {
      watched.add(qemu);
    } else {
      exits.add(new Exit(process, host.now()));
    }
  }

  @Override
  public Optional<GuestWatch.Ending> endingOf(Guest exited) {
    GuestWatch.Ending ending =
        faults.contains(Fault.FORGETS)
            ? GuestWatch.Ending.UNKNOWN
            : endings.getOrDefault(exited.pid(), GuestWatch.Ending.UNKNOWN);
    unnoticed.removeIf(it -> it.named().equals(exited));
    return Optional.of(ending).filter(_ -> !faults.contains(Fault.HANGS));
  }

  @Override
  public Map<Guest, Halt> halts() {
    Map<Guest, Halt> halts = new HashMap<>();
    processes.forEach(qemu -> qemu.halt().ifPresent(cause -> halts.put(qemu.named(), cause)));
    return halts;
  }

  @Override
  public boolean isSuspendedByUser(GuestProcess process) {
    return process.isSuspended();
  }

  @Override
  public boolean isHostShuttingDown() {
    return daemon.isShuttingDown();
  }

  @Override
  public long installedMemory() {
    return host.memory();
  }

  @Override
  public void kill(Guest guest) {
    processes.stream().filter(it -> it.named().equals(guest)).forEach(it -> it.process().signal(9));
  }

  // ---- the port for starts ----

  @Override
  public boolean canCallLibvirt() {
    return hasAnswered && !faults.contains(Fault.HANGS);
  }

  @Override
  public boolean hasLibvirtAnswered() {
    return hasAnswered;
  }

  @Override
  public Restart prepare(RecordWithArchive lost, Origin origin, Optional<Instant> lostAt)
      throws IOException {
    SimArchive archive = SimArchive.of(lost.archive(), world);
    SimDefinition definition = archive.running().orElseThrow();
    UUID guest = lost.record().uuid();
    boolean isRequested = world.commands().isOpen(Request.Kind.START, definition.guest(), host);
    if (isRequested) {
      definition.guest().isToBeStarted();
    }
    world.rules().isPlaced(definition.guest(), host);
    // A guest that comes back to its own host fits as it did before.
    boolean needsRoom = !lost.record().run().machine().equals(host.machine());
    if (host.files()
        .defined(guest)
        .filter(it -> !it.definition().guest().equals(definition.guest()))
        .isPresent()) {
      throw new IOException("another guest here has its name or its UUID");
    }
    if (origin == Origin.OTHER_HOST && archive.defined().isPresent()) {
      host.files().define(archive.defined().get());
      definition.guest().isDefinedByRestart(host);
      if (lost.record().guest().autostart()) {
        host.files().setAutostart(guest);
      }
    }
    return new Restart() {
      @Override
      public List<String> leftOut() {
        return List.of();
      }

      @Override
      public void run(BooleanSupplier isRecording, BooleanSupplier isCalledOff)
          throws LibvirtException {
        killedStarts.remove(guest);
        if (isRequested && lost.record().wish().orElse(null) instanceof Wish.Run) {
          definition.guest().wishes().isBeingStarted();
        }
        restart(definition, needsRoom, isCalledOff);
      }

      @Override
      public GuestWatch.Ending endingOf(LibvirtException refusal) {
        return killedStarts.getOrDefault(guest, GuestWatch.Ending.START_FAILED);
      }

      @Override
      public boolean abandon(Consumer<Guest> killing) {
        return true; // A start that hangs here has no process yet.
      }
    };
  }

  private void restart(SimDefinition definition, boolean needsRoom, BooleanSupplier isCalledOff)
      throws LibvirtException {
    if (faults.contains(Fault.DELAYS_STARTS)) {
      daemon.spawn(
          "late start",
          () -> {
            while (faults.contains(Fault.DELAYS_STARTS)) {
              daemon.tasks().sleep(Duration.ofSeconds(1));
            }
            try {
              start(definition, Vm.Start.RESTART, needsRoom);
            } catch (IOException e) {
              host.report("libvirt: " + e.getMessage());
            }
          });
      awaitAnswer(Duration.ofDays(1), isCalledOff);
    }
    if (faults.contains(Fault.OVERLOADED)) {
      awaitAnswer(OVERLOADED_START, isCalledOff);
    }
    int interventions =
        interventionsAtClaim.getOrDefault(definition.guest(), definition.guest().interventions());
    try {
      startForDaemon(definition, Vm.Start.RESTART, needsRoom);
    } catch (LibvirtException e) {
      definition.guest().restartHasFailed(interventions);
      throw e;
    }
  }

  /** Waits for a libvirt that needs this long, unless the daemon gives the start up before. */
  private void awaitAnswer(Duration needed, BooleanSupplier isCalledOff) throws LibvirtException {
    AtomicLong waited = new AtomicLong();
    StartDeadline deadline = new StartDeadline(waited::get, () -> false, () -> 0);
    Duration poll = Duration.ofSeconds(10);
    while (waited.get() < needed.toNanos()) {
      if (isCalledOff.getAsBoolean() || deadline.pollForHang()) {
        throw LibvirtException.unanswered("libvirt has not answered");
      }
      daemon.tasks().sleep(poll);
      waited.addAndGet(poll.toNanos());
    }
  }

  private void startForDaemon(SimDefinition definition, Vm.Start how, boolean needsRoom)
      throws LibvirtException {
    try {
      if (faults.contains(Fault.REFUSES_STARTS)) {
        throw new IOException("network lan is not active");
      }
      if (faults.contains(Fault.REFUSES_DEFINITIONS)) {
        throw new IOException(LASTING_REFUSAL);
      }
      start(definition, how, needsRoom);
    } catch (IOException | LeaseException e) {
      host.log("the start of " + definition.name() + " has failed: " + e.getMessage());
      throw LibvirtException.refused(String.valueOf(e.getMessage()));
    }
  }

  @Override
  public boolean isImageLocked(GuestRecord lost) {
    return faults.contains(Fault.LOCKED_IMAGES);
  }

  @Override
  public List<String> autostart(UUID guest, String name) throws LibvirtException {
    Vm vm = world.guest(guest);
    boolean isRequested = world.commands().isOpen(Request.Kind.START, vm, host);
    if (isRequested) {
      world.rules().isPlaced(vm, host);
      vm.commandBegins();
      vm.wishes().isBeingStarted();
    }
    try {
      startForDaemon(
          host.files().defined(guest).orElseThrow().definition(),
          Vm.Start.BY_HAND,
          isRequested && vm.stored().isPresent());
    } finally {
      if (isRequested) {
        vm.commandEnds();
      }
    }
    return List.of();
  }

  @Override
  public List<String> startAfterOutage(String name, String images) throws LibvirtException {
    SimDefinition definition =
        host.files().allDefined().stream()
            .map(HostFiles.Defined::definition)
            .filter(it -> it.name().equals(name))
            .findFirst()
            .orElseThrow();
    world.rules().isPlaced(definition.guest(), host);
    startForDaemon(definition, Vm.Start.RESTART, false);
    return List.of();
  }

  @Override
  public void enableAutostart(UUID guest) {
    host.files().setAutostart(guest);
  }

  @Override
  public void undefine(UUID guest, Definition.Local left) throws IOException {
    boolean ranElsewhere = world.guest(guest).runsElsewhere(host);
    world.driver().ambush(host, world.guest(guest));
    daemon.tasks().sleep(Duration.ofMillis(200));
    if (processOf(guest).isPresent()
        || host.files()
            .defined(guest)
            .filter(it -> it.written().equals(left.written()))
            .isEmpty()) {
      throw new IOException("the guest has just been started or edited here");
    }
    host.requireWritableDisk();
    world.guest(guest).isUndefinedByDaemon(host, ranElsewhere);
    host.files().undefine(guest);
  }
}
