// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.args;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A parsed command line.
 *
 * @param options values by option name, in the order given; a flag has one empty value
 * @param operands the arguments that are not options
 * @param rest what followed {@code --}
 */
public record Arguments(
    Map<String, List<String>> options, List<String> operands, List<String> rest) {
  private static final Pattern TIME = Pattern.compile("([0-9]{1,12})([smhd]?)");
  private static final Map<String, Integer> SECONDS_IN = Map.of("m", 60, "h", 3600, "d", 86_400);

  /** Whether the flag was given. */
  public boolean flag(String name) {
    return options.containsKey(name);
  }

  /** The value of an option, if it was given. */
  public Optional<String> value(String name) {
    return values(name).stream().findFirst();
  }

  /** All values of a repeatable option, in the order given. */
  public List<String> values(String name) {
    return options.getOrDefault(name, List.of());
  }

  /**
   * The value of an option that is a whole number.
   *
   * @param unit what is counted, for the message, e.g. "hosts"
   * @throws UsageException if it is no number, or outside {@code min} to {@code max}
   */
  public OptionalLong number(String name, long min, long max, String unit) throws UsageException {
    Optional<String> value = value(name);
    if (value.isEmpty()) {
      return OptionalLong.empty();
    }
    try {
      long number = Long.parseLong(value.get());
      if (number >= min && number <= max) {
        return OptionalLong.of(number);
      }
    } catch (NumberFormatException e) {
      // Reported below, with the accepted range.
    }
    throw new UsageException(
        "--" + name + " " + value.get() + ": expected " + unit + " from " + min + " to " + max);
  }

  /**
   * The value in seconds of an option that is a time: a plain number, or a number with the suffix
   * s, m, h or d.
   *
   * @throws UsageException if it is not a time, or outside {@code min} to {@code max} seconds
   */
  public OptionalLong seconds(String name, long min, long max) throws UsageException {
    Optional<String> value = value(name);
    return value.isEmpty()
        ? OptionalLong.empty()
        : OptionalLong.of(secondsIn("--" + name, value.get(), min, max));
  }

  /**
   * Like {@link #seconds}, for any text.
   *
   * @param what the option or the operand that has the text, for the message
   */
  public static long secondsIn(String what, String text, long min, long max) throws UsageException {
    Matcher time = TIME.matcher(text);
    if (time.matches()) {
      long seconds = Long.parseLong(time.group(1)) * SECONDS_IN.getOrDefault(time.group(2), 1);
      if (seconds >= min && seconds <= max) {
        return seconds;
      }
    }
    throw new UsageException(
        "%s %s: expected seconds from %s to %s (or a number with s, m, h or d)"
            .formatted(what, text, min, max));
  }

  /**
   * The value of an option that is one of a few words; the first is the default.
   *
   * @throws UsageException if it is none of them
   */
  public String choice(String name, List<String> words) throws UsageException {
    String word = value(name).orElse(words.getFirst());
    if (!words.contains(word)) {
      throw new UsageException(
          "--" + name + " " + word + ": expected one of " + String.join(", ", words));
    }
    return word;
  }
}
