// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import java.util.List;
import java.util.Map;

/**
 * All that the guard needs to feed the watchdog. The daemon always sends the whole orders, so a new
 * guard needs no history.
 *
 * @param devices the devices of which the guard is to hold one, the best one first
 * @param fireTimeout the seconds without a ping after which the device is to reset the host
 * @param deadlines when the leases of each lockspace expire, in seconds of CLOCK_MONOTONIC, by the
 *     name of its watchdog test
 */
public record Orders(List<String> devices, int fireTimeout, Map<String, Long> deadlines) {
  /** The orders of a guard that has not heard from a daemon yet. */
  public static final Orders NONE = new Orders(List.of(), 0, Map.of());

  /** Copies the collections. */
  public Orders {
    devices = List.copyOf(devices);
    deadlines = Map.copyOf(deadlines);
  }

  /**
   * Whether a deadline has passed. Nothing may then start the timer anew, because other hosts count
   * on the reset.
   */
  public boolean isExpired(long monotonicSeconds) {
    return deadlines.values().stream().anyMatch(deadline -> monotonicSeconds >= deadline);
  }

  /**
   * Whether a deadline is so near that the feeding ends. The margin is 2 to 4 s, because the timers
   * of some chips are slow by a few per cent.
   */
  public boolean isExpiring(long monotonicSeconds) {
    return isExpired(monotonicSeconds + Math.clamp(fireTimeout / 15, 2, 4));
  }
}
