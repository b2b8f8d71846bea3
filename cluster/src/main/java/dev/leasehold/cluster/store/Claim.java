// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;

/**
 * Acquires leases exclusively for a change to a store, such as the removal of those leases. They
 * are acquired one after the other, by one thread.
 */
public interface Claim extends AutoCloseable {
  /** The holder name with which a cleanup takes a lease that it is about to remove. */
  String HOLDER = "leasehold cleanup";

  /** Gives claims by which leases in the lease store can be taken. */
  @FunctionalInterface
  interface Source {
    /** The source for a user of a store that only reads. */
    Source NONE =
        () -> {
          throw new IllegalStateException("the store was opened only for reading");
        };

    /** A new claim that holds nothing. May have to join the lease store. */
    Claim open() throws LeaseException, LeaseFailure;
  }

  /**
   * Takes a lease, without waiting for a holder that may be dead.
   *
   * @throws LeaseException with a code for which {@code isInUse()} is true if the lease is held,
   *     with ENOENT if it does not exist, or with another error
   */
  void take(ResourceLocation lease) throws LeaseException;

  /** The {@link dev.leasehold.lease.HostViews#latency} of a lockspace; zero if it is unknown. */
  default Duration latency(Name lockspace) {
    return Duration.ZERO;
  }

  /**
   * Checks that the lease is still held.
   *
   * @throws LeaseException if it was lost
   */
  void ensureValid() throws LeaseException;

  /**
   * Releases the leases of this claim. A lease that was cleared stays cleared, so no host can
   * acquire it.
   */
  void drop();

  @Override
  void close();
}
