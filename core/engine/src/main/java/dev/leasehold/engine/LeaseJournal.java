// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.ondisk.LeaseException;
import java.util.Set;

/**
 * Records leases and their holders before the leases are acquired, so that the next process can
 * resume them if this one is killed ({@link Resumption}).
 */
@FunctionalInterface
public interface LeaseJournal {

  /** A journal that records nothing, for engines whose holders end with the program. */
  LeaseJournal NONE = _ -> {};

  /**
   * Records changes of holders and leases. A lease that is to be acquired is reported before
   * anything is written to its disk. Calls never overlap. An implementation must not wait for
   * shared storage.
   *
   * @throws LeaseException if the changes could not be recorded; nothing is acquired then, and they
   *     are reported again with the next ones
   */
  void note(Changes changes) throws LeaseException;

  /**
   * What has changed since the last call.
   *
   * @param now holders and leases as they are now
   * @param gone holders that no longer exist
   * @param free leases that no holder on this host has any more
   */
  record Changes(ResourceSnapshot now, Set<HolderId> gone, Set<ResourceId> free) {
    /** Copies the sets. */
    public Changes {
      gone = Set.copyOf(gone);
      free = Set.copyOf(free);
    }

    /** Whether nothing has changed. */
    public boolean isEmpty() {
      return now.holders().isEmpty() && now.leases().isEmpty() && gone.isEmpty() && free.isEmpty();
    }
  }
}
