// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * The values that a key accepts.
 *
 * @param accepted those values in words, for messages and tables
 * @param accepts tests a value in its plain form: a number, a text, or a list of texts
 * @param parser converts what a person has typed to the plain form, such as "5m" to 300
 */
record KeyType(
    String accepted, Predicate<ConfValue> accepts, Function<String, Optional<ConfValue>> parser) {

  static final KeyType BOOL =
      number("yes or no (1 or 0)", 0, 1, text -> Values.bool(text).map(isOn -> isOn ? 1L : 0L));
  static final KeyType TEXT = text("a string", _ -> true);
  static final KeyType PATH = text("an absolute path", path -> path.startsWith("/"));
  static final KeyType HOSTS = list("a list of host names", ListSyntax.HOSTS, _ -> true);
  static final KeyType GUESTS = list("a list of guest names", ListSyntax.GUESTS, _ -> true);
  static final KeyType ARGUMENTS = list("a list of options", ListSyntax.ARGUMENTS, _ -> true);
  static final KeyType PATHS =
      list("a list of absolute paths", ListSyntax.PATHS, path -> path.startsWith("/"));

  /** No such address can be taken for an option, a further header, a program or a file. */
  static final KeyType MAIL_ADDRESS =
      text(
          "one mail address, \"root\" or \"\"",
          address -> address.matches("|root|\\w[\\w.+=-]{0,63}@\\w[\\w.-]{0,180}"));

  /** A whole number from {@code min} to {@code max}. */
  static KeyType whole(long min, long max) {
    return number("a number from " + min + " to " + max, min, max, text -> Values.count(text, ""));
  }

  /** A duration from {@code min} to {@code max} seconds. */
  static KeyType seconds(long min, long max) {
    return number(
        "%d to %d seconds, or a time with s, m or h".formatted(min, max),
        min,
        max,
        text -> Values.duration(text).map(Duration::toSeconds));
  }

  /** A size of at most {@code max} MiB. */
  static KeyType mebibytes(long max) {
    return number(
        "0 to %d MiB, or a size in whole MiB with M, G or T".formatted(max),
        0,
        max,
        text -> Values.size(text, Values.MIB));
  }

  /** A percentage from {@code min} to {@code max}. */
  static KeyType percent(long min, long max) {
    return number(min + " to " + max + " percent", min, max, text -> Values.count(text, "%"));
  }

  /** One of some words. */
  static KeyType choice(String... choices) {
    return new KeyType(
        "\"" + String.join("\", \"", choices) + "\"",
        value -> isText(value, List.of(choices)::contains),
        text -> Optional.of(new ConfValue.Text(text.strip().toLowerCase(Locale.ROOT))));
  }

  private static KeyType number(
      String accepted, long min, long max, Function<String, Optional<Long>> parser) {
    return new KeyType(
        accepted,
        value ->
            value instanceof ConfValue.IntegerValue(long number, boolean negative)
                && !negative
                && number >= min
                && number <= max,
        text -> parser.apply(text).map(number -> new ConfValue.IntegerValue(number, false)));
  }

  private static KeyType text(String accepted, Predicate<String> accepts) {
    return new KeyType(accepted, value -> isText(value, accepts), _ -> Optional.empty());
  }

  private static KeyType list(String accepted, ListSyntax syntax, Predicate<String> accepts) {
    return new KeyType(
        accepted,
        value ->
            value instanceof ConfValue.Items(List<ConfValue> items)
                && items.stream().allMatch(it -> isText(it, accepts.and(item -> !item.isEmpty()))),
        text ->
            Optional.of(
                new ConfValue.Items(
                    syntax.parse(text).stream().<ConfValue>map(ConfValue.Text::new).toList())));
  }

  private static boolean isText(ConfValue value, Predicate<String> accepts) {
    return value instanceof ConfValue.Text(String text)
        && text.indexOf('\0') < 0
        && accepts.test(text);
  }

  /** A type that accepts this word in quotes, too. */
  KeyType or(String word) {
    return new KeyType(
        accepted + ", or \"" + word + "\"", accepts.or(new ConfValue.Text(word)::equals), parser);
  }

  /**
   * Returns the plain form of a value. A value that the key does not accept stays as it was typed,
   * so that the error can quote it.
   */
  ConfValue plain(ConfValue typed) {
    if (!(typed instanceof ConfValue.Text(String text))) {
      return typed;
    }
    Predicate<ConfValue> looksAsTyped = value -> value.shown().equals(text);
    return parser.apply(text).filter(accepts.or(looksAsTyped)).orElse(typed);
  }
}
