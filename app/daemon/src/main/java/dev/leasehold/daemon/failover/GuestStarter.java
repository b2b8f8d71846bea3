// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.daemon.DaemonContext;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.guests.domain.DomainXml;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.guests.domain.SnapshotList;
import dev.leasehold.guests.failover.FailoverObstacle;
import dev.leasehold.guests.failover.FirmwareState;
import dev.leasehold.guests.failover.GuestArchive;
import dev.leasehold.guests.failover.GuestFiles;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.guests.failover.HostInventory;
import dev.leasehold.guests.failover.QemuUser;
import dev.leasehold.guests.failover.ReplacedFile;
import dev.leasehold.guests.failover.StartCheck;
import dev.leasehold.guests.failover.StartDeadline;
import dev.leasehold.guests.failover.StartPlan;
import dev.leasehold.guests.leases.Guest;
import dev.leasehold.guests.libvirt.Libvirt;
import dev.leasehold.guests.libvirt.LibvirtException;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Makes every start of a guest that this daemon decides on. It first saves a copy of any
 * definition, UEFI variables or TPM state of this host that it replaces. Each method throws an
 * {@link IOException} if the guest has not started; see {@link LibvirtException#isRefusal}.
 *
 * @param isCalledOff whether the daemon is ending
 */
record GuestStarter(
    DaemonContext context, LeaseholdConfig config, Libvirt libvirt, BooleanSupplier isCalledOff) {

  /** The time limit of a start that no other host waits for. It may wait for a lease. */
  private static final Duration PATIENCE = Duration.ofMinutes(10);

  /** How long to wait for a QEMU to exit after it was killed because its start hung. */
  private static final Duration EXIT = Duration.ofSeconds(10);

  private static final int SIGKILL = 9;

  /** Starts a guest by its persistent definition, as libvirt's autostart would. */
  void start(UUID guest, String name) throws IOException {
    requireNoPlantedLink(name);
    libvirt.start(guest, false, patience());
  }

  /** Starts a guest by this definition, and leaves its persistent definition as it is. */
  void create(String name, String xml) throws IOException {
    requireNoPlantedLink(name);
    libvirt.create(xml, patience());
  }

  private BooleanSupplier patience() {
    long end = context.clock().bootNanos() + PATIENCE.toNanos();
    return () -> isCalledOff.getAsBoolean() || context.clock().bootNanos() - end >= 0;
  }

  private void requireNoPlantedLink(String guest) throws IOException {
    try {
      QemuUser.requireNoPlantedLink(guest);
    } catch (IOException e) {
      // No event names this cause if another host takes the guest, but it is a sign of a break-in.
      context.log().warn("guest %s is not restarted here: %s".formatted(guest, e.getMessage()));
      throw e;
    }
  }

  // ---- lost guests ----

  /**
   * Starts a lost guest, and gives up when that start hangs.
   *
   * @param how {@link RebootStart#CREATE} unless this host has stopped the guest to reboot. A
   *     failover never uses {@code start}, which would restore stale memory saved on this host
   * @param isHome whether the guest was lost on this host, whose own files are then the newest
   * @param lostAt when the guest's host was last known to be alive
   * @param begins is run when all is prepared, right before libvirt is asked for the start
   * @return see {@link StartPlan#leftOut}
   */
  List<String> restart(
      GuestStore.Kept kept,
      RebootStart how,
      boolean isHome,
      Optional<Instant> lostAt,
      Runnable begins)
      throws IOException {
    GuestRecord record = kept.record();
    refreshPools(kept);
    requireNoPlantedLink(record.guest().name());
    Path leases = Path.of(config.diskLeaseDir());
    Optional<DomainXml> edited = newerDefinition(record, isHome, lostAt);
    StartPlan plan = StartPlan.of(kept, isHome, leases, edited);
    Optional<FailoverObstacle> obstacle =
        new StartCheck(record, plan).obstacle(new HostInventory(), isHome);
    if (obstacle.isPresent()) {
      throw new IOException(obstacle.get().words());
    }
    FirmwareState.restore(kept, plan.domain(), isHome, leases, context.clock().wallTime())
        .forEach(replaced -> context.log().info(replaced.words()));
    if (!isHome) {
      define(record, plan, edited.isPresent());
      listSnapshots(kept).ifPresent(context.log()::warn);
    }
    StartDeadline deadline = new StartDeadline(context.clock()::bootNanos, () -> usedTicks(record));
    BooleanSupplier isGivenUp = () -> isCalledOff.getAsBoolean() || deadline.isOver();
    begins.run();
    if (how == RebootStart.CREATE) {
      libvirt.create(plan.xml(), isGivenUp);
    } else {
      libvirt.start(record.uuid(), how == RebootStart.BOOT, isGivenUp);
    }
    return plan.leftOut();
  }

  /** Refreshes the pools in which libvirt does not know a volume that another host has made. */
  private void refreshPools(GuestStore.Kept kept) throws IOException {
    for (String volume : StartPlan.volumesIn(kept.archive())) {
      int slash = volume.indexOf('/');
      try {
        libvirt.findVolume(volume.substring(0, slash), volume.substring(slash + 1));
      } catch (LibvirtException e) {
        requireAnswer(e); // After a refusal, the start says what is wrong.
      }
    }
  }

  private static void requireAnswer(LibvirtException e) throws LibvirtException {
    if (!e.isRefusal()) {
      throw e;
    }
  }

  /**
   * Gives libvirt the list of a guest's snapshots. A snapshot that libvirt refuses does not keep
   * the guest down.
   *
   * @return a warning with the first refusal; the children of a refused snapshot are refused too
   */
  private Optional<String> listSnapshots(GuestStore.Kept kept) throws IOException {
    byte[] listed = kept.archive().xml(GuestArchive.SNAPSHOTS).orElse(new byte[0]);
    List<String> causes = new ArrayList<>();
    for (SnapshotList.Snapshot snapshot : SnapshotList.parse(listed).snapshots()) {
      try {
        libvirt.redefineSnapshot(kept.record().uuid(), snapshot.xml(), snapshot.isCurrent());
      } catch (LibvirtException e) {
        requireAnswer(e);
        causes.add(e.words());
      }
    }
    return causes.stream()
        .findFirst()
        .map(
            cause ->
                "libvirt on this host does not list %d of the snapshots of guest %s, whose data is unchanged: %s"
                    .formatted(causes.size(), kept.record().guest().name(), cause));
  }

  /** The processes that libvirt has registered for a guest. No file of QEMU's user names them. */
  private List<ProcessId> processesOf(GuestRecord guest) {
    return context.manager().leases().snapshot().holders().stream()
        .filter(holder -> !holder.ended() && holder.label().name().equals(guest.guest().name()))
        .filter(holder -> holder.label().guestUuid().equals(Optional.of(guest.uuid())))
        .map(HolderSnapshot::process)
        .toList();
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

  /**
   * Kills the process of a start that libvirt has not answered, because its leases would keep every
   * other host from starting the guest.
   *
   * @param killing is told of each process before it is killed
   * @return false if the guest runs after all, or if its process is still there
   */
  boolean abandon(GuestRecord guest, Consumer<Guest> killing) {
    String name = guest.guest().name();
    if (GuestFiles.of(name).filter(it -> !it.status().isStarting()).isPresent()) {
      return false;
    }
    List<ProcessId> processes = processesOf(guest);
    for (ProcessId process : processes) {
      context.log().warn("guest %s is killed, because its start hangs".formatted(name));
      killing.accept(new Guest(guest.uuid(), name, process.pid()));
      Optional<Processes.Handle> found = context.ports().processes().find(process);
      if (found.isPresent()) {
        try (Processes.Handle handle = found.get()) {
          boolean _ = handle.signal(SIGKILL);
        }
      }
    }
    long end = context.clock().bootNanos() + EXIT.toNanos();
    while (processes.stream().anyMatch(it -> Files.exists(ProcFile.of(it.pid())))) {
      if (context.clock().bootNanos() - end >= 0) {
        return false;
      }
      context.tasks().sleep(Duration.ofMillis(100));
    }
    return true;
  }

  /**
   * Returns this host's definition of a guest, if it is at least as new as the definition in the
   * guest's record. That is so on the guest's own host, and if an administrator or an earlier
   * attempt has written the definition since the guest was lost.
   */
  private static Optional<DomainXml> newerDefinition(
      GuestRecord record, boolean isHome, Optional<Instant> lostAt) {
    String name = record.guest().name();
    Optional<Instant> changed = GuestFiles.changed(GuestFiles.defined(name));
    boolean isNewer = isHome || lostAt.flatMap(lost -> changed.filter(lost::isBefore)).isPresent();
    return LibvirtFiles.read(GuestFiles.DEFINITIONS, name)
        .filter(_ -> isNewer)
        .flatMap(xml -> DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8)));
  }

  /**
   * Gives libvirt the persistent definition, unless this host's own definition is to stay.
   *
   * @param isEdited whether this host's definition was written since the guest was lost
   */
  private void define(GuestRecord record, StartPlan plan, boolean isEdited) throws IOException {
    String name = record.guest().name();
    Optional<byte[]> defined = plan.persistent().map(xml -> xml.getBytes(StandardCharsets.UTF_8));
    List<String> kept =
        defined.flatMap(GuestFiles::parse).map(GuestFiles::disksIn).orElse(List.of());
    List<String> here = GuestFiles.definedDisks(name);
    if (defined.isPresent()) {
      // After a migration, the persistent definition in the record may be older than
      // this host's definition.
      List<String> disks = record.guest().disks();
      boolean staysAsEdited = isEdited && here.equals(kept);
      if (!staysAsEdited && (!here.containsAll(disks) || kept.containsAll(disks))) {
        putAside(GuestFiles.defined(name), defined.get());
        libvirt.define(plan.persistent().orElseThrow());
      }
      if (record.guest().autostart()) {
        libvirt.setAutostart(record.uuid(), true);
      }
    }
  }

  private void putAside(Path file, byte[] next) throws IOException {
    byte[] old = Files.exists(file) ? Files.readAllBytes(file) : next;
    if (!Arrays.equals(old, next)) {
      Path copy =
          Files.createDirectories(context.environment().stateDirectory().resolve("guests/replaced"))
              .resolve("%s.%08x".formatted(file.getFileName(), Arrays.hashCode(old)));
      AtomicFile.replace(copy, old, 0600);
      context.log().info(new ReplacedFile(file, copy).words());
    }
  }
}
