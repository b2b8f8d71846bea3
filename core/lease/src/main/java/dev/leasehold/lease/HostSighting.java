// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import java.util.OptionalLong;

/**
 * What this host has seen of another host's delta lease so far (docs/spec/algorithms.md 4.4).
 * Updated only from successful reads of the lockspace area.
 *
 * <p>The three times are of our own {@link Clock#bootNanos()}, taken when the read had
 * <em>ended</em>: the sign of life is older than that, never younger.
 *
 * @param record as it was last read, and passed its checks
 * @param firstCheck when the record was looked at for the first time
 * @param lastCheck when it was looked at last
 * @param lastLive when its owner, generation or timestamp was last seen to have changed (the first
 *     look counts, unless the record was all zero); empty if never
 */
public record HostSighting(
    LeaderRecord record, long firstCheck, long lastCheck, OptionalLong lastLive) {

  /** Whether its leases never expire by time, however long it is silent. */
  public boolean neverExpires() {
    return record.hasFlag(LeaderRecord.NO_TIMEOUT);
  }

  /** Whether at the last look the record had just changed: the host is alive. */
  public boolean changedAtLastLook() {
    return lastLive.isPresent() && lastLive.getAsLong() == lastCheck;
  }
}
