// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.TimeZone;
import java.util.concurrent.TimeUnit;

/** Formats times for people, in this host's time zone. */
public final class ClockTime {
  private ClockTime() {}

  /** The date and the time of day on this host. */
  public static String withDate(Instant at) {
    return local(at).toLocalDate() + " " + of(at, at);
  }

  /** The time of day on this host, with the date if that is not today's. */
  public static String of(Instant at, Instant now) {
    LocalDateTime local = local(at);
    // LocalTime.toString() leaves out the seconds if they are zero.
    String time = local.toLocalTime() + (local.getSecond() == 0 ? ":00" : "");
    boolean today = local.toLocalDate().equals(local(now).toLocalDate());
    return today ? time : local.toLocalDate() + " " + time;
  }

  /**
   * Converts to whole seconds of local time. This avoids ZoneId, which would load the JDK's
   * database of time zones a second time, and delay each command that prints a time.
   */
  private static LocalDateTime local(Instant at) {
    long second = at.getEpochSecond();
    int offset = TimeZone.getDefault().getOffset(TimeUnit.SECONDS.toMillis(second)) / 1000;
    return LocalDateTime.ofEpochSecond(second, 0, ZoneOffset.ofTotalSeconds(offset));
  }
}
