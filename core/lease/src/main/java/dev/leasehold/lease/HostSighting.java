// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import java.util.OptionalLong;

/**
 * What this host has seen of another host's delta lease so far (docs/spec/algorithms.md 4.4).
 * Updated only from successful reads of the lockspace area.
 *
 * <p>The three times are of our own {@link Clock#bootNanos()}, taken when the read had
 * <em>ended</em>: the renewal happened before that time, never after it.
 *
 * @param record the last record read that passed its checks
 * @param firstCheck when the record was first read
 * @param lastCheck when it was last read
 * @param lastLive when its owner, generation or timestamp was last seen to have changed (the first
 *     read counts, unless the record was all zero); empty if never
 */
public record HostSighting(
    LeaderRecord record, long firstCheck, long lastCheck, OptionalLong lastLive) {

  /** Whether the host's leases never expire by time, however long it does not renew. */
  public boolean neverExpires() {
    return record.hasFlag(LeaderRecord.NO_TIMEOUT);
  }

  /**
   * Whether the last read found the record changed, which is taken to mean that the host is alive.
   * The first read of a used record also counts as a change.
   */
  public boolean changedAtLastScan() {
    return lastLive.isPresent() && lastLive.getAsLong() == lastCheck;
  }
}
