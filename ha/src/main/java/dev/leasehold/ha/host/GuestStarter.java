// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.ha.ports.GuestStarts;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.client.Availability;
import dev.leasehold.libvirt.client.GuestLog;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.StartErrors;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.SnapshotList;
import dev.leasehold.libvirt.domain.TrustedDefinitions;
import dev.leasehold.libvirt.domain.TrustedDefinitions.Vetted;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.Log;
import dev.leasehold.linux.ImageProbe;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Has libvirt make the starts that the controllers decide on. It first saves a copy of any
 * definition of this host that it replaces.
 *
 * @param state this host's state directory
 * @param isCancelled whether the daemon is ending
 */
public record GuestStarter(
    LeaseholdConfig config,
    LeaseManager manager,
    DiskLeases.World engine,
    Libvirt libvirt,
    GuestWatch watch,
    Path state,
    Log log,
    BooleanSupplier isCancelled)
    implements GuestStarts {
  /** The time limit of a start that no other host waits for. It may wait for a lease. */
  private static final Duration TIMEOUT = Duration.ofMinutes(10);

  /** How long to wait for a QEMU to exit after it was killed because its start hung. */
  private static final Duration EXIT = Duration.ofSeconds(10);

  private static final int SIGKILL = 9;

  private static final Duration LOCK_PROBE = Duration.ofSeconds(3);
  private static final Examinations LOCK_PROBES = new Examinations();

  @Override
  public boolean canCallLibvirt() {
    return Set.of(Availability.CONNECTED, Availability.DORMANT).contains(watch.availability());
  }

  @Override
  public boolean hasLibvirtAnswered() {
    return watch.wasConnected();
  }

  @Override
  public boolean isImageLocked(GuestRecord lost) {
    Mounts mounts = Mounts.own();
    List<String> images =
        lost.leases().stream()
            .map(GuestRecord.RecordedLease::disk)
            .filter(it -> it.startsWith("/"))
            .toList();
    Set<String> points =
        mounts.aboveAny(images).map(Mounts.Mount::point).collect(Collectors.toSet());
    try {
      return LOCK_PROBES.run(
          () -> points,
          LOCK_PROBE,
          () ->
              images.stream()
                  .map(it -> SymbolicLinks.withoutLinks(it).toString())
                  .filter(it -> mounts.above(it).filter(at -> at.type().equals("nfs4")).isPresent())
                  .anyMatch(ImageProbe::isLocked));
    } catch (IOException e) {
      // An open hangs while the server waits for the dead host to return a delegation.
      return mounts.aboveAny(images).anyMatch(it -> it.type().equals("nfs4"));
    }
  }

  @Override
  public Optional<String> restoreSnapshots(RecordWithArchive parked) throws IOException {
    GuestRecord record = parked.record();
    GuestArchive archive = parked.archive();
    String name = record.guest().name();
    SnapshotList recorded = archive.snapshots();
    // If the system disk takes no copy, libvirt cannot store the list either, and it stays parked.
    Path copy = new OldDefinitions(libvirt, state).keepSnapshots(name, recorded);
    SnapshotList local =
        new TrustedDefinitions(
                archive.xml(GuestArchive.DEFINED).flatMap(DomainXml::parse),
                archive.xml(GuestArchive.RUNNING).flatMap(DomainXml::parse))
            .vet(SnapshotList.read(SnapshotList.directoryOf(name), GuestArchive.MAX_XML_BYTES));
    SnapshotList wanted = recorded.withTakenSince(record.run().since(), local);
    List<String> listed = libvirt.snapshotNames(record.uuid());
    for (SnapshotList.Snapshot snapshot : local.snapshots().reversed()) {
      if (!wanted.has(snapshot) && listed.contains(snapshot.name())) {
        libvirt.forgetSnapshot(record.uuid(), snapshot.name());
      }
    }
    return new Destination(libvirt)
        .listSnapshots(record, wanted)
        .map(warning -> warning + "; the whole list is in " + copy);
  }

  @Override
  public void enableAutostart(UUID guest) throws LibvirtException {
    libvirt.setAutostart(guest, true);
  }

  @Override
  public void undefine(UUID guest, Definition.Local left) throws IOException {
    new OldDefinitions(libvirt, state).undefine(guest, left, engine.clock().wallTime());
  }

  @Override
  public List<String> autostart(UUID guest, String name) throws IOException {
    return start(guest, name, List.of());
  }

  @Override
  public List<String> start(UUID guest, String name, List<DiskIdentity> elsewhere)
      throws IOException {
    new HeldGuests(state).requireFree(guest);
    Launch launch = byDefinition(guest, name, /* discardsMemory= */ false, elsewhere);
    launch.call().run(newDeadline());
    return launch.definition().get().leftOut();
  }

  @Override
  public List<String> startAfterOutage(String name, String images) throws IOException {
    AdaptedDefinition adapted = adapt(requireDefinition(name), List.of());
    requireBootable(adapted);
    Vetted vetted =
        new BackingFiles(new SymbolicLinks(leases())).asInLastRun(adapted.xml(), parse(images));
    if (vetted.unfit().isPresent()) {
      throw new IOException(vetted.unfit().get() + BEWARE_OF_HEADERS);
    }
    libvirt.create(vetted.xml().text(), newDeadline());
    return adapted.leftOut();
  }

  /** The call of libvirt that starts a guest, and the definition that the guest gets by it. */
  private record Launch(Supplier<AdaptedDefinition> definition, Call call) {
    Launch(AdaptedDefinition definition, Call call) {
      this(() -> definition, call);
    }
  }

  private interface Call {
    void run(BooleanSupplier isGivenUp) throws LibvirtException;
  }

  /** Starts a guest as it ran. This never restores memory that was saved on this host. */
  private Launch byRecord(RestartDefinitions plan) {
    AtomicReference<AdaptedDefinition> adapted =
        new AtomicReference<>(plan.run().withFreePorts(new HostInventory()::hasListener));
    return new Launch(adapted::get, it -> createWithFreePorts(adapted, it));
  }

  /** The starts of a failover run side by side, so another guest may just have got a fixed port. */
  private void createWithFreePorts(
      AtomicReference<AdaptedDefinition> adapted, BooleanSupplier isGivenUp)
      throws LibvirtException {
    try {
      libvirt.create(adapted.get().xml().text(), isGivenUp);
    } catch (LibvirtException e) {
      Optional<Long> taken =
          StartErrors.takenPort(e).filter(adapted.get().xml().fixedPorts()::contains);
      if (taken.isEmpty()) {
        throw e;
      }
      adapted.set(adapted.get().withFreePorts(taken.get()::equals));
      createWithFreePorts(adapted, isGivenUp);
    }
  }

  /**
   * Starts a persistent guest as {@code virsh start} does. If the guest must do without something,
   * only this run lacks it, and the persistent definition stays as it is.
   */
  private Launch byDefinition(
      UUID guest, String name, boolean discardsMemory, List<DiskIdentity> elsewhere)
      throws IOException {
    Path memory = RebootStart.memoryOf(name);
    boolean restores = !discardsMemory && GuestFiles.changed(memory).isPresent();
    Optional<DomainXml> saved = restores ? savedDefinition(guest) : Optional.empty();
    AdaptedDefinition adapted =
        adapt(saved.isPresent() ? saved.get() : requireDefinition(name), elsewhere);
    // Memory that cannot be read is left to libvirt, which discards it if it was saved in part.
    if (adapted.leftOut().isEmpty() || (restores && saved.isEmpty())) {
      return new Launch(
          new AdaptedDefinition(adapted.xml()), it -> libvirt.start(guest, discardsMemory, it));
    }
    String xml = adapted.xml().text();
    if (restores) {
      return new Launch(adapted, it -> restore(guest, memory, xml, it));
    }
    requireBootable(adapted);
    return new Launch(
        adapted,
        isGivenUp -> {
          if (discardsMemory) {
            libvirt.discardMemory(guest);
          }
          libvirt.create(xml, isGivenUp);
        });
  }

  /**
   * Restores a guest by a changed definition. That definition must not be written into the saved
   * memory, because the time of that file tells whether the memory is stale.
   */
  private void restore(UUID guest, Path memory, String xml, BooleanSupplier isGivenUp)
      throws LibvirtException {
    libvirt.restore(memory, xml, isGivenUp);
    try {
      libvirt.discardMemory(guest);
    } catch (LibvirtException e) {
      log.warn(
          "the stale memory state %s was not removed: %s; run: virsh managedsave-remove %s"
              .formatted(memory, e.message(), guest));
    }
  }

  private Optional<DomainXml> savedDefinition(UUID guest) throws LibvirtException {
    try {
      return parse(libvirt.savedXml(guest));
    } catch (LibvirtException e) {
      if (!e.isRefusal()) {
        throw e;
      }
      return Optional.empty();
    }
  }

  /**
   * Adapts a definition of this host. Only media that are listed in {@code elsewhere} are compared.
   */
  private AdaptedDefinition adapt(DomainXml wanted, List<DiskIdentity> elsewhere)
      throws IOException {
    Domain domain = RestartDefinitions.interpret(wanted);
    DiskIdentities here = new DiskIdentities(leases());
    return new AdaptedDefinition(wanted)
        .withoutFaultyMedia(
            it -> here.faultOfMedium(it.name(), domain, elsewhere, MediaProbe.OF_THIS_HOST))
        .withFreePorts(new HostInventory()::hasListener);
  }

  private static void requireBootable(AdaptedDefinition adapted) throws IOException {
    if (adapted.bootRefusal().isPresent()) {
      throw new IOException(adapted.bootRefusal().get());
    }
  }

  private Path leases() {
    return Path.of(config.diskLeaseDir());
  }

  private static DomainXml requireDefinition(String name) throws IOException {
    return definitionOf(name).orElseThrow(() -> new IOException("it is not defined on this host"));
  }

  private static Optional<DomainXml> definitionOf(String name) {
    return LibvirtFiles.read(GuestFiles.DEFINITIONS, name).flatMap(GuestStarter::parse);
  }

  private static Optional<DomainXml> parse(String xml) {
    return DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8));
  }

  private BooleanSupplier newDeadline() {
    long end = engine.clock().bootNanos() + TIMEOUT.toNanos();
    return () -> isCancelled.getAsBoolean() || engine.clock().bootNanos() - end >= 0;
  }

  // ---- lost guests ----

  @Override
  public Restart prepare(RecordWithArchive kept, Origin origin, Optional<Instant> lostAt)
      throws IOException {
    GuestRecord record = kept.record();
    boolean isSameHost = origin != Origin.OTHER_HOST;
    // A failover never uses "virsh start", which would restore stale memory saved on this host.
    RebootStart how = origin == Origin.REBOOT ? RebootStart.of(record) : RebootStart.CREATE;
    Optional<DomainXml> edited = newerDefinition(record, isSameHost, lostAt);
    RestartDefinitions plan =
        how == RebootStart.CREATE
            ? RestartDefinitions.of(kept, isSameHost, leases(), edited, MediaProbe.OF_THIS_HOST)
            : RestartDefinitions.withoutMedia(kept, leases());
    HostInventory inventory = new HostInventory();
    Optional<FailoverObstacle> obstacle =
        new HostSuitability(record, plan).obstacle(inventory, isSameHost);
    if (obstacle.isPresent()) {
      throw new IOException(obstacle.get().message());
    }
    List<DiskIdentity> data = DiskIdentities.recordedData(record, plan.domain());
    if (isSameHost) {
      LogicalVolumes.HOST.activateOnSameHost(data);
    } else {
      LogicalVolumes.HOST.activate(data);
    }
    Launch launch =
        how == RebootStart.CREATE
            ? byRecord(plan)
            : byDefinition(
                record.uuid(),
                record.guest().name(),
                how == RebootStart.BOOT,
                RestartDefinitions.withoutMediaOfLastRun(kept));
    // This follows the activation, because a pool of logical volumes lists only the active ones.
    Destination here = new Destination(libvirt);
    here.refreshPools(launch.definition().get().xml().text());
    if (!isSameHost) {
      define(record, plan, edited.isPresent());
      here.listSnapshots(kept).ifPresent(log::warn);
    }
    return new Prepared(this, record, launch, GuestLog.watchForDestroy(record.guest().name()));
  }

  private record Prepared(
      GuestStarter starter, GuestRecord record, Launch launch, BooleanSupplier logShowsDestroy)
      implements Restart {
    @Override
    public List<String> leftOut() {
      return launch.definition().get().leftOut();
    }

    @Override
    public void run(BooleanSupplier isRecording, BooleanSupplier isCalledOff)
        throws LibvirtException {
      StartDeadline deadline =
          new StartDeadline(
              starter.engine.clock()::bootNanos,
              () ->
                  isRecording.getAsBoolean()
                      || starter.holdersOf(record).anyMatch(HolderSnapshot::commandActive),
              () -> starter.usedTicks(record));
      launch
          .call()
          .run(() ->
              starter.isCancelled.getAsBoolean()
                  || isCalledOff.getAsBoolean()
                  || deadline.pollForHang());
    }

    @Override
    public GuestWatch.Ending endingOf(LibvirtException refusal) {
      if (logShowsDestroy.getAsBoolean()) {
        return GuestWatch.Ending.DESTROYED;
      }
      return GuestLog.isSilentExit(refusal.message())
          ? GuestWatch.Ending.UNKNOWN
          : GuestWatch.Ending.START_FAILED;
    }

    @Override
    public boolean abandon(Consumer<Guest> killing) {
      return !starter.isCancelled.getAsBoolean() && starter.abandon(record, killing);
    }
  }

  /** The processes that libvirt has registered for a guest. No file of QEMU's user names them. */
  private Stream<HolderSnapshot> holdersOf(GuestRecord guest) {
    return manager.leases().snapshot().holders().stream()
        .filter(holder -> !holder.ended() && holder.label().name().equals(guest.guest().name()))
        .filter(holder -> holder.label().guestUuid().equals(Optional.of(guest.uuid())));
  }

  private List<ProcessId> processesOf(GuestRecord guest) {
    return holdersOf(guest).map(HolderSnapshot::process).toList();
  }

  private long usedTicks(GuestRecord guest) {
    long ticks = 0;
    for (ProcessId process : processesOf(guest)) {
      try {
        ticks += ProcFile.Stat.of(ProcFile.of(process.pid())).usedTicks();
      } catch (IOException e) {
        // The process has just ended, and libvirt is about to say so.
      }
    }
    return ticks;
  }

  /** See {@link Restart#abandon}. */
  private boolean abandon(GuestRecord guest, Consumer<Guest> killing) {
    String name = guest.guest().name();
    if (GuestFiles.of(name).filter(it -> !it.status().isStarting()).isPresent()) {
      return false;
    }
    List<ProcessId> processes = processesOf(guest);
    for (ProcessId process : processes) {
      log.warn("guest %s is killed, because its start hangs".formatted(name));
      killing.accept(new Guest(guest.uuid(), name, process.pid()));
      Optional<Processes.Handle> found = engine.processes().find(process);
      if (found.isPresent()) {
        try (Processes.Handle handle = found.get()) {
          boolean _ = handle.signal(SIGKILL);
        }
      }
    }
    long end = engine.clock().bootNanos() + EXIT.toNanos();
    while (processes.stream().anyMatch(it -> Files.exists(ProcFile.of(it.pid())))) {
      if (engine.clock().bootNanos() - end >= 0) {
        return false;
      }
      engine.tasks().sleep(Duration.ofMillis(100));
    }
    return true;
  }

  /**
   * Returns this host's definition of a guest, if it is at least as new as the definition in the
   * guest's record. That is so on the guest's own host, and if an administrator or an earlier
   * attempt has written the definition since the guest was lost.
   */
  private static Optional<DomainXml> newerDefinition(
      GuestRecord record, boolean isSameHost, Optional<Instant> lostAt) {
    String name = record.guest().name();
    Optional<Instant> changed = GuestFiles.changed(GuestFiles.defined(name));
    boolean isNewer =
        isSameHost || lostAt.flatMap(lost -> changed.filter(lost::isBefore)).isPresent();
    return definitionOf(name).filter(_ -> isNewer);
  }

  /**
   * Gives libvirt the persistent definition, unless this host's own definition is to stay.
   *
   * @param isEdited whether this host's definition was written since the guest was lost
   */
  private void define(GuestRecord record, RestartDefinitions plan, boolean isEdited)
      throws IOException {
    String name = record.guest().name();
    Optional<byte[]> defined = plan.persistent().map(xml -> xml.getBytes(StandardCharsets.UTF_8));
    List<String> kept =
        defined.flatMap(GuestFiles::parse).map(GuestDisks::exclusive).orElse(List.of());
    List<String> here = GuestFiles.definedDisks(name);
    if (defined.isPresent()) {
      // After a migration, the persistent definition in the record may be older than
      // this host's definition.
      List<String> disks = record.guest().disks();
      boolean staysAsEdited = isEdited && here.equals(kept);
      if (!staysAsEdited && (!here.containsAll(disks) || kept.containsAll(disks))) {
        new OldDefinitions(libvirt, state).keepBeforeReplacing(name, log::info);
        libvirt.define(plan.persistent().orElseThrow());
      }
      if (record.guest().autostart()) {
        libvirt.setAutostart(record.uuid(), true);
      }
    }
  }
}
