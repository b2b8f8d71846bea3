// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import java.time.Duration;
import java.util.random.RandomGenerator;

/**
 * Computes the waits between tries that collided with other hosts. The waits are random, so that
 * two hosts do not collide again, and grow from about the length of one try up to a second
 * (docs/spec/algorithms.md 8, item 16; sanlock waits 0 to 1 s each time). On slow storage they grow
 * to the length of a ballot, because two hosts would otherwise keep aborting each other's ballots.
 */
final class BackOff {
  private static final long MIN_NANOS = 1_000_000L;
  private static final long MAX_NANOS = 1_000_000_000L;
  private static final int TRANSFERS_OF_A_BALLOT = 4;

  private final RandomGenerator random;
  private final long max;
  private long bound;

  /**
   * Creates a back-off whose first wait is at most {@code first}, or 1 ms if that is longer. A slow
   * try raises this limit.
   *
   * @param latency see {@link HostViews#latency}
   */
  BackOff(RandomGenerator random, Duration first, Duration latency) {
    this.max = Math.max(MAX_NANOS, TRANSFERS_OF_A_BALLOT * latency.toNanos());
    this.random = random;
    this.bound = Math.clamp(first.toNanos(), MIN_NANOS, max);
  }

  /**
   * Returns the length of the next wait.
   *
   * @param tryNanos the duration of the try that has just failed
   */
  Duration next(long tryNanos) {
    bound = Math.clamp(Math.max(bound, 2 * tryNanos), MIN_NANOS, max);
    long wait = random.nextLong(bound) + 1;
    bound = Math.min(2 * bound, max);
    return Duration.ofNanos(wait);
  }
}
