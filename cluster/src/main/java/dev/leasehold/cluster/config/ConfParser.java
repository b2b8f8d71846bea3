// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses a {@code .conf} file. In a file of libvirt it accepts and refuses what libvirt 9.0 does,
 * with libvirt's messages (docs/spec/libvirt-sanlock.md 2.2; {@code RealParserTest} compares it
 * with the real parser). In Leasehold's own files it accepts more: see {@link ConfFile.Syntax}.
 */
final class ConfParser {
  /** Deeper lists are refused: no key takes one, and each level costs stack. */
  private static final int MAX_DEPTH = 64;

  private static final String TRIPLE = "\"\"\"";

  private static final Pattern BLANKS = Pattern.compile("[ \t]*");
  private static final Pattern LINES = Pattern.compile("[ \t\r\n]*");
  private static final Pattern COMMENT = Pattern.compile("[ \t]*(?:#[^\r\n]*)?");
  private static final Pattern SEPARATOR = Pattern.compile("[\r\n;][ \t\r\n]*");
  private static final Pattern NAME = Pattern.compile("[A-Za-z][A-Za-z0-9_]*");
  private static final Pattern ASSIGNMENT = Pattern.compile("[ \t]*=[ \t]*");
  private static final Pattern NUMBER = Pattern.compile("[-+]?[0-9]*");
  private static final Pattern UNIT =
      Pattern.compile("[A-Za-z.%]| [A-Za-z]+[ \t]*(?=[\r\n;#]|\\z)");
  private static final Pattern STRING = Pattern.compile("\"[^\"\r\n]*\"|'[^'\r\n]*'");
  private static final Pattern OPENING = Pattern.compile("\\[[ \t\r\n]*");
  private static final Pattern COMMA = Pattern.compile(",[ \t\r\n]*");

  private static final String UTF_8_BOM = "\u00ef\u00bb\u00bf";
  private static final List<String> UTF_16_BOMS = List.of("\u00ff\u00fe", "\u00fe\u00ff");

  /**
   * A value without quotes: a number with units, or one word. A comment must be set off by a space,
   * so that a # in the middle of a path cannot cut it short.
   */
  private static final Pattern BARE =
      Pattern.compile(
          "(?:[0-9][\\w.% ]{0,40}?|[\\w/][\\w./@:*+-]*+)(?=[ \t]*+(?:[\r\n;]|\\z)|[ \t]++#)");

  /**
   * A setting and its place in the file.
   *
   * @param start the offset of the key's first byte
   * @param end the offset after the value, and after the blanks and the comment that follow it
   */
  record Assignment(ConfFile.Setting setting, int start, int end) {}

  private final String file;
  private final boolean isOurs;

  /** The content of the file, with one character for each byte. */
  private final String content;

  private final Matcher matcher;
  private int at;
  private int line = 1;

  ConfParser(String file, byte[] content, ConfFile.Syntax syntax) {
    this.file = file;
    this.isOurs = syntax == ConfFile.Syntax.LEASEHOLD;
    this.content = new String(content, StandardCharsets.ISO_8859_1);
    this.matcher = BLANKS.matcher(this.content);
  }

  List<Assignment> parse() throws ConfException {
    skipPreamble();
    List<Assignment> assignments = new ArrayList<>();
    while (at < content.length()) {
      if (!isNext("#")) {
        assignments.add(assignment());
      }
      take(COMMENT);
      if (at < content.length()) {
        required(SEPARATOR, "expecting a separator", "one assignment on a line, or ; between them");
      }
    }
    return assignments;
  }

  /** Skips the byte order mark and the blank lines that a file may begin with. */
  private void skipPreamble() throws ConfException {
    if (UTF_16_BOMS.stream().anyMatch(this::isNext)) {
      throw new ConfException(file + ":1", "the file is in UTF-16; save it as UTF-8");
    }
    if (isNext(UTF_8_BOM)) {
      if (!isOurs) {
        throw fault("expecting a name", "UTF-8 without the byte order mark (BOM) of this file");
      }
      moveTo(UTF_8_BOM.length());
    }
    if (!take(LINES).isEmpty() && at == content.length() && !isOurs) {
      throw fault("expecting a name", "an empty file, but not one that has only blank lines");
    }
  }

