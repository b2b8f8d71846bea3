// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.Name;
import java.util.Optional;

/**
 * How a Paxos lease is to be released.
 *
 * @param lvb a new lock value block of at most one sector, to write before the release. It is
 *     ignored for a shared lease, as in sanlock. A failure to write it is only logged
 * @param rename a new resource name to leave in the freed leader record
 */
public record ReleaseTerms(Optional<byte[]> lvb, Optional<Name> rename) {

  /** A plain release, without a lock value block or a new name. */
  public static final ReleaseTerms PLAIN = new ReleaseTerms(Optional.empty(), Optional.empty());
}
