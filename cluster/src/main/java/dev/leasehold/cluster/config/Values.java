// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.math.BigDecimal;
import java.time.Duration;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses durations, sizes and booleans, for both configuration files and commands. Case does not
 * matter. Each method returns empty for a text of another form. {@link ListSyntax} parses lists.
 */
public final class Values {
  /** The bytes of a mebibyte. */
  public static final long MIB = 1 << 20;

  /** Three decimals are refused, because "1.500" is 1500 in many countries. */
  private static final String NUMBER = "([0-9]{1,19}(?:\\.[0-9]{1,2})?)";

  private static final Pattern DIGITS = Pattern.compile("[0-9]{1,19}");
  private static final Pattern TIME_PART = Pattern.compile("\\G" + NUMBER + " *([a-z]+) *");
  private static final Pattern SIZE = Pattern.compile(NUMBER + " *(?:b|([kmgt])(?:i?b|i)?)");

  private Values() {}

  /** Parses whole seconds: "300", "5m", "5 min", "1.5h" or "1h30m". */
  public static Optional<Duration> duration(String typed) {
    String text = folded(typed);
    if (DIGITS.matcher(text).matches()) {
      return whole(new BigDecimal(text)).map(Duration::ofSeconds);
    }
    BigDecimal seconds = BigDecimal.ZERO;
    Matcher part = TIME_PART.matcher(text);
    while (part.find()) {
      long unit = secondsIn(part.group(2));
      if (unit == 0) {
        break;
      }
      seconds = seconds.add(times(part.group(1), unit));
      if (part.end() == text.length()) {
        return whole(seconds).map(Duration::ofSeconds);
      }
    }
    return Optional.empty();
  }

  /** Returns 0 for an unknown unit. */
  private static long secondsIn(String unit) {
    return switch (unit) {
      case "s", "sec", "secs", "second", "seconds" -> 1;
      case "m", "min", "mins", "minute", "minutes" -> 60;
      case "h", "hour", "hours" -> 3600;
      case "d", "day", "days" -> 86_400;
      default -> 0;
    };
  }

  /**
   * Parses a size such as "2048", "2G", "2 GB" or "1.5GiB". All units are powers of 1024.
   *
   * @param unit the bytes in one unit of the result, and of a number without a unit. The size must
   *     be a multiple of it
   */
  public static Optional<Long> size(String typed, long unit) {
    String text = folded(typed);
    if (DIGITS.matcher(text).matches()) {
      return whole(new BigDecimal(text));
    }
    Matcher size = SIZE.matcher(text);
    if (!size.matches()) {
      return Optional.empty();
    }
    int power = size.group(2) == null ? 0 : "kmgt".indexOf(size.group(2)) + 1;
    return whole(times(size.group(1), 1L << (10 * power)))
        .filter(bytes -> bytes % unit == 0)
        .map(bytes -> bytes / unit);
  }

  /** Parses yes, on, true and 1, and their opposites. */
  public static Optional<Boolean> bool(String typed) {
    return switch (folded(typed)) {
      case "1", "yes", "on", "true" -> Optional.of(true);
      case "0", "no", "off", "false" -> Optional.of(false);
      default -> Optional.empty();
    };
  }

  /** Parses a number without a sign, which may be followed by the given symbol, such as "%". */
  static Optional<Long> count(String typed, String symbol) {
    String text = folded(typed);
    if (text.endsWith(symbol)) {
      text = text.substring(0, text.length() - symbol.length()).strip();
    }
    return DIGITS.matcher(text).matches() ? whole(new BigDecimal(text)) : Optional.empty();
  }

  private static String folded(String typed) {
    return typed.strip().toLowerCase(Locale.ROOT);
  }

  private static BigDecimal times(String number, long unit) {
    return new BigDecimal(number).multiply(BigDecimal.valueOf(unit));
  }

  private static Optional<Long> whole(BigDecimal number) {
    try {
      return Optional.of(number.longValueExact());
    } catch (ArithmeticException e) {
      return Optional.empty();
    }
  }
}
