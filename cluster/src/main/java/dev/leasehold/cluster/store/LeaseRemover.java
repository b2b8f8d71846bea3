// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.StorageException;

/** Removes leases from one store, for one cleanup. */
public interface LeaseRemover {

  /** How many threads may use this remover at once. */
  int width();

  /**
   * Turns a {@link StoreEntry.Content#HALF_REMOVED} entry back into a lease that can be taken.
   *
   * @param claim holds nothing, before and afterwards
   * @return false if that cannot be done
   */
  default boolean revive(String name, Claim claim) throws LeaseException, StorageException {
    return false;
  }

  /**
   * Removes a lease that the claim holds. The caller drops the claim afterwards.
   *
   * @param hostId the host id with which the lease was taken
   */
  void remove(String name, long hostId, Claim claim) throws LeaseException, StorageException;
}
