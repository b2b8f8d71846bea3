// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.json;

import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;

/**
 * Renders {@link Json} for people and programs. Control characters are escaped, and so is the
 * character that begins an HTML tag.
 */
public final class JsonWriter {
  private final StringBuilder text = new StringBuilder();

  private final boolean onOneLine;

  private JsonWriter(boolean onOneLine) {
    this.onOneLine = onOneLine;
  }

  /**
   * Renders an object on several lines, indented by two spaces for each level, without a final
   * newline.
   */
  public static String render(Json value) {
    return render(value, false);
  }

  /** Renders an object on one line, without a final newline. */
  public static String line(Json value) {
    return render(value, true);
  }

  private static String render(Json value, boolean onOneLine) {
    JsonWriter writer = new JsonWriter(onOneLine);
    writer.write(value, 0);
    return writer.text.toString();
  }

  private void write(Object value, int level) {
    switch (value) {
      case Json object -> block('{', object.members().entrySet(), '}', level);
      case Map.Entry<?, ?> member -> {
        string(member.getKey().toString());
        text.append(onOneLine ? ":" : ": ");
        write(member.getValue(), level);
      }
      case List<?> items -> block('[', items, ']', level);
      case String string -> string(string);
      case Number _, Boolean _ -> text.append(value);
      default -> text.append("null");
    }
  }

  private void block(char open, Collection<?> items, char close, int level) {
    text.append(open);
    String separator = "";
    for (Object item : items) {
      text.append(separator);
      newLine(level + 1);
      write(item, level + 1);
      separator = ",";
    }
    if (!items.isEmpty()) {
      newLine(level);
    }
    text.append(close);
  }

  private void newLine(int level) {
    if (!onOneLine) {
      text.append('\n').repeat("  ", level);
    }
  }

  /** Writes a string literal. A lone surrogate is replaced by U+FFFD. */
  private void string(String value) {
    text.append('"');
    // Most strings need no escapes, and the report of a large cluster has tens of thousands.
    int plain = 0;
    while (plain < value.length() && isPlain(value.charAt(plain))) {
      plain++;
    }
    text.append(value.substring(0, plain));
    for (int i = plain; i < value.length(); i = value.offsetByCodePoints(i, 1)) {
      int c = value.codePointAt(i);
      switch (c) {
        case '"', '\\' -> text.append('\\').append((char) c);
        case '\n' -> text.append("\\n");
        case '\r' -> text.append("\\r");
        case '\t' -> text.append("\\t");
        default -> {
          if (Character.getType(c) == Character.SURROGATE) {
            text.append('\uFFFD'); // strict parsers refuse a lone surrogate
          } else if (c < ' ' || c == '<' || c == 0x7F) {
            text.append("\\u00").append(HexFormat.of().toHexDigits((byte) c));
          } else {
            text.appendCodePoint(c);
          }
        }
      }
    }
    text.append('"');
  }

  private static boolean isPlain(char c) {
    return c >= ' ' && c <= '~' && c != '"' && c != '\\' && c != '<';
  }
}
