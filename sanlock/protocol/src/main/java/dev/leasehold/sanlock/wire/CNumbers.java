// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import java.math.BigInteger;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.LongStream;

/** Numbers as the C library reads and prints them. What follows the digits is ignored. */
public final class CNumbers {
  private static final BigInteger MAX_SIGNED = BigInteger.valueOf(Long.MAX_VALUE);
  private static final BigInteger MIN_SIGNED = BigInteger.valueOf(Long.MIN_VALUE);
  private static final BigInteger MAX_UNSIGNED = BigInteger.TWO.pow(64).subtract(BigInteger.ONE);

  /**
   * The start of a number: white space and a sign. More than a hundred digits saturate in any case.
   */
  private static final String START = "[ \t-\r]*([-+]?)";

  private static final Pattern DECIMAL = Pattern.compile(START + "([0-9]{1,100})");
  private static final Pattern OCTAL = Pattern.compile(START + "(0[0-7]{0,100})");
  private static final Pattern HEXADECIMAL = Pattern.compile(START + "0[xX]([0-9a-fA-F]{1,100})");

  private CNumbers() {}

  private static Optional<BigInteger> parse(String text, Pattern form, int radix) {
    Matcher number = form.matcher(text);
    return number.lookingAt()
        ? Optional.of(new BigInteger(number.group(1) + number.group(2), radix))
        : Optional.empty();
  }

  /** Like atoll: decimal, 0 without digits, saturated. */
  public static long atoll(String text) {
    return parse(text, DECIMAL, 10)
        .map(number -> number.min(MAX_SIGNED).max(MIN_SIGNED).longValue())
        .orElse(0L);
  }

  /** Parses a number of bytes, or a number of MiB with the suffix M, and returns bytes. */
  public static long bytes(String text) {
    return atoll(text) * (text.matches("(?s)[0-9]+M.*") ? 1 << 20 : 1);
  }

  /** Like sscanf with %llu: decimal, empty without digits, saturated; a minus sign wraps around. */
  public static Optional<Long> unsigned(String text) {
    return parse(text, DECIMAL, 10).map(CNumbers::wrapped);
  }

  /** Like strtoull with base 0: 0x and 0 prefixes, 0 without digits. */
  public static long strtoull(String text) {
    return parse(text, HEXADECIMAL, 16)
        .or(() -> parse(text, OCTAL, 8))
        .or(() -> parse(text, DECIMAL, 10))
        .map(CNumbers::wrapped)
        .orElse(0L);
  }

  /**
   * Formats numbers as unsigned, like printf with %llu. The format has a {@code %s} for each
   * number.
   */
  public static String print(String format, long... numbers) {
    return format.formatted(LongStream.of(numbers).mapToObj(Long::toUnsignedString).toArray());
  }

  private static long wrapped(BigInteger number) {
    return number.abs().compareTo(MAX_UNSIGNED) <= 0 ? number.longValue() : -1L;
  }
}
