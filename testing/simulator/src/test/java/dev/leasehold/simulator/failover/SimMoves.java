// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.ha.placement.Mobility;
import dev.leasehold.ha.ports.GuestMoves;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Request;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.linux.ffi.ConnectionCalls.Connection;
import dev.leasehold.ondisk.LeaseException;
import java.io.IOException;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** What requests ask of the models of libvirt, on behalf of one daemon process. */
final class SimMoves implements GuestMoves {
  /** How long the memory of a guest is copied before the switch-over. */
  private static final int COPY_SECONDS = 4;

  /** The moments in the work on a request at which a fault can strike. */
  enum Step {
    PLAN,
    PREPARATION,
    COPY,
    SWITCH_OVER,
    ARRIVAL,
    CLEANUP,
    /** The guest's record names the destination of a cold move. */
    RECORD,
    SHUTDOWN,
    EXIT,
    /** A host claims the guest in order to start it. */
    CLAIM,
    FETCH
  }

  private final World world;
  private final SimDaemon daemon;
  private final FailoverHost host;
  private final BooleanSupplier hasDaemonEnded;

  SimMoves(World world, SimDaemon daemon, BooleanSupplier hasDaemonEnded) {
    this.world = world;
    this.daemon = daemon;
    this.host = daemon.host();
    this.hasDaemonEnded = hasDaemonEnded;
  }

  /** Lets a fault strike, and fails if the daemon has ended meanwhile. */
  private void reach(Step step, UUID guest) throws LibvirtException {
    world.driver().reaches(step, host, world.guest(guest));
    daemon.tasks().sleep(Duration.ofMillis(50));
    if (hasDaemonEnded.getAsBoolean()
        || daemon.libvirt().faults().contains(SimLibvirt.Fault.HANGS)) {
      throw LibvirtException.unanswered("libvirt has not answered");
    }
  }

  private Optional<SimDaemon> connected(String name) {
    return world.hosts().stream()
        .filter(it -> it.toString().equals(name))
        .filter(it ->
            Stream.of(it, host)
                .noneMatch(end -> end.traits().contains(FailoverHost.Trait.NO_NETWORK)))
        .flatMap(it -> it.daemon().stream())
        .filter(it -> it.libvirt().canCallLibvirt())
        .findFirst();
  }

  private SimDaemon at(String name) throws LibvirtException {
    return connected(name).orElseThrow(() -> LibvirtException.unanswered("no connection"));
  }

  private Qemu process(UUID guest) throws LibvirtException {
    return daemon
        .libvirt()
        .processOf(guest)
        .orElseThrow(() -> LibvirtException.refused("the guest does not run"));
  }

  @Override
  public Optional<Mobility> mobility(Guest guest) {
    Vm vm = world.guest(guest.uuid());
    boolean hasDestination = vm.stored().flatMap(GuestRecord::destination).isPresent();
    world.driver().reaches(hasDestination ? Step.RECORD : Step.PLAN, host, vm);
    awaitDisks(vm);
    return daemon
        .libvirt()
        .processOf(guest.uuid())
        .filter(it -> it.named().equals(guest))
        .map(qemu -> new Mobility(limitsOf(qemu), vm.diskNames(), Optional.empty(), ""));
  }

  private void awaitDisks(Vm guest) {
    while (guest.has(Vm.Trait.HANGING_DISK)) {
      daemon.tasks().sleep(Duration.ofSeconds(1));
    }
  }

  private static Set<Mobility.Limit> limitsOf(Qemu qemu) {
    Set<Mobility.Limit> limits = EnumSet.noneOf(Mobility.Limit.class);
    if (qemu.isInBlockJob()) {
      limits.add(Mobility.Limit.BLOCK_JOB);
    }
    if (qemu.phase() != Qemu.Phase.RUNNING || qemu.halt().isPresent()) {
      limits.add(Mobility.Limit.PAUSED);
    }
    if (qemu.guest().has(Vm.Trait.UNMIGRATABLE)) {
      limits.add(Mobility.Limit.PEER_MEMORY);
    }
    return limits;
  }

  @Override
  public List<Connection> connect(List<String> hosts, boolean triesWayBack) {
    return hosts.stream()
        .map(it -> new Connection(it, connected(it).isPresent(), List.of()))
        .toList();
  }

  @Override
  public Optional<String> obstacleToReturn(UUID guest, String other) {
    return Optional.empty();
  }

  @Override
  public boolean hasNamesakeOn(Guest guest, String other) throws LibvirtException {
    return at(other).host().files().otherCalled(guest.name(), guest.uuid()).isPresent();
  }

