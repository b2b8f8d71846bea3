// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import dev.leasehold.ondisk.Name;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Backslash escapes in sanlock's text formats (docs/spec/wire.md 6.4), and splitting at unescaped
 * colons.
 */
public final class Escapes {
  private static final Pattern ESCAPED = Pattern.compile("(?s)\\\\(.)");
  private static final Pattern ESCAPED_OR_SPECIAL = Pattern.compile("(?s)\\\\(.)|([ :])");
  private static final Pattern ESCAPED_OR_COLON = Pattern.compile("(?s)\\\\.|:");

  private Escapes() {}

  /** Escapes a path: puts a backslash before each space and colon that does not have one yet. */
  public static String exported(String path) {
    return ESCAPED_OR_SPECIAL.matcher(path).replaceAll("\\\\$1$2");
  }

  /** Unescapes a path by deleting every backslash. */
  public static String imported(String text) {
    return text.replace("\\", "");
  }

  /** Removes each escaping backslash, and keeps the character after it. */
  static String unescaped(String text) {
    return ESCAPED.matcher(text).replaceAll("$1");
  }

  /** The parts between colons that have no backslash before them; backslashes stay. */
  static List<String> split(String text, int max) {
    List<String> parts = new ArrayList<>();
    Matcher found = ESCAPED_OR_COLON.matcher(text);
    int begin = 0;
    while (parts.size() + 1 < max && found.find()) {
      if (found.group().equals(":")) {
        parts.add(text.substring(begin, found.start()));
        begin = found.end();
      }
    }
    parts.add(text.substring(begin));
    return parts;
  }

  /**
   * Splits into exactly {@code count} parts. Missing parts are empty, and the last has all the
   * rest.
   */
  static List<String> fields(String text, int count) {
    List<String> parts = split(text, count);
    while (parts.size() < count) {
      parts.add("");
    }
    return parts;
  }

  /** Converts a text to a name, truncated to the size of the field. */
  static Name name(String text) {
    return Name.ofBytes(truncate(text, Name.SIZE));
  }

  /** Converts an escaped path and an offset to a disk; the path is truncated to its field. */
  static WireDisk place(String path, long offset) {
    Octets field = Octets.of(truncate(imported(path), WireDisk.PATH_SIZE - 1));
    return new WireDisk(field, offset, 0, 0);
  }

  private static byte[] truncate(String text, int max) {
    byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
    return Arrays.copyOf(bytes, Math.min(bytes.length, max));
  }
}
