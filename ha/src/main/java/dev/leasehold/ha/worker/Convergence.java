// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.record.MoveCause;
import java.time.Duration;

/**
 * Decides when a migration is given up. A migration makes progress whenever it reaches a higher
 * percentage than before. After the first pass over the memory, QEMU may need several more passes
 * that reach no higher percentage, so a large guest gets more time. Not thread-safe.
 */
public final class Convergence {
  /** Says when a migration is given up, for the help and the output of commands. */
  public static final String RULE =
      """
      A migration is given up after 10 minutes without progress. A guest with more
      than 10 GiB of memory gets one minute for each GiB.
      """;

  private final long limitMinutes;
  private int highest = -1;
  private long highestSince;
  private long stalledMinutes;

  Convergence(long memoryMib) {
    limitMinutes = Math.max(10, memoryMib / 1024);
  }

  /** Notes how far the migration is, and returns that in words. */
  String note(int percent, long nanos) {
    if (percent > highest && !isGivenUp()) {
      highest = percent;
      highestSince = nanos;
    }
    stalledMinutes = Duration.ofNanos(nanos - highestSince).toMinutes();
    return stalledMinutes == 0
        ? percent + " %"
        : "%d %%, no progress for %d of %d min".formatted(percent, stalledMinutes, limitMinutes);
  }

  boolean isGivenUp() {
    return stalledMinutes >= limitMinutes;
  }

  /** Returns the cause for a migration to a host that was given up. */
  MoveCause failure(String host) {
    return MoveCause.Code.NO_PROGRESS.of(host, String.valueOf(limitMinutes));
  }
}
