// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Makes text from disks, processes and users safe to show: what another host wrote into a lease
 * must not move the cursor of the terminal on which it is read.
 */
public final class Printable {
  private Printable() {}

  /** Escapes every control character, including newlines, e.g. as {@code \n}. */
  public static String line(String text) {
    if (isPlainAscii(text)) {
      return text; // A table of two thousand guests has more than ten thousand cells.
    }
    StringBuilder made = new StringBuilder(text.length());
    for (int c : text.codePoints().toArray()) {
      switch (c) {
        case '\n' -> made.append("\\n");
        case '\r' -> made.append("\\r");
        case '\t' -> made.append("\\t");
        default -> made.append(isControl(c) ? String.format("\\u%04x", c) : Character.toString(c));
      }
    }
    return made.toString();
  }

  /** Like {@link #line}, but keeps newlines. */
  public static String lines(String text) {
    return Stream.of(text.split("\n", -1)).map(Printable::line).collect(Collectors.joining("\n"));
  }

  private static boolean isPlainAscii(String text) {
    for (int i = 0; i < text.length(); i++) {
      if (text.charAt(i) < ' ' || text.charAt(i) > '~') {
        return false;
      }
    }
    return true;
  }

  private static boolean isControl(int c) {
    int type = Character.getType(c);
    boolean isNoncharacter = (c & 0xfffe) == 0xfffe || (c >= 0xfdd0 && c <= 0xfdef);
    return Character.isISOControl(c)
        || isNoncharacter
        || type == Character.FORMAT
        || type == Character.SURROGATE
        || type == Character.LINE_SEPARATOR
        || type == Character.PARAGRAPH_SEPARATOR;
  }
}
