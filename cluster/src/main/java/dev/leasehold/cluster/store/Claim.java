// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ondisk.LeaseException;

/** Takes leases exclusively for their removal: one after the other, by one thread. */
public interface Claim extends AutoCloseable {
  /** What a cleanup calls itself, as the holder of a lease that it is about to remove. */
  String HOLDER = "leasehold cleanup";

  /**
   * Takes one, without waiting for a holder that may be dead.
   *
   * @throws LeaseException among others a code that {@code isInUse}; ENOENT if it is not there
   */
  void take(ResourceLocation lease) throws LeaseException;

  /**
   * Checks that it is still held.
   *
   * @throws LeaseException if it was lost
   */
  void ensureValid() throws LeaseException;

  /** Gives it up. If the lease was cleared, nothing is written and nobody can have it. */
  void drop();

  @Override
  void close();
}
