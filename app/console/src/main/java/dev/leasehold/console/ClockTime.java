// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoUnit;

/** Formats times for people, in this host's time zone. */
public final class ClockTime {
  private ClockTime() {}

  /** The date and the time of day on this host. */
  public static String withDate(Instant at) {
    return LocalDate.ofInstant(at, ZoneId.systemDefault()) + " " + of(at, at);
  }

  /** The time of day on this host, with the date if that is not today's. */
  public static String of(Instant at, Instant now) {
    ZoneId zone = ZoneId.systemDefault();
    LocalDateTime local = LocalDateTime.ofInstant(at, zone).truncatedTo(ChronoUnit.SECONDS);
    String time = DateTimeFormatter.ISO_LOCAL_TIME.format(local);
    boolean today = local.toLocalDate().equals(LocalDateTime.ofInstant(now, zone).toLocalDate());
    return today ? time : local.toLocalDate() + " " + time;
  }
}
