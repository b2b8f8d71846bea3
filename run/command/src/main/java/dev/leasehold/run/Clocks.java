// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ClockTime;
import dev.leasehold.lease.Clock;
import java.time.Duration;
import java.time.Instant;

/** Converts moments of the boot-time clock for use in messages. */
final class Clocks {
  private Clocks() {}

  /** The wall-clock time of a moment of the boot-time clock, e.g. {@code 10:23:41}. */
  static String timeOfDay(Clock clock, long bootNanos) {
    Instant now = clock.wallTime();
    return ClockTime.of(now.plusNanos(bootNanos - clock.bootNanos()), now);
  }

  /** The whole seconds from now until {@code bootNanos}, at least 0. */
  static long secondsUntil(Clock clock, long bootNanos) {
    return Math.max(0, Duration.ofNanos(bootNanos - clock.bootNanos()).toSeconds());
  }
}
