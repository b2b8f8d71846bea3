// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.json;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses the text of a JSON object (RFC 8259). */
public final class JsonParser {
  private static final Pattern NUMBER =
      Pattern.compile("-?(0|[1-9][0-9]*)(\\.[0-9]+)?([eE][+-]?[0-9]+)?");

  /** Deeper nesting is refused, because it could overflow the stack. */
  private static final int MAX_DEPTH = 64;

  private final String text;
  private int position;

  private JsonParser(String text) {
    this.text = text;
  }

  /**
   * Parses a text that consists of exactly one object.
   *
   * @throws IllegalArgumentException if the text is anything else, or is incomplete
   */
  public static Json parse(String text) {
    JsonParser parser = new JsonParser(text);
    parser.expect('{');
    Json object = parser.object(1);
    parser.skipSpace();
    if (parser.position < text.length()) {
      throw parser.expected("the end of the text");
    }
    return object;
  }

  private Object value(int depth) {
    if (depth > MAX_DEPTH) {
      throw expected("less nesting");
    }
    if (take('"')) {
      return string();
    }
    if (take('{')) {
      return object(depth + 1);
    }
    if (take('[')) {
      return list(depth + 1);
    }
    if (take("true")) {
      return true;
    }
    if (take("false")) {
      return false;
    }
    return take("null") ? Json.NULL : number();
  }

  private Json object(int depth) {
    Json object = new Json();
    if (!take('}')) {
      do {
        expect('"');
        String name = string();
        expect(':');
        object.members().put(name, value(depth));
      } while (take(','));
      expect('}');
    }
    return object;
  }

  private List<Object> list(int depth) {
    List<Object> items = new ArrayList<>();
    if (!take(']')) {
      do {
        items.add(value(depth));
      } while (take(','));
      expect(']');
    }
    return items;
  }

  private String string() {
    int end = text.indexOf('"', position);
    if (end >= 0 && text.indexOf('\\', position, end) < 0) {
      String plain = text.substring(position, end);
      position = end + 1;
      return plain;
    }
    StringBuilder string = new StringBuilder();
    for (char c = next(); c != '"'; c = next()) {
      string.append(c == '\\' ? escaped() : c);
    }
    return string.toString();
  }

  private char escaped() {
    char c = next();
    return switch (c) {
      case '"', '\\', '/' -> c;
      case 'b' -> '\b';
      case 'f' -> '\f';
      case 'n' -> '\n';
      case 'r' -> '\r';
      case 't' -> '\t';
      case 'u' ->
          (char) HexFormat.fromHexDigits(new String(new char[] {next(), next(), next(), next()}));
      default -> throw expected("an escape sequence");
    };
  }

  private BigDecimal number() {
    Matcher number = NUMBER.matcher(text).region(position, text.length());
    if (!number.lookingAt()) {
      throw expected("a value");
    }
    position = number.end();
    return new BigDecimal(number.group());
  }

  private char next() {
    if (position == text.length()) {
      throw expected("the rest of a string");
    }
    return text.charAt(position++);
  }

  private boolean take(String token) {
    skipSpace();
    boolean isNext = text.startsWith(token, position);
    if (isNext) {
      position += token.length();
    }
    return isNext;
  }

  private boolean take(char token) {
    skipSpace();
    boolean isNext = position < text.length() && text.charAt(position) == token;
    if (isNext) {
      position++;
    }
    return isNext;
  }

  private void expect(char token) {
    if (!take(token)) {
      throw expected(String.valueOf(token));
    }
  }

  private void skipSpace() {
    while (position < text.length() && isSpace(text.charAt(position))) {
      position++;
    }
  }

  private static boolean isSpace(char c) {
    return c == ' ' || c == '\n' || c == '\t' || c == '\r';
  }

  private IllegalArgumentException expected(String what) {
    return new IllegalArgumentException(
        "invalid JSON: expected " + what + " at character " + position);
  }
}
