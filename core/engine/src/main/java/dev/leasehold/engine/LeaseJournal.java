// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.ondisk.LeaseException;
import java.util.Set;

/**
 * Has on record who may hold leases, before he may: if this program is killed, the next one goes on
 * from there ({@link Resumption}).
 */
@FunctionalInterface
public interface LeaseJournal {

  /** For engines whose holders end with the program. */
  LeaseJournal NONE = _ -> {};

  /**
   * Holders or leases have changed. A lease that is to be acquired is told before anything is
   * written to its disk. One call at a time; must not wait for shared storage.
   *
   * @throws LeaseException it could not be put on record: nothing is acquired then, and the same
   *     changes are told again with the next ones
   */
  void note(Changes changes) throws LeaseException;

  /**
   * What has changed since the last call.
   *
   * @param now holders and leases as they are now
   * @param gone holders that there are no more
   * @param free leases that nobody here has any more
   */
  record Changes(ResourceSnapshot now, Set<HolderId> gone, Set<ResourceId> free) {
    /** Copies the sets. */
    public Changes {
      gone = Set.copyOf(gone);
      free = Set.copyOf(free);
    }

    /** Whether nothing has. */
    public boolean isEmpty() {
      return now.holders().isEmpty() && now.leases().isEmpty() && gone.isEmpty() && free.isEmpty();
    }
  }
}
