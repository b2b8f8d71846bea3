// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.OutageTerms;
import java.util.Optional;

/**
 * A delta lease as it was last written with success: by the join or by a renewal.
 *
 * @param member host id and generation
 * @param timestamp the timestamp on the disk, which is also passed to the watchdog: CLOCK_MONOTONIC
 *     seconds, taken before the write was started
 * @param bootNanos {@link Clock#bootNanos()} at the same moment: our leases are good until 8 io
 *     timeouts later, or for the short time of the outage terms
 * @param terms the outage terms that the record states, if it is known to state any
 */
public record DeltaHold(
    Member member, long timestamp, long bootNanos, Optional<OutageTerms> terms) {
  /** Creates a hold of a delta lease without outage terms. */
  public DeltaHold(Member member, long timestamp, long bootNanos) {
    this(member, timestamp, bootNanos, Optional.empty());
  }
}
