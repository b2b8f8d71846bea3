// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.ha.host.FirmwareState;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.Domain.Feature;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.SnapshotList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The limits on how a drain can move a running guest, as libvirt's files on its host show them.
 * docs/spec/libvirt-lockd.md lists the migrations that libvirt refuses. Immutable.
 *
 * @param disks the disks that the guest alone writes to
 * @param localMedium a CD or floppy disk of the guest that is not on shared storage
 * @param bound see {@link GuestFiles#bound}
 */
public record Mobility(
    Set<Limit> limits, List<String> disks, Optional<String> localMedium, String bound) {

  /** The things that rule out a migration, a cold move, or both. */
  public enum Limit {
    /** A backup is open. A migration would wait for its end, and a shutdown would ruin it. */
    BACKUP,
    /** A block copy, commit or pull is under way. */
    BLOCK_JOB,
    /** libvirt takes a snapshot, or saves or dumps the guest's memory. */
    OTHER_JOB,
    /** libvirt does not migrate the guest, and a shutdown discards what it has written. */
    TRANSIENT_DISK,
    /**
     * libvirt has the metadata of snapshots, which in a migration only the guest's record carries.
     */
    SNAPSHOTS,
    /** A migration would lose some of the snapshots; see {@link GuestFiles#canParkSnapshots}. */
    UNPORTABLE_SNAPSHOTS,
    /** QEMU does not migrate the guest, because of a {@code <shmem>} device. */
    PEER_MEMORY,
    /** libvirt migrates the guest only to a host that has its CDs. */
    REQUIRED_MEDIUM,
    /** The guest's CPUs are stopped, so it cannot shut down. */
    PAUSED,
    /** The guest has UEFI variables or a TPM, which in a cold move only its record carries. */
    FIRMWARE_STATE
  }

  /** Examines a guest. Blocks for as long as the storage of its disks does. */
  public static Mobility of(GuestFiles guest, LeaseholdConfig config) {
    Set<Limit> limits = EnumSet.noneOf(Limit.class);
    Stream.of(Limit.values()).filter(limit -> has(guest, limit)).forEach(limits::add);
    return new Mobility(
        Collections.unmodifiableSet(limits),
        guest.disks(),
        guest.domain().media().stream()
            .filter(path -> path.startsWith("/dev/") || Sharing.ofFile(path) == Sharing.LOCAL)
            .findFirst(),
        guest.bound(config));
  }

  private static boolean has(GuestFiles guest, Limit limit) {
    DomainStatus status = guest.status();
    Domain domain = guest.domain();
    return switch (limit) {
      case BACKUP -> !status.backupFiles().isEmpty();
      case BLOCK_JOB -> status.hasBlockJob();
      // A drain waits for the end of a start or a migration.
      case OTHER_JOB ->
          !status.job().started().isEmpty()
              && !status.migrates()
              && !status.is(DomainStatus.Operation.START);
      case TRANSIENT_DISK -> domain.has(Feature.TRANSIENT_DISK);
      case SNAPSHOTS -> !LibvirtFiles.names(SnapshotList.directoryOf(guest.name())).isEmpty();
      case UNPORTABLE_SNAPSHOTS -> !guest.canParkSnapshots();
      case PEER_MEMORY -> domain.has(Feature.PEER_MEMORY);
      case REQUIRED_MEDIUM -> domain.has(Feature.REQUIRED_MEDIUM);
      case PAUSED -> !status.isRunning();
      case FIRMWARE_STATE -> FirmwareState.isUsedBy(domain);
    };
  }

  boolean has(Limit limit) {
    return limits.contains(limit);
  }

  /** Says why the guest is neither migrated nor shut down. */
  Optional<String> obstacleToAnyMove() {
    return clause(Limit.BACKUP, "a backup of it is under way; try again when that has ended")
        .or(
            () ->
                clause(
                    Limit.BLOCK_JOB,
                    "a block job is changing its disks; try again when that has ended"))
        .or(
            () ->
                clause(
                    Limit.OTHER_JOB,
                    "libvirt is taking a snapshot or a dump of it, or is saving it; try again"
                        + " when that has ended"))
        .or(
            () ->
                clause(
                    Limit.TRANSIENT_DISK,
                    "libvirt does not migrate a guest with a transient disk, and a shutdown would"
                        + " discard the data on that disk; shut the guest down yourself"));
  }

  /** Says why libvirt migrates the guest to no host. */
  Optional<String> obstacleToMigration() {
    return clause(
            Limit.UNPORTABLE_SNAPSHOTS,
            "a migration would lose snapshots that its record cannot hold, or that include its UEFI"
                + " variables")
        .or(
            () ->
                clause(
                    Limit.PEER_MEMORY,
                    "QEMU does not migrate a guest whose <shmem> device lacks role='master'"));
  }

  /**
   * Says why the guest's snapshots keep it from migrating to a host.
   *
   * @param host empty if the guest has no record, or that host has no HA
   */
  Optional<String> obstacleOfSnapshots(Optional<Offer> host) {
    return clause(
            Limit.SNAPSHOTS,
            "libvirt does not migrate a guest that has snapshots, and their list moves only with"
                + " a record of the guest, to a host with HA")
        .filter(_ -> host.isEmpty());
  }

  /** Says why another host might not be able to start the guest from its definition alone. */
  Optional<String> obstacleWithoutRecord() {
    return clause(
            Limit.FIRMWARE_STATE,
            "its UEFI variables and its TPM state move only with a record of the guest, which needs"
                + " HA in the cluster and a disk with a lease")
        .or(() -> Optional.of("it has " + bound).filter(_ -> !bound.isEmpty()))
        .or(
            () ->
                localMedium.map(
                    path ->
                        "its CD %s is not on shared storage, so another host may lack it; eject it"
                            .formatted(path)));
  }

  private Optional<String> clause(Limit limit, String description) {
    return Optional.of(description).filter(_ -> has(limit));
  }
}
