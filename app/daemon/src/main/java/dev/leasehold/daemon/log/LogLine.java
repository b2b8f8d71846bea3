// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.log;

import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.util.regex.Pattern;

/**
 * One line of the log.
 *
 * @param level how urgent
 * @param at time of day
 * @param monotonic CLOCK_MONOTONIC in whole seconds, as on disk
 * @param thread that said it
 * @param words without line breaks or control characters
 */
public record LogLine(
    System.Logger.Level level, Instant at, long monotonic, long thread, String words) {

  private static final Pattern CONTROLS = Pattern.compile("[\\x00-\\x1F\\x7F-\\x9F]");

  /** What would end or forge a line becomes a question mark. */
  public LogLine {
    words = CONTROLS.matcher(words.replace('\n', ' ')).replaceAll("?");
  }

  /** The number of syslog(3): 3 for errors, 4 warnings, 6 information, 7 the rest. */
  public int priority() {
    return switch (level) {
      case ERROR, OFF -> 3;
      case WARNING -> 4;
      case INFO -> 6;
      case DEBUG, TRACE, ALL -> 7;
    };
  }

  /** {@code YYYY-MM-DD HH:MM:SS <monotonic> [<thread>]: <words>}, as the original writes. */
  public String text(ZoneId zone) {
    // With a fraction: else the text of a whole minute has no seconds.
    String time = LocalDateTime.ofInstant(at, zone).withNano(1).toString();
    return time.substring(0, 10) + " " + time.substring(11, 19) + " " + withoutDate();
  }

  /** The same for who has date and time already. */
  public String withoutDate() {
    return monotonic + " [" + thread + "]: " + words;
  }

  /** About how many bytes it takes. */
  int size() {
    return 48 + words.length();
  }
}