  @Override
  public boolean isDefinedOn(UUID guest, String other) {
    return connected(other).flatMap(it -> it.host().files().defined(guest)).isPresent();
  }

  @Override
  public DomainState stateOn(UUID guest, String other) throws LibvirtException {
    return at(other)
        .libvirt()
        .processOf(guest)
        .map(it -> it.phase() == Qemu.Phase.RUNNING ? DomainState.RUNNING : DomainState.PAUSED)
        .orElse(DomainState.UNKNOWN);
  }

  @Override
  public void prepareFor(GuestRecord guest) {
    host.files().namesakeOf(guest).ifPresent(it -> host.files().undefine(it.uuid()));
  }

  @Override
  public void forgetSnapshots(Guest guest, GuestArchive parked) {
    throw new UnsupportedOperationException("simulated guests have no snapshots");
  }

  @Override
  public PreparedMigration prepareMigration(Guest guest, Optional<GuestRecord> record, String other)
      throws LibvirtException {
    world.guest(guest.uuid()).leaves(host);
    reach(Step.PREPARATION, guest.uuid());
    return takenPorts -> {
      Set<SimLibvirt.Fault> faults = at(other).libvirt().faults();
      if (faults.contains(SimLibvirt.Fault.REFUSES_DEFINITIONS)) {
        throw LibvirtException.refused(SimLibvirt.LASTING_REFUSAL);
      }
      if (faults.contains(SimLibvirt.Fault.LACKS_PORTS)
          && world.guest(guest.uuid()).has(Vm.Trait.FIXED_PORT)
          && !takenPorts.contains(5900L)) {
        throw LibvirtException.refused("internal error: Failed to reserve port 5900");
      }
      Transfer transfer = new Transfer(process(guest.uuid()), at(other));
      daemon.spawn("migration", transfer::run);
      return transfer;
    };
  }

  /** A migration, which libvirt carries out whatever becomes of the daemon. */
  private final class Transfer implements Libvirt.Migration {
    private final Qemu source;
    private final SimDaemon target;
    private int percent;
    private boolean hasEnded;
    private boolean hasSucceeded;
    private boolean isReceived;

    Transfer(Qemu source, SimDaemon target) {
      this.source = source;
      this.target = target;
    }

    void run() {
      Vm guest = source.guest();
      world.rules().isPlaced(guest, target.host());
      source.setBeingSent(true);
      world.driver().reaches(Step.COPY, host, guest);
      for (int second = 0;
          canContinue() && (second < COPY_SECONDS || guest.has(Vm.Trait.BUSY));
          second++) {
        daemon.tasks().sleep(Duration.ofSeconds(1));
        percent = Math.min(99, percent + 100 / COPY_SECONDS);
      }
      if (canContinue()) {
        world.driver().reaches(Step.SWITCH_OVER, host, guest);

        target.spawn("arrival", this::receive);
        while (!isReceived && !target.group().dead()) {
          daemon.tasks().sleep(Duration.ofMillis(100));
        }
      }
      source.setBeingSent(false);
      hasEnded = true;
    }

    private boolean canContinue() {
      return source.isBeingSent()
          && source.runs()
          && connected(target.host().toString()).equals(Optional.of(target));
    }

    private void receive() throws IOException, LeaseException {
      try {
        if (target.libvirt().faults().contains(SimLibvirt.Fault.REFUSES_STARTS)) {
          throw new IOException("network lan is not active");
        }
        boolean isPersistent = host.files().defined(source.guest().uuid()).isPresent();
        if (target.libvirt().faults().contains(SimLibvirt.Fault.LOSES_ANSWERS)) {
          target.libvirt().receive(source, isPersistent, SimLibvirt.MigrationStep.SHARE);
          source.halt(Optional.of(Halt.NOT_RESUMED));
          return;
        }
        target
            .libvirt()
            .receive(
                source,
                isPersistent,
                SimLibvirt.MigrationStep.END,
                !world.commands().hasNamed(target.host(), host));
        hasSucceeded = true;
        world.driver().reaches(Step.ARRIVAL, target.host(), source.guest());
      } finally {
        isReceived = true;
      }
    }

    @Override
    public boolean isDone() throws LibvirtException {
      daemon.tasks().sleep(Duration.ofMillis(250));
      if (hasEnded && !hasSucceeded) {
        throw LibvirtException.refused("libvirt has given the migration up");
      }
      return hasEnded;
    }

    @Override
    public int percent() {
      return percent;
    }

