// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.json;

import dev.leasehold.console.Printable;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Renders {@link Json} as indented {@code name: value} lines for people; items of a list start with
 * a dash. Members that are null are left out.
 */
public final class TextWriter {
  private TextWriter() {}

  /** Renders the members of an object. Each line ends with a newline. */
  public static String render(Json object) {
    return members(object, "", "");
  }

  private static String members(Json object, String first, String rest) {
    StringBuilder text = new StringBuilder();
    for (Map.Entry<String, Object> member : object.members().entrySet()) {
      if (!member.getValue().equals(Json.NULL)) {
        text.append(text.isEmpty() ? first : rest).append(member.getKey()).append(':');
        text.append(value(member.getValue(), rest));
      }
    }
    return text.toString();
  }

  private static String value(Object value, String indent) {
    return switch (value) {
      case Json object -> "\n" + members(object, indent + "  ", indent + "  ");
      case List<?> items when items.isEmpty() -> " none\n";
      case List<?> items when items.getFirst() instanceof Json ->
          items.stream()
              .map(item -> members((Json) item, indent + "- ", indent + "  "))
              .collect(Collectors.joining("", "\n", ""));
      case List<?> items ->
          items.stream().map(TextWriter::scalar).collect(Collectors.joining(" ", " ", "\n"));
      default -> " " + scalar(value) + "\n";
    };
  }

  private static String scalar(Object value) {
    return value instanceof Boolean truth ? truth ? "yes" : "no" : Printable.line(value.toString());
  }
}
