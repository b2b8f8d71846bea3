// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.conf;

import java.util.List;
import java.util.Optional;

/** What a key takes. */
public sealed interface KeyType {

  /** 0 or 1. */
  record Bool() implements KeyType {}

  /** A whole number from {@code least} to {@code most}, or, if there is one, a word in quotes. */
  record Whole(long least, long most, Optional<String> word) implements KeyType {
    Whole(long least, long most) {
      this(least, most, Optional.empty());
    }
  }

  /** Any string. */
  record Text() implements KeyType {}

  /** The absolute path of a directory, file or socket. */
  record AbsolutePath() implements KeyType {}

  /** One absolute path, or a list of them. */
  record AbsolutePaths() implements KeyType {}

  /** One of some words. */
  record Choice(List<String> words) implements KeyType {
    /** Copies the list. */
    public Choice {
      words = List.copyOf(words);
    }
  }

  /** Whether a value is one of those. */
  default boolean accepts(ConfValue value) {
    return switch (this) {
      case Bool _ -> isWhole(value, 0, 1);
      case Whole(long least, long most, Optional<String> word) ->
          isWhole(value, least, most)
              || word.filter(text -> value.equals(new ConfValue.Text(text))).isPresent();
      case Text _ -> value instanceof ConfValue.Text(String text) && text.indexOf('\0') < 0;
      case AbsolutePath _ ->
          value instanceof ConfValue.Text(String path)
              && path.startsWith("/")
              && path.indexOf('\0') < 0;
      case AbsolutePaths _ ->
          value instanceof ConfValue.Items(List<ConfValue> paths)
              ? !paths.isEmpty() && paths.stream().allMatch(new AbsolutePath()::accepts)
              : new AbsolutePath().accepts(value);
      case Choice(List<String> words) ->
          value instanceof ConfValue.Text(String word) && words.contains(word);
    };
  }

  private static boolean isWhole(ConfValue value, long least, long most) {
    return value instanceof ConfValue.Whole(long number, boolean negative)
        && !negative
        && number >= least
        && number <= most;
  }

  /** What is accepted, for messages and tables. */
  default String accepted() {
    return switch (this) {
      case Bool _ -> "0 or 1";
      case Whole(long least, long most, Optional<String> word) ->
          "a number from "
              + least
              + " to "
              + most
              + word.map(or -> ", or \"" + or + "\"").orElse("");
      case Text _ -> "a string";
      case AbsolutePath _ -> "an absolute path";
      case AbsolutePaths _ -> "an absolute path, or a list of them";
      case Choice choice -> "\"" + String.join("\", \"", choice.words()) + "\"";
    };
  }
}
