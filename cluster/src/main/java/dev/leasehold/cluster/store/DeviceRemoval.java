// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.LeaseDevice;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ResourceIndex;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;

/** Removes leases from a lease device, one after the other. Not thread-safe. */
final class DeviceRemoval implements LeaseRemover {
  private static final Duration PAUSE = Duration.ofMillis(50);

  /**
   * How often the guard is tried. A creator of a lease holds it for milliseconds, unless its host
   * is unresponsive.
   */
  private static final int TRIES = 200;

  private final Storage storage;
  private final String device;
  private final Duration timeout;
  private int tries = TRIES;
  private boolean failed;

  /**
   * @param timeout the limit for each transfer
   */
  DeviceRemoval(Storage storage, String device, Duration timeout) {
    this.storage = storage;
    this.device = device;
    this.timeout = timeout;
  }

  /** Each removal needs the one guard of the device. */
  @Override
  public int width() {
    return 1;
  }

  @Override
  public void remove(String name, long hostId, Claim claim)
      throws LeaseException, StorageException {
    try (BlockStore store = storage.open(device, timeout)) {
      LeaseDevice leases = LeaseDevice.required(store, timeout);
      guard(leases.layout().lockspace(), claim);
      if (failed) {
        throw ErrorCode.EIO.fault("not tried, since a removal from " + device + " has failed");
      }
      // A write that failed may yet be carried out, and would undo the next one.
      failed = true;
      leases.remove(Name.of(name), hostId, claim::ensureValid);
      failed = false;
    }
  }

  @Override
  public boolean revive(String name, Claim claim) throws LeaseException, StorageException {
    try (BlockStore store = storage.open(device, timeout)) {
      LeaseDevice leases = LeaseDevice.required(store, timeout);
      guard(leases.layout().lockspace(), claim);
      return leases.revive(Name.of(name), claim::ensureValid);
    } finally {
      claim.drop();
    }
  }

  private void guard(Name lockspace, Claim claim) throws LeaseException {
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
        // After one wait in vain, the other leases do not wait for the guard again.
        if (--tries <= 0) {
          throw ErrorCode.EBUSY.fault(
              "somebody else is making or removing a lease on " + device + "; try again later", e);
        }
        LockSupport.parkNanos(PAUSE.toNanos());
      }
    }
  }
}
