// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import java.time.Instant;
import java.time.format.DateTimeParseException;

/** Parses points in time that were read from a file or a socket. */
public final class StoredTime {
  private static final Instant FIRST = Instant.parse("0001-01-01T00:00:00Z");
  private static final Instant LAST = Instant.parse("9999-12-31T23:59:59Z");

  private StoredTime() {}

  /**
   * Like {@link Instant#parse}, but only for the years 1 to 9999. A time near {@link Instant#MAX}
   * can neither be shown as a date nor be added to.
   *
   * @throws DateTimeParseException if the text is no such time
   */
  public static Instant parse(String text) {
    Instant time = Instant.parse(text);
    if (time.isBefore(FIRST) || time.isAfter(LAST)) {
      throw new DateTimeParseException(text + " is not in the years 1 to 9999", text, 0);
    }
    return time;
  }
}
