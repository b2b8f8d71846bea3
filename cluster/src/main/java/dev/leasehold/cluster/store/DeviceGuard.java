// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ResourceIndex;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;

/**
 * Takes the guard of a lease device: the lease under which its index and its catalog of records are
 * changed (docs/decisions/0080-leases-on-a-device.md). Not thread-safe.
 */
final class DeviceGuard {
  private static final Duration PAUSE = Duration.ofMillis(50);

  /**
   * How many times the guard is tried. A host holds it for milliseconds, unless it is unresponsive.
   */
  private static final int TRIES = 200;

  private final String device;
  private int tries = TRIES;

  DeviceGuard(String device) {
    this.device = device;
  }

  /**
   * Adds the guard to the leases of a claim.
   *
   * @throws LeaseException with EBUSY if it is still in use after ten seconds, or later on slow
   *     storage
   */
  void take(Name lockspace, Claim claim) throws LeaseException {
    ResourceLocation guard =
        ResourceLocation.of(
            new ResourceId(lockspace, ResourceIndex.LEASE_NAME),
            DiskLocation.of(device + "/" + ResourceIndex.LEASE_NAME));
    while (true) {
      try {
        claim.take(guard);
        tries = TRIES;
        return;
      } catch (LeaseException e) {
        if (!e.code().isInUse()) {
          throw e;
        }
        // After one unsuccessful wait, later calls do not wait for the guard again.
        if (--tries + Timing.maxQueueing(claim.latency(lockspace)).dividedBy(PAUSE) <= 0) {
          throw ErrorCode.EBUSY.fault(
              "another process is creating or removing a lease or a record on "
                  + device
                  + "; try again later",
              e);
        }
        LockSupport.parkNanos(PAUSE.toNanos());
      }
    }
  }
}
