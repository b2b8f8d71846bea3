// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.PaxosLease;
import dev.leasehold.ondisk.Geometry;
import java.util.List;

/**
 * A lease on open disks. It stays open while the lease is held, so that a release writes to the
 * very file that was acquired, and until no write to it can land any more, because only the store
 * that issued a write knows of it.
 */
record OpenLease(PaxosLease lease, List<LeaseDisk> disks) {
  /** Whether a write missed its deadline and may still land. */
  boolean unsettled() {
    return disks.stream().anyMatch(disk -> disk.store().unsettledWrites() > 0);
  }

  /** Waits until no write is in flight. */
  void awaitSettled() {
    disks.forEach(disk -> disk.store().awaitWritesSettled());
  }

  /**
   * The area on the first disk, which alone has the request record, the holder notes and the lock
   * value block.
   */
  LeaseArea firstArea(Geometry geometry) {
    LeaseDisk first = disks.getFirst();
    return new LeaseArea(first.store(), first.offset(), geometry);
  }

  /** The offset of the first store in its device, which tells the slots of a lease device apart. */
  long origin() {
    return disks.getFirst().store().origin();
  }

  void close() {
    disks.forEach(disk -> disk.store().close());
  }
}
