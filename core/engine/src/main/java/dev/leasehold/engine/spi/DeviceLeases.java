// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.spi;

import dev.leasehold.lease.Pause;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;

/** Makes leases on a lease device. Thread-safe. */
@FunctionalInterface
public interface DeviceLeases {

  /**
   * Sees to it that the device has a lease of this name, which is then to be acquired like any
   * other. Waits while others make or remove leases there, also for a host that died at it.
   *
   * @throws LeaseException ENOTDIR it is no lease device; ENOSPC it is full; AIO_TIMEOUT; I/O
   */
  void add(String device, Name lease, MemberLockspace member, Pause wait) throws LeaseException;
}
