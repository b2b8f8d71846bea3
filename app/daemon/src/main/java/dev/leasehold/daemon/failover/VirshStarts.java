// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.daemon.DaemonContext;
import dev.leasehold.daemon.command.ConfiguredCommand;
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
import dev.leasehold.guests.failover.StartPlan;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/**
 * Starts guests with {@code virsh}, as an administrator does. It first saves a copy of any
 * definition, UEFI variables or TPM state of this host that it replaces.
 *
 * @param directory a directory that only root can access, on this host's own disk
 * @param calledOff whether the daemon is ending
 */
record VirshStarts(
    DaemonContext context, LeaseholdConfig config, Path directory, BooleanSupplier calledOff) {

  /** The time limit of virsh. A start may wait for a lease, and libvirt itself may be starting. */
  private static final long MOST_SECONDS = 600;

  private static final String VIRSH =
      """
      v() { virsh -q -c "$LEASEHOLD_URI" "$@"; }
      for try in $(seq 60); do v uri >/dev/null 2>&1 && break; sleep 1; done
      """;

  /**
   * The script of a failover. It uses {@code create}, because {@code start} would restore stale
   * memory state that was saved on this host. A snapshot that libvirt does not accept into its list
   * does not keep the guest down; the script leaves libvirt's reason in the file {@code
   * refused-snapshots}.
   */
  static final String RESTART =
      """
      cd "$LEASEHOLD_FILES" || exit
      if [ -e defined.xml ]; then v define defined.xml || exit; fi
      if [ -e autostart ]; then v autostart "$LEASEHOLD_GUEST" || exit; fi
      for snapshot in snapshot-*; do
        case $snapshot in *-current) current=--current ;; *) current= ;; esac
        [ ! -e "$snapshot" ] ||
          said=$(v snapshot-create "$LEASEHOLD_GUEST" "$snapshot" --redefine $current 2>&1) ||
          printf '%s\\n' "${said:-virsh gave no reason}" | tail -n 1 >>refused-snapshots
      done
      v create running.xml
      """;

  /**
   * Refreshes the pools in which libvirt does not know a volume yet, because another host has made
   * it. If that fails, the start says what is wrong.
   */
  private static final String REFRESH =
      """
      while IFS=/ read -r pool volume; do
        v vol-path --pool "$pool" --vol "$volume" || v pool-refresh --pool "$pool"
      done <"$LEASEHOLD_FILES/volumes"
      """;

  // ---- lost guests ----

  /**
   * Creates the process that is to start a lost guest, but does not run it yet.
   *
   * @param isAfterReboot see {@link GuestRecord#isAfterRebootOf}
   */
  ConfiguredCommand restart(GuestRecord guest, boolean isAfterReboot) throws IOException {
    Optional<String> start = isAfterReboot ? RebootStart.command(guest) : Optional.empty();
    String script = start.map(verb -> "v " + verb + " \"$LEASEHOLD_GUEST\"").orElse(RESTART);
    return command("leasehold-restart-" + guest.uuid(), script, guest.uuid().toString());
  }

  private ConfiguredCommand command(String unit, String script, String guest) throws IOException {
    return new ConfiguredCommand(
        unit,
        VIRSH + script,
        Map.of(
            "LEASEHOLD_URI", config.libvirtUri(),
            "LEASEHOLD_GUEST", guest,
            "LEASEHOLD_FILES", directory.resolve(guest).toString()));
  }

  /**
   * What became of a start.
   *
   * @param leftOut see {@link StartPlan#leftOut}
   */
  record Started(ConfiguredCommand.Result result, List<String> leftOut) {}

  /**
   * Prepares the guest's files, and lets the process start the guest.
   *
   * @param isHome whether the guest was lost on this host, whose own files are then the newest
   * @param lostAt when the guest's host was last known to be alive
   */
  Started run(
      ConfiguredCommand restart, GuestStore.Kept kept, boolean isHome, Optional<Instant> lostAt)
      throws IOException {
    Path files = Files.createDirectories(directory.resolve(kept.record().uuid().toString()));
    try {
      clear(files);
      refreshPools(files, kept);
      List<String> leftOut = prepare(files, kept, isHome, lostAt);
      ConfiguredCommand.Result result = restart.run(MOST_SECONDS, calledOff);
      refusedSnapshots(files, kept.record().guest().name()).ifPresent(context.log()::warn);
      return new Started(result, leftOut);
    } finally {
      clear(files);
      Files.delete(files);
    }
  }

  /**
   * Returns the warning about the snapshots that libvirt has refused in {@link #RESTART}. It gives
   * only the first cause, because the children of a refused snapshot are refused too. It throws
   * nothing, because the guest may be running by now.
   */
  static Optional<String> refusedSnapshots(Path files, String guest) {
    try {
      List<String> causes = Files.readAllLines(files.resolve("refused-snapshots"));
      return causes.stream()
          .findFirst()
          .map(
              cause ->
                  "libvirt on this host does not list %d of the snapshots of guest %s, whose data is unchanged: %s"
                      .formatted(causes.size(), guest, cause.replaceFirst("^error: ", "")));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(
          "libvirt on this host may not list all snapshots of guest %s: %s"
              .formatted(guest, Reason.of(e)));
    }
  }

  private void refreshPools(Path files, GuestStore.Kept kept) throws IOException {
    List<String> volumes = StartPlan.volumesIn(kept.archive());
    if (!volumes.isEmpty()) {
      Files.write(files.resolve("volumes"), volumes);
      String guest = kept.record().uuid().toString();
      try (ConfiguredCommand process = command("leasehold-refresh-" + guest, REFRESH, guest)) {
        var _ = process.run(MOST_SECONDS, calledOff);
      }
    }
  }

  /**
   * Writes the files for the script and for libvirt, and returns what was left out of the guest's
   * definition.
   */
  private List<String> prepare(
      Path files, GuestStore.Kept kept, boolean isHome, Optional<Instant> lostAt)
      throws IOException {
    GuestRecord record = kept.record();
    try {
      QemuUser.requireNoPlantedLink(record.guest().name());
    } catch (IOException e) {
      // No event names this cause if another host takes the guest, but it is a sign of a break-in.
      context
          .log()
          .warn(
              "guest %s is not restarted here: %s"
                  .formatted(record.guest().name(), e.getMessage()));
      throw e;
    }
    Path leases = Path.of(config.diskLeaseDir());
    Optional<DomainXml> edited = newerDefinition(record, isHome, lostAt);
    StartPlan plan = StartPlan.of(kept, isHome, leases, edited);
    Optional<FailoverObstacle> obstacle =
        new StartCheck(record, plan).obstacle(new HostInventory(), isHome);
    if (obstacle.isPresent()) {
      throw new IOException(obstacle.get().words());
    }
    Files.writeString(files.resolve(GuestArchive.RUNNING), plan.xml());
    if (!isHome) {
      define(files, record, plan, edited.isPresent());
      writeSnapshots(files, kept.archive());
    }
    FirmwareState.restore(kept, plan.domain(), isHome, leases, context.clock().wallTime())
        .forEach(replaced -> context.log().info(replaced.words()));
    return plan.leftOut();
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
   * Writes the persistent definition for the script, unless this host's own definition is to stay.
   *
   * @param isEdited whether this host's definition was written since the guest was lost
   */
  private void define(Path files, GuestRecord record, StartPlan plan, boolean isEdited)
      throws IOException {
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
        Files.write(files.resolve(GuestArchive.DEFINED), defined.get());
      }
      if (record.guest().autostart()) {
        Files.createFile(files.resolve("autostart"));
      }
    }
  }

  /**
   * Writes a file for each snapshot, with a name that sorts after the name of its parent's file.
   */
  private static void writeSnapshots(Path files, GuestArchive archive) throws IOException {
    List<SnapshotList.Snapshot> all =
        SnapshotList.parse(archive.xml(GuestArchive.SNAPSHOTS).orElse(new byte[0])).snapshots();
    for (int i = 0; i < all.size(); i++) {
      String name = "snapshot-%06d%s".formatted(i, all.get(i).isCurrent() ? "-current" : "");
      Files.writeString(files.resolve(name), all.get(i).xml());
    }
  }

  private void putAside(Path file, byte[] next) throws IOException {
    byte[] old = Files.exists(file) ? Files.readAllBytes(file) : next;
    if (!Arrays.equals(old, next)) {
      Path copy =
          Files.createDirectories(directory.resolve("replaced"))
              .resolve("%s.%08x".formatted(file.getFileName(), Arrays.hashCode(old)));
      AtomicFile.replace(copy, old, 0600);
      context.log().info(new ReplacedFile(file, copy).words());
    }
  }

  private static void clear(Path files) throws IOException {
    try (Stream<Path> all = Files.list(files)) {
      for (Path file : all.toList()) {
        Files.delete(file);
      }
    }
  }

  /** Starts a guest by this definition, and leaves its persistent definition as it is. */
  ConfiguredCommand.Result create(UUID guest, String name, String xml) throws IOException {
    QemuUser.requireNoPlantedLink(name);
    Path files = Files.createDirectories(directory.resolve(guest.toString()));
    try (ConfiguredCommand process =
        command("leasehold-create-" + guest, RESTART, guest.toString())) {
      clear(files);
      AtomicFile.replace(
          files.resolve(GuestArchive.RUNNING), xml.getBytes(StandardCharsets.UTF_8), 0600);
      return process.run(MOST_SECONDS, calledOff);
    } finally {
      clear(files);
      Files.delete(files);
    }
  }

  /**
   * Runs a virsh command, such as {@code start} or {@code resume}, for a guest that is defined
   * here.
   */
  ConfiguredCommand.Result virsh(String verb, UUID guest) throws IOException {
    String unit = "leasehold-" + verb + "-" + guest;
    try (ConfiguredCommand process =
        command(unit, "v " + verb + " \"$LEASEHOLD_GUEST\"", guest.toString())) {
      return process.run(MOST_SECONDS, calledOff);
    }
  }
}
