// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.spi;

import dev.leasehold.lease.Pause;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;

/** Makes leases on a lease device. Thread-safe. */
@FunctionalInterface
public interface DeviceLeases {

  /**
   * Creates a lease of this name on the device unless it exists; the caller then acquires it like
   * any other. Waits while other hosts create or remove leases there, even if a host died doing so.
   *
   * @throws LeaseException ENOTDIR if the device is not a lease device; ENOSPC if it is full;
   *     AIO_TIMEOUT or another I/O error
   */
  void add(String device, Name lease, MemberLockspace member, Pause wait) throws LeaseException;
}
