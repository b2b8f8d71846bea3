// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.Optional;

/**
 * A host that owned a lease and never released it, until the lease was taken over.
 *
 * @param leader the leader record that named the host: host id, generation, lver, and timestamp (by
 *     that host's clock)
 * @param name the host name in its delta record; empty if another host had that record by then
 * @param end how the host is known to be gone
 */
public record LostOwner(LeaderRecord leader, Optional<Name> name, End end) {

  /** How an owner can be known to be gone (docs/spec/algorithms.md 3.2). */
  public enum End {
    /**
     * The owner did not renew for so long that it has been reset or has stopped all its holders.
     */
    DEAD,
    /** The owner has since released its host id. */
    LEFT,
    /** The owner's host id is in use again, with a newer generation. */
    JOINED_ANEW
  }
}
