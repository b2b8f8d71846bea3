// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.json;

import java.math.BigDecimal;
import java.nio.CharBuffer;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses the text of a JSON object (RFC 8259). A command parses the daemon's report before the JVM
 * has compiled anything, so the usual strings and numbers take few method calls.
 */
public final class JsonParser {
  private static final Pattern NUMBER =
      Pattern.compile("-?(0|[1-9][0-9]*)(\\.[0-9]+)?([eE][+-]?[0-9]+)?");

  /** Deeper nesting is refused, because it could overflow the stack. */
  private static final int MAX_DEPTH = 64;

  /** Every whole number with at most this many digits fits into a long. */
  private static final int LONG_DIGITS = 18;

  /** Stands for the end of the text where a character is expected. */
  private static final int END = -1;

  private final char[] text;
  private int position;

  private JsonParser(String text) {
    this.text = text.toCharArray();
  }

  /**
   * Parses a text that consists of exactly one object.
   *
   * @throws IllegalArgumentException if the text is anything else, or is incomplete
   */
  public static Json parse(String text) {
    JsonParser parser = new JsonParser(text);
    Json object = parser.object(1);
    if (parser.peek() != END) {
      throw parser.expected("the end of the text");
    }
    return object;
  }

  private Object value(int depth) {
    if (depth > MAX_DEPTH) {
      throw expected("less nesting");
    }
    return switch (peek()) {
      case '"' -> string();
      case '{' -> object(depth + 1);
      case '[' -> list(depth + 1);
      case 't' -> word("true", true);
      case 'f' -> word("false", false);
      case 'n' -> word("null", Json.NULL);
      default -> number();
    };
  }

  private Json object(int depth) {
    expect('{');
    Json object = new Json();
    if (!take('}')) {
      do {
        String name = string();
        expect(':');
        object.members().put(name, value(depth));
      } while (take(','));
      expect('}');
    }
    return object;
  }

  private List<Object> list(int depth) {
    expect('[');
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
    expect('"');
    for (int end = position; end < text.length && text[end] != '\\'; end++) {
      if (text[end] == '"') {
        String plain = new String(text, position, end - position);
        position = end + 1;
        return plain;
      }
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

  private Number number() {
    int end = position;
    long value = 0;
    for (; end < text.length && text[end] >= '0' && text[end] <= '9'; end++) {
      value = value * 10 + (text[end] - '0');
    }
    int digits = end - position;
    boolean isPlain =
        (digits == 1 || (digits > 1 && digits <= LONG_DIGITS && text[position] != '0'))
            && end < text.length
            && (text[end] == ',' || text[end] == '}' || text[end] == ']');
    if (!isPlain) {
      return anyNumber();
    }
    position = end;
    return value;
  }

  private Number anyNumber() {
    Matcher number = NUMBER.matcher(CharBuffer.wrap(text)).region(position, text.length);
    if (!number.lookingAt()) {
      throw expected("a value");
    }
    position = number.end();
    return new BigDecimal(number.group());
  }

  private Object word(String word, Object value) {
    for (int i = 0; i < word.length(); i++) {
      if (position == text.length || text[position] != word.charAt(i)) {
        throw expected("a value");
      }
      position++;
    }
    return value;
  }

  private char next() {
    if (position == text.length) {
      throw expected("the rest of a string");
    }
    return text[position++];
  }

  /** Skips white space, and returns the next character without taking it, or {@link #END}. */
  private int peek() {
    for (; position < text.length; position++) {
      char c = text[position];
      if (c != ' ' && c != '\n' && c != '\t' && c != '\r') {
        return c;
      }
    }
    return END;
  }

  private boolean take(char token) {
    boolean isNext = peek() == token;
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

  private IllegalArgumentException expected(String what) {
    return new IllegalArgumentException(
        "invalid JSON: expected " + what + " at character " + position);
  }
}
