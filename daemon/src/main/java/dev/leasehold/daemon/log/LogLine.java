// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.log;

import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.util.regex.Pattern;

/**
 * One line of the log.
 *
 * @param level the line's urgency
 * @param at the wall-clock time
 * @param monotonic CLOCK_MONOTONIC in whole seconds, as on disk
 * @param thread the id of the thread that logged it
 * @param message without line breaks or control characters
 */
public record LogLine(
    System.Logger.Level level, Instant at, long monotonic, long thread, String message) {

  private static final Pattern CONTROLS = Pattern.compile("[\\x00-\\x1F\\x7F-\\x9F]");

  /** Replaces control characters, which could end or forge a line. */
  public LogLine {
    message = CONTROLS.matcher(message.replace('\n', ' ')).replaceAll("?");
  }

  /** Returns the priority of syslog(3): 3 for errors, 4 for warnings, 6 for information, else 7. */
  public int priority() {
    return switch (level) {
      case ERROR, OFF -> 3;
      case WARNING -> 4;
      case INFO -> 6;
      case DEBUG, TRACE, ALL -> 7;
    };
  }

  /**
   * Returns the line in the format of sanlock's daemon: {@code YYYY-MM-DD HH:MM:SS <monotonic>
   * [<thread>]: <words>}.
   */
  public String text(ZoneId zone) {
    // The nanosecond keeps toString from dropping the seconds of a whole minute.
    String time = LocalDateTime.ofInstant(at, zone).withNano(1).toString();
    return time.substring(0, 10) + " " + time.substring(11, 19) + " " + withoutDate();
  }

  /** Like {@link #text}, without date and time, for a sink that adds its own. */
  public String withoutDate() {
    return monotonic + " [" + thread + "]: " + message;
  }

  /** The approximate size of the line in bytes. */
  int size() {
    return 48 + message.length();
  }
}
