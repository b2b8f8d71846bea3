// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.dump;

import dev.leasehold.console.Printable;
import java.util.Map;
import java.util.stream.Collectors;
import tools.jackson.databind.JsonNode;

/**
 * Renders JSON as indented {@code name: value} lines for people; items of a list start with a dash.
 * Members that are null are left out.
 */
final class TextWriter {
  private TextWriter() {}

  /** Renders the members of an object. Each line ends with a newline. */
  static String render(JsonNode object) {
    return members(object, "", "");
  }

  private static String members(JsonNode object, String first, String rest) {
    StringBuilder text = new StringBuilder();
    for (Map.Entry<String, JsonNode> member : object.properties()) {
      if (!member.getValue().isNull()) {
        text.append(text.isEmpty() ? first : rest).append(member.getKey()).append(':');
        text.append(value(member.getValue(), rest));
      }
    }
    return text.toString();
  }

  private static String value(JsonNode value, String indent) {
    if (value.isObject()) {
      return "\n" + members(value, indent + "  ", indent + "  ");
    }
    if (!value.isArray()) {
      return " " + scalar(value) + "\n";
    }
    if (value.isEmpty()) {
      return " none\n";
    }
    return value.path(0).isObject()
        ? value
            .valueStream()
            .map(item -> members(item, indent + "- ", indent + "  "))
            .collect(Collectors.joining("", "\n", ""))
        : value.valueStream().map(TextWriter::scalar).collect(Collectors.joining(" ", " ", "\n"));
  }

  private static String scalar(JsonNode value) {
    return value.isBoolean() ? value.asBoolean() ? "yes" : "no" : Printable.line(value.asString());
  }
}
