// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.lease.Clock;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * Allows a number of events for each key within a window of time. When a network switch fails, or
 * hosts are forged in a lockspace, the other events must not wait behind hundreds of one kind, nor
 * be pushed out by them. Not thread-safe.
 */
final class RateLimit {
  private final Clock clock;
  private final int max;
  private final Duration window;
  private final Map<String, Integer> taken = new HashMap<>();
  private long since;

  RateLimit(Clock clock, int max, Duration window) {
    this.clock = clock;
    this.max = max;
    this.window = window;
  }

  /** Counts an event, and returns whether it is allowed. */
  boolean take(String key) {
    if (taken.isEmpty() || clock.bootNanos() - since > window.toNanos()) {
      taken.clear();
      since = clock.bootNanos();
    }
    return taken.merge(key, 1, Integer::sum) <= max;
  }

  /** Returns a clause for the message of the last event that is allowed, and else an empty text. */
  String note(String key) {
    return taken.getOrDefault(key, 0) == max
        ? "; there may be more: \"leasehold status\" shows all"
        : "";
  }
}
