// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.args;

import java.time.Duration;
import java.util.Optional;

/** Throws a usage error if an option's value is out of range. Both limits are inclusive. */
public final class Bounds {
  private Bounds() {}

  /** Checks a number; {@code unit} says in the message what is counted, e.g. "hosts". */
  public static void check(String option, long value, long min, long max, String unit)
      throws UsageException {
    if (value < min || value > max) {
      throw new UsageException(
          "%s %s: expected %s from %s to %s".formatted(option, value, unit, min, max));
    }
  }

  /** Checks a duration; {@code min} and {@code max} are in seconds. */
  public static void check(String option, Duration time, long min, long max) throws UsageException {
    check(option, time.toSeconds(), min, max, "seconds");
  }

  /** Checks a duration if the option was given; {@code min} and {@code max} are in seconds. */
  public static void check(String option, Optional<Duration> time, long min, long max)
      throws UsageException {
    if (time.isPresent()) {
      check(option, time.get(), min, max);
    }
  }
}
