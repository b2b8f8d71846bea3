// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.GuestStore.Offer;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The limits on how a drain can move a running guest, as libvirt's files on its host show them.
 * docs/spec/libvirt-lockd.md lists the migrations that libvirt refuses. Immutable.
 *
 * @param disks the disks that the guest alone writes to
 * @param localMedium a CD or floppy disk of the guest that is not on shared storage
 */
public record Mobility(Set<Limit> limits, List<String> disks, Optional<String> localMedium) {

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
    /** A migration would lose some of the snapshots. */
    UNPORTABLE_SNAPSHOTS,
    /** QEMU does not migrate the guest, because of a {@code <shmem>} device. */
    PEER_MEMORY,
    /** libvirt migrates the guest only to a host that has its CDs. */
    REQUIRED_MEDIUM,
    /** The guest's CPUs are stopped, so it cannot shut down. */
    PAUSED
  }

  /** Whether the guest has a limit. */
  public boolean has(Limit limit) {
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

  private Optional<String> clause(Limit limit, String description) {
    return Optional.of(description).filter(_ -> has(limit));
  }
}
