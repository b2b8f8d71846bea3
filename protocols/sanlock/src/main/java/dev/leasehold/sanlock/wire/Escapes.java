// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import dev.leasehold.ondisk.Name;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Backslashes in texts (docs/spec/wire.md 6.4), and what stands between colons that have none. */
public final class Escapes {
  private static final Pattern ESCAPED = Pattern.compile("(?s)\\\\(.)");
  private static final Pattern ESCAPED_OR_SPECIAL = Pattern.compile("(?s)\\\\(.)|([ :])");
  private static final Pattern ESCAPED_OR_COLON = Pattern.compile("(?s)\\\\.|:");

  private Escapes() {}

  /**
   * A path as texts have it: a backslash before each space and colon that is not behind one
   * already.
   */
  public static String exported(String path) {
    return ESCAPED_OR_SPECIAL.matcher(path).replaceAll("\\\\$1$2");
  }

  /** A path from a text: every backslash is deleted. */
  public static String imported(String text) {
    return text.replace("\\", "");
  }

  /** What stands behind each backslash, without it. */
  static String unescaped(String text) {
    return ESCAPED.matcher(text).replaceAll("$1");
  }

  /** The parts between colons that have no backslash before them; backslashes stay. */
  static List<String> split(String text, int most) {
    List<String> parts = new ArrayList<>();
    Matcher found = ESCAPED_OR_COLON.matcher(text);
    int begin = 0;
    while (parts.size() + 1 < most && found.find()) {
      if (found.group().equals(":")) {
        parts.add(text.substring(begin, found.start()));
        begin = found.end();
      }
    }
    parts.add(text.substring(begin));
    return parts;
  }

  /** So many parts, where what is missing is empty, and the last one has all the rest. */
  static List<String> fields(String text, int count) {
    List<String> parts = split(text, count);
    while (parts.size() < count) {
      parts.add("");
    }
    return parts;
  }

  /** A name from a text, as far as there is room for it. */
  static Name name(String text) {
    return Name.ofBytes(cut(text, Name.SIZE));
  }

  /** The same for a place on a disk. */
  static WireDisk place(String path, long offset) {
    Octets field = Octets.of(cut(imported(path), WireDisk.PATH_SIZE - 1));
    return new WireDisk(field, offset, 0, 0);
  }

  private static byte[] cut(String text, int most) {
    byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
    return Arrays.copyOf(bytes, Math.min(bytes.length, most));
  }

  /** Bytes of a text in UTF-8. */
  public static int size(String text) {
    return text.getBytes(StandardCharsets.UTF_8).length;
  }
}
