// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ondisk.LeaseException;

/** Takes leases exclusively for their removal: one after the other, by one thread. */
public interface Claim extends AutoCloseable {
  /** The holder name with which a cleanup takes a lease that it is about to remove. */
  String HOLDER = "leasehold cleanup";

  /**
   * Takes a lease, without waiting for a holder that may be dead.
   *
   * @throws LeaseException with a code that {@code isInUse} if the lease is held, with ENOENT if it
   *     does not exist, or with another error
   */
  void take(ResourceLocation lease) throws LeaseException;

  /**
   * Checks that the lease is still held.
   *
   * @throws LeaseException if it was lost
   */
  void ensureValid() throws LeaseException;

  /** Releases the lease. If it was cleared, nothing is written and nobody can acquire it. */
  void drop();

  @Override
  void close();
}
