// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.lease.LeaseDevice;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;

/** Removes leases from a lease device, one after the other. Not thread-safe. */
final class DeviceRemoval implements LeaseRemover {
  private final Storage storage;
  private final String device;
  private final Duration timeout;
  private final DeviceGuard guard;
  private boolean failed;

  /**
   * @param timeout the limit for each transfer
   */
  DeviceRemoval(Storage storage, String device, Duration timeout) {
    this.storage = storage;
    this.device = device;
    this.timeout = timeout;
    this.guard = new DeviceGuard(device);
  }

  /** Removals run one at a time, because each needs the device's only guard. */
  @Override
  public int width() {
    return 1;
  }

  @Override
  public void remove(String name, long hostId, Claim claim)
      throws LeaseException, StorageException {
    try (BlockStore store = storage.open(device, timeout)) {
      LeaseDevice leases = LeaseDevice.required(store, timeout);
      guard.take(leases.layout().lockspace(), claim);
      if (failed) {
        throw ErrorCode.EIO.fault("not tried, since a removal from " + device + " has failed");
      }
      // A write that failed may still be carried out, and would undo the next removal.
      failed = true;
      leases.remove(Name.of(name), hostId, claim::ensureValid);
      failed = false;
    }
  }

  @Override
  public boolean revive(String name, Claim claim) throws LeaseException, StorageException {
    try (BlockStore store = storage.open(device, timeout)) {
      LeaseDevice leases = LeaseDevice.required(store, timeout);
      guard.take(leases.layout().lockspace(), claim);
      return leases.revive(Name.of(name), claim::ensureValid);
    } finally {
      claim.drop();
    }
  }
}
