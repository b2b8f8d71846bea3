// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.OptionalLong;

/**
 * What the timestamps of another host prove of time that our own clocks have missed, because this
 * machine is a virtual one that its hypervisor paused or saved.
 *
 * <p>They are seconds of that host's CLOCK_MONOTONIC, each taken after its write before had ended;
 * the first one of a member after it had read what the member before it left. So the difference of
 * two of them is a duration, and the first of the two was not taken before the last look that did
 * not show the one before it. If more time has passed for that host than for us since that look, we
 * stood still. Not thread-safe.
 */
final class PauseDetector {
  private static final long SECOND = 1_000_000_000L;

  /** Timestamps are cut to whole seconds. */
  private static final long ROUNDING = 2 * SECOND;

  /** Clocks may differ by a thousandth; twice that. */
  private static final long DRIFT = 500;

  /** No clock moves on by thirty years in between; one that does so is broken. */
  private static final long ABSURD = 1_000_000_000L;

  private Name owner = Name.EMPTY;
  private long generation;
  private long timestamp;
  private long seenAt;
  private OptionalLong lookBefore = OptionalLong.empty();
  private OptionalLong takenAfter = OptionalLong.empty();

  /**
   * Takes a record that was read and passed its checks.
   *
   * @param previousLook when the look before this one was begun; empty if this is the first
   * @param now after the read
   * @return about how long we stood still since its timestamp before was first seen, in
   *     nanoseconds; 0 if nothing is proven. Too much or too little by a renewal's length
   */
  long look(LeaderRecord record, OptionalLong previousLook, long now) {
    boolean same = generation == record.ownerGeneration() && owner.equals(record.resourceName());
    if (same && record.timestamp() == timestamp) {
      return 0;
    }
    long advance = record.timestamp() - timestamp;
    boolean movedOn = same && timestamp != 0 && advance > 0 && advance < ABSURD;
    boolean left = same && record.timestamp() == 0;
    boolean nextMember = Long.compareUnsigned(record.ownerGeneration(), generation) > 0;
    long missed = movedOn ? missed(advance * SECOND, now) : 0;
    // After an older content of the sector nothing is known of when the next one was made.
    takenAfter = movedOn || left || nextMember ? lookBefore : OptionalLong.empty();
    lookBefore = previousLook;
    owner = record.resourceName();
    generation = record.ownerGeneration();
    timestamp = record.timestamp();
    seenAt = now;
    return missed;
  }

  private long missed(long advance, long now) {
    if (takenAfter.isEmpty()) {
      return 0;
    }
    long passed = now - takenAfter.getAsLong();
    boolean proven = advance > passed + passed / DRIFT + ROUNDING;
    return proven ? advance - (now - seenAt) : 0;
  }
}
