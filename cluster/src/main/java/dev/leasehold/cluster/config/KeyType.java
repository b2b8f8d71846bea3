// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The values that a key accepts.
 *
 * @param accepted those values in words, for messages and tables
 */
record KeyType(String accepted, Predicate<ConfValue> accepts) {

  static final KeyType BOOL = new KeyType("0 or 1", whole(0, 1).accepts());
  static final KeyType TEXT = text("a string", _ -> true);
  static final KeyType PATH = text("an absolute path", path -> path.startsWith("/"));
  static final KeyType ABSOLUTE_PATH_WORDS =
      text(
          "a string of absolute paths with spaces between them",
          paths ->
              Stream.of(paths.split("\\s+", -1))
                  .allMatch(path -> path.isEmpty() || path.startsWith("/")));

  /** No such address can be taken for an option, a further header, a program or a file. */
  static final KeyType MAIL_ADDRESS =
      text(
          "one mail address, \"root\" or \"\"",
          address -> address.matches("|root|\\w[\\w.+=-]{0,63}@\\w[\\w.-]{0,180}"));

  /** A whole number from {@code min} to {@code max}. */
  static KeyType whole(long min, long max) {
    return new KeyType(
        "a number from " + min + " to " + max,
        value ->
            value instanceof ConfValue.IntegerValue(long number, boolean negative)
                && !negative
                && number >= min
                && number <= max);
  }

  /** One of some words. */
  static KeyType choice(String... choices) {
    return text("\"" + String.join("\", \"", choices) + "\"", List.of(choices)::contains);
  }

  private static KeyType text(String accepted, Predicate<String> accepts) {
    return new KeyType(
        accepted,
        value ->
            value instanceof ConfValue.Text(String text)
                && text.indexOf('\0') < 0
                && accepts.test(text));
  }

  /** A type that accepts this word in quotes, too. */
  KeyType or(String word) {
    return new KeyType(
        accepted + ", or \"" + word + "\"", accepts.or(new ConfValue.Text(word)::equals));
  }
}