  private Assignment assignment() throws ConfException {
    int start = at;
    int firstLine = line;
    String key = required(NAME, "expecting a name", "a key, which begins with a letter");
    required(ASSIGNMENT, "expecting an assignment", "KEY = VALUE on one line");
    // A command needs quotes: fence_command = true would report every host as powered off.
    boolean isCommand = Key.of(key).filter(Key::isPrivate).isPresent();
    String bare = isOurs && !isCommand ? take(BARE) : "";
    ConfValue value = bare.isEmpty() ? value(0) : unquoted(bare);
    take(COMMENT);
    return new Assignment(new ConfFile.Setting(key, value, firstLine), start, at);
  }

  private ConfValue value(int depth) throws ConfException {
    if (isNext("\"") || isNext("'")) {
      return new ConfValue.Text(text());
    }
    if (isNext("[")) {
      return list(depth);
    }
    String number = take(NUMBER);
    if (number.isEmpty()) {
      throw fault(
          "expecting a value",
          !isOurs && Values.bool(take(NAME)).isPresent()
              ? "1 or 0, because libvirt does not read words such as yes and no"
              : "a number, a string in quotes, or a list in [ ]");
    }
    if (number.equals("-") || number.equals("+")) {
      throw fault("unterminated number", "digits after the sign");
    }
    if (depth == 0 && !take(UNIT).isEmpty()) {
      throw fault(
          "expecting a separator",
          isOurs ? "a string in quotes" : "a whole number, because libvirt reads no units");
    }
    return unquoted(number);
  }

  private static ConfValue unquoted(String text) {
    try {
      return new ConfValue.IntegerValue(Long.parseLong(text), text.startsWith("-"));
    } catch (NumberFormatException e) {
      return new ConfValue.Text(text);
    }
  }

  private String text() throws ConfException {
    String text;
    // libvirt treats """ as an opening only if at least four more bytes follow.
    if (isNext(TRIPLE) && content.length() - at > 2 * TRIPLE.length()) {
      int start = at + TRIPLE.length();
      int end = content.indexOf(TRIPLE, start);
      if (end < 0) {
        moveTo(content.length() - 2);
        throw fault("unterminated string", "the closing " + TRIPLE);
      }
      text = content.substring(start, end);
      moveTo(end + TRIPLE.length());
    } else {
      String quoted = required(STRING, "unterminated string", "the closing quote on the same line");
      text = quoted.substring(1, quoted.length() - 1);
    }
    return new String(text.getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);
  }

  private ConfValue list(int depth) throws ConfException {
    if (depth == MAX_DEPTH) {
      throw fault("lists are nested too deeply", "at most " + MAX_DEPTH + " deep");
    }
    take(OPENING);
    List<ConfValue> values = new ArrayList<>();
    boolean more = at < content.length();
    while (more && !isNext("]")) {
      values.add(value(depth + 1));
      take(LINES);
      more = at < content.length() && !isNext("]");
      if (more) {
        // A comma may also precede the closing bracket.
        required(COMMA, "expecting a separator in list", "a comma; no comment may stand in a list");
      }
    }
    if (!isNext("]")) {
      throw fault("list is not closed with ]", "] or a comma");
    }
    moveTo(at + 1);
    return new ConfValue.Items(List.copyOf(values));
  }

  private boolean isNext(String text) {
    return content.startsWith(text, at);
  }

  private String required(Pattern pattern, String libvirtMessage, String accepted)
      throws ConfException {
    String found = take(pattern);
    if (found.isEmpty()) {
      throw fault(libvirtMessage, accepted);
    }
    return found;
  }

  /** Consumes and returns the text that matches here; empty if none does. */
  private String take(Pattern pattern) {
    int start = at;
    if (matcher.usePattern(pattern).region(at, content.length()).lookingAt()) {
      moveTo(matcher.end());
    }
    return content.substring(start, at);
  }

  /**
   * Advances and counts lines. A carriage return ends a line too, but only line feeds are counted.
   */
  private void moveTo(int next) {
    line += (int) content.substring(at, next).chars().filter(c -> c == '\n').count();
    at = next;
  }

  private ConfException fault(String libvirtMessage, String accepted) {
    return new ConfException(file + ":" + line, libvirtMessage + "; accepted is " + accepted);
  }
}