    @Override
    public void cutOff() {
      source.setBeingSent(false);
    }
  }

  @Override
  public boolean isTemporary(IOException failure) {
    return !(failure instanceof LibvirtException error && error.isRefusal());
  }

  @Override
  public void abortMigration(UUID guest) throws LibvirtException {
    process(guest).setBeingSent(false);
  }

  @Override
  public void setAutostartOn(UUID guest, String other, boolean isEnabled) throws LibvirtException {
    reach(Step.CLEANUP, guest);
    HostFiles files = at(other).host().files();
    if (files.defined(guest).isEmpty()) {
      throw LibvirtException.refused("the guest is transient");
    }
    if (isEnabled) {
      files.setAutostart(guest);
    }
  }

  @Override
  public void disableAutostart(UUID guest) throws LibvirtException {
    throw LibvirtException.refused("the model keeps each autostart");
  }

  @Override
  public List<String> checkpoints(Guest guest) {
    boolean isDefined = host.files().defined(guest.uuid()).isPresent();
    return isDefined && world.guest(guest.uuid()).has(Vm.Trait.CHECKPOINT)
        ? List.of("backup")
        : List.of();
  }

  @Override
  public Optional<String> listCheckpointsOn(UUID guest, String other, List<String> checkpoints) {
    try {
      for (String checkpoint : checkpoints) {
        reach(Step.CLEANUP, guest);
        at(other).host().report("libvirt lists the checkpoint " + checkpoint);
      }
      return Optional.empty();
    } catch (LibvirtException e) {
      return Optional.of("its checkpoints are lost: " + e.message());
    }
  }

  @Override
  public Optional<String> obstacleToBoot(Guest guest, GuestRecord record) throws LibvirtException {
    reach(Step.PREPARATION, guest.uuid());
    return Optional.of("its image was replaced")
        .filter(_ -> world.guest(guest.uuid()).has(Vm.Trait.REPLACED_IMAGE));
  }

  /** Returns the process that libvirt ends. A person may have started it during the call. */
  private Qemu reachShutdown(UUID guest) throws LibvirtException {
    Optional<Qemu> meant = daemon.libvirt().processOf(guest);
    reach(Step.SHUTDOWN, guest);
    Qemu qemu = process(guest);
    if (meant.equals(Optional.of(qemu))) {
      if (world.commands().isOpen(Request.Kind.STOP, qemu.guest(), host)) {
        qemu.guest().isAskedToStop(host);
      }
      qemu.guest().wishes().isToldToEnd(qemu);
    }
    return qemu;
  }

  @Override
  public void shutDown(UUID guest) throws LibvirtException {
    Qemu qemu = reachShutdown(guest);
    if (!qemu.guest().has(Vm.Trait.IGNORES_SHUTDOWN)) {
      world
          .scheduler()
          .after(
              world.driver().shutdownTime(qemu.guest()),
              () -> {
                if (qemu.runs()) {
                  qemu.end(End.ON_PURPOSE);
                  world.driver().reaches(Step.EXIT, host, qemu.guest());
                }
              });
    }
  }

  @Override
  public void destroy(UUID guest) throws LibvirtException {
    Qemu qemu = reachShutdown(guest);
    daemon.libvirt().destroy(qemu, true);
  }

  @Override
  public Optional<String> obstacleOfOwnDisks(RecordWithArchive kept) {
    return Optional.empty(); // Simulated disks are never replaced.
  }

  @Override
  public GuestRecord acceptingReplacedDisks(GuestRecord record) {
    return record; // Simulated disks are never replaced.
  }

  @Override
  public Optional<String> obstacleToFetch(RecordWithArchive kept, boolean isItsHostAlive) {
    awaitDisks(world.guest(kept.record().uuid()));
    String bound = kept.record().guest().hostBinding();
    return SimArchive.of(kept.archive(), world).defined().isEmpty()
        ? Optional.of("it has no persistent definition")
        : Optional.of("it has " + bound).filter(_ -> !bound.isEmpty());
  }

  @Override
  public Definition.Local fetch(
      RecordWithArchive kept, boolean isItsHostAlive, Consumer<String> notice)
      throws LibvirtException {
    UUID guest = kept.record().uuid();
    reach(Step.FETCH, guest);
    host.files().define(SimArchive.of(kept.archive(), world).defined().orElseThrow());
    if (kept.record().guest().autostart()) {
      host.files().setAutostart(guest);
    }
    return host.files().find(guest, kept.record().guest().name()).orElseThrow();
  }
}
