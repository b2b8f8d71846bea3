// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.lease.AbandonedHostId;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.OptionalLong;

/**
 * Reads and frees the records that runs of this machine have in a lockspace. Thread-safe.
 *
 * @param watchdogFire the watchdog timeout (W) in seconds of the hosts that share the directory
 */
public record HostRecords(LeaseDirectory leases, int watchdogFire) {
  private static final Name LOCKSPACE = Name.of(LeaseDirectory.LOCKSPACE);

  /** Whether this run holds no host id in the lockspace; false if that cannot be found out. */
  public boolean isClean(RunRecord run) {
    Duration timeout = Duration.ofSeconds(run.ioTimeout());
    try (BlockStore store = HostPorts.storage().open(leases.lockspacePath(), timeout)) {
      return AbandonedHostId.heldBy(area(store, timeout), LOCKSPACE, name(run), timeout).isEmpty();
    } catch (LeaseException | StorageException e) {
      return false;
    }
  }

  /**
   * Frees the host ids of a run. All processes of the run must be dead. The record of an unfinished
   * join is not freed: its write may have landed late on the delta lease of another host with the
   * same id, and freeing it would free that host's leases (docs/internals/outage-design.md).
   *
   * @throws LeaseException with ESTALE if another host may be about to take the host id, or if I/O
   *     fails
   * @throws StorageException if the lockspace cannot be opened
   */
  public void release(RunRecord run) throws LeaseException, StorageException {
    Duration timeout = Duration.ofSeconds(run.ioTimeout());
    try (BlockStore store = HostPorts.storage().open(leases.lockspacePath(), timeout)) {
      LeaseArea area = area(store, timeout);
      OptionalLong unseen = OptionalLong.of(run.origin().suspendedSince());
      Clock clock = HostPorts.clock();
      // A run that died while it was joining may not have published a longer timeout yet.
      int assumed =
          run.phase() == RunRecord.Phase.JOINING
              ? Math.min(watchdogFire, HostRecord.UNPUBLISHED_FIRE_TIMEOUT)
              : watchdogFire;
      for (long id : AbandonedHostId.heldBy(area, LOCKSPACE, name(run), timeout)) {
        if (run.phase() == RunRecord.Phase.JOINING
            && DeltaRecords.read(area, LOCKSPACE, id, timeout).isClaim()) {
          continue;
        }
        boolean _ =
            AbandonedHostId.release(
                area, LOCKSPACE, id, name(run), unseen, assumed, run.ioTimeout(), clock);
      }
    }
  }

  private static LeaseArea area(BlockStore store, Duration timeout) throws LeaseException {
    Geometry geometry = DeltaRecords.probe(store, 0, 0, timeout);
    return new LeaseArea(store, 0, geometry);
  }

  private static Name name(RunRecord run) {
    return Name.ofOwner(run.owner());
  }
}
