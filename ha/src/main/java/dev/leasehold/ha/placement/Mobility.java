// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.MoveCause;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The limits on how a drain can move a running guest, as libvirt's files on its host show them.
 * docs/spec/libvirt-lockd.md lists the migrations that libvirt refuses. Immutable.
 *
 * @param disks the disks that the guest alone writes to
 * @param localMedium a CD or floppy disk of the guest that is not on shared storage
 * @param hostBinding names what binds the guest to its host, such as a local disk; empty if nothing
 *     does
 */
public record Mobility(
    Set<Limit> limits, List<String> disks, Optional<String> localMedium, String hostBinding) {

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
    /** The guest sees the whole processor of its host, and would crash on a lesser one. */
    HOST_CPU,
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
  Optional<MoveCause> obstacleToAnyMove() {
    return cause(Limit.BACKUP, MoveCause.Code.BACKUP)
        .or(() -> cause(Limit.BLOCK_JOB, MoveCause.Code.BLOCK_JOB))
        .or(() -> cause(Limit.OTHER_JOB, MoveCause.Code.OTHER_JOB))
        .or(() -> cause(Limit.TRANSIENT_DISK, MoveCause.Code.TRANSIENT_DISK));
  }

  /** Says why libvirt migrates the guest to no host. */
  Optional<MoveCause> obstacleToMigration() {
    return cause(Limit.UNPORTABLE_SNAPSHOTS, MoveCause.Code.UNPORTABLE_SNAPSHOTS)
        .or(() -> cause(Limit.PEER_MEMORY, MoveCause.Code.PEER_MEMORY));
  }

  /**
   * Returns the obstacle for a guest that has snapshots but no record. Only a record takes the
   * definitions of snapshots to another host.
   */
  Optional<MoveCause> obstacleOfSnapshots() {
    return cause(Limit.SNAPSHOTS, MoveCause.Code.SNAPSHOTS);
  }

  private Optional<MoveCause> cause(Limit limit, MoveCause.Code code) {
    return Optional.of(code.of()).filter(_ -> has(limit));
  }
}
