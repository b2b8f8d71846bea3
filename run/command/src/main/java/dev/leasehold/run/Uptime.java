// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.lease.Clock;
import java.io.IOException;
import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Converts times to /proc/uptime, which is the guard's clock. On a host that equals CLOCK_BOOTTIME,
 * but in an LXC container it is the time since the container was started.
 */
final class Uptime {
  private static final int NANOS_DIGITS = 9;
  private static final long NANOS_PER_HUNDREDTH = 10_000_000L;
  private static final int READINGS = 5;

  /** How far /proc/uptime is ahead of the boot-time clock, in nanoseconds; never overestimated. */
  private final long ahead;

  /**
   * Measures the offset from the clock several times, because a pause between the two readings
   * makes it too small.
   *
   * @throws IOException if the file cannot be read
   */
  Uptime(Path file, Clock clock) throws IOException {
    long max = Long.MIN_VALUE;
    for (int i = 0; i < READINGS; i++) {
      long uptime = nanos(file);
      max = Math.max(max, uptime - clock.bootNanos());
    }
    this.ahead = max;
  }

  private static long nanos(Path file) throws IOException {
    String seconds = Files.readString(file).split(" ", 2)[0];
    try {
      return new BigDecimal(seconds).movePointRight(NANOS_DIGITS).longValueExact();
    } catch (ArithmeticException | NumberFormatException e) {
      throw new IOException(file + " shows no time: " + seconds, e);
    }
  }

  /**
   * The value of /proc/uptime at a moment of the boot-time clock, in hundredths of a second. It may
   * be slightly too early, but never too late.
   */
  long at(long bootNanos) {
    return Math.floorDiv(bootNanos + ahead, NANOS_PER_HUNDREDTH);
  }
}
