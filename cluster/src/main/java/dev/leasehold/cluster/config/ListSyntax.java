// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.util.List;
import java.util.stream.Stream;

/**
 * Parses a list that is written as one text, in a configuration file or in a command. Commas and
 * spaces separate the items, except where they can be part of an item of that kind.
 */
public enum ListSyntax {
  /** Names of hosts, which contain neither. */
  HOSTS,
  /** Names of guests. In a text that has a comma, spaces belong to the names. */
  GUESTS,
  /** Absolute paths. The slash that begins the next path shows where one ends. */
  PATHS,
  /** The arguments of a program, in which commas are common. */
  ARGUMENTS;

  /** Returns the items of a text; none is empty. */
  public List<String> parse(String text) {
    String separator =
        switch (this) {
          case HOSTS -> "[\\s,]";
          case GUESTS -> text.contains(",") ? "[,\\r\\n]" : "\\s";
          case PATHS -> "[\\s,](?=/)|,(?=\\s|$)|[\\r\\n]";
          case ARGUMENTS -> "\\s";
        };
    return Stream.of(text.split(separator, -1))
        .map(String::strip)
        .filter(item -> !item.isEmpty())
        .toList();
  }

  /** Returns a text from which {@link #parse} gets these items, if each {@link #canHold fits}. */
  public String format(List<String> items) {
    String spaced = String.join(" ", items);
    if (this != GUESTS || parse(spaced).equals(items)) {
      return spaced;
    }
    return items.size() == 1 ? spaced + "," : String.join(", ", items);
  }

  /** Whether a list of this kind can have the item. */
  public boolean canHold(String item) {
    return parse(format(List.of(item))).equals(List.of(item));
  }
}
