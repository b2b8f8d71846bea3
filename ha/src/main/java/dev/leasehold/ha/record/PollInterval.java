// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import java.time.Duration;

/**
 * Says how often a daemon repeats routine work that goes through all guests of the cluster. The
 * interval grows with the cluster, so that such work takes less processor time in a large cluster.
 */
public final class PollInterval {
  private static final Duration PER_GUEST = Duration.ofMillis(30);
  private static final Duration MAX_INTERVAL = Duration.ofMinutes(1);

  private PollInterval() {}

  /**
   * Returns the interval for a cluster, which is at most a minute.
   *
   * @param shortest the interval in a small cluster; at most a minute
   */
  public static Duration of(Duration shortest, int guests) {
    return Duration.ofNanos(
        Math.clamp(PER_GUEST.toNanos() * guests, shortest.toNanos(), MAX_INTERVAL.toNanos()));
  }
}
