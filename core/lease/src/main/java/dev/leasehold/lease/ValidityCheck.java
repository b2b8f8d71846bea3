// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaseException;

/**
 * Checks, immediately before every write to a lease, that our own host lease is still valid.
 *
 * <p>A host that was paused (GC, SIGSTOP, suspend) for longer than 8 io timeouts may have lost all
 * its leases and its host id, so it must not write another byte. Implemented by the owner of the
 * delta lease, judged by {@link Clock#bootNanos()} (safety rule 4 of docs/internals/design.md).
 * Must not block and must not do I/O. Thread-safe.
 */
@FunctionalInterface
public interface ValidityCheck {

  /** A check that always passes, for writes that need no host lease, such as formatting. */
  ValidityCheck NONE = () -> {};

  /**
   * Returns if our host lease is good at this moment.
   *
   * @throws LeaseException ENOSPC (-28) if it has run out or the lockspace is failing
   */
  void ensureValid() throws LeaseException;
}
