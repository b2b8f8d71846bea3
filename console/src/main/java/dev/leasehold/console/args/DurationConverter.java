// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.args;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses a duration on the command line: seconds, or a number with the suffix s, m, h or d. */
public final class DurationConverter implements ITypeConverter<Duration> {
  private static final Pattern TIME = Pattern.compile("([0-9]{1,12})([smhd]?)");
  private static final Map<String, Integer> SECONDS_IN = Map.of("m", 60, "h", 3600, "d", 86_400);

  /** Returns the duration; empty if the text has another format. */
  public static Optional<Duration> parse(String text) {
    Matcher time = TIME.matcher(text);
    if (!time.matches()) {
      return Optional.empty();
    }
    long seconds = Long.parseLong(time.group(1)) * SECONDS_IN.getOrDefault(time.group(2), 1);
    return Optional.of(Duration.ofSeconds(seconds));
  }

  @Override
  public Duration convert(String text) {
    String mistake = "expected seconds (or a number with s, m, h or d) but was '" + text + "'";
    return parse(text).orElseThrow(() -> new TypeConversionException(mistake));
  }
}
