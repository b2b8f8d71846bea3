// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.Name;
import java.util.Optional;

/**
 * How a Paxos lease is to be released.
 *
 * @param lvb a new lock value block to be written before; at most a sector, exclusive leases only
 *     (for a shared one it is ignored, as sanlock does). A failure is only noted
 * @param rename a new resource name to leave in the freed leader record
 */
public record ReleaseTerms(Optional<byte[]> lvb, Optional<Name> rename) {

  /** A plain release, without a lock value block or a new name. */
  public static final ReleaseTerms PLAIN = new ReleaseTerms(Optional.empty(), Optional.empty());
}
