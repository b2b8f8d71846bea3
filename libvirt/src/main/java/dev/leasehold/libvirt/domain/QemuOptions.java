// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.ObjectReadContext;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.core.json.JsonReadFeature;

/**
 * The value of one of QEMU's options, such as {@code file=/a,,b.raw,readonly=on}, or the same in
 * JSON. Nested values have dotted keys, as in {@code file.filename}. Immutable.
 */
record QemuOptions(Map<String, String> values) {
  private static final Set<String> ON = Set.of("on", "yes", "true", "y");

  /** The most values of one option, which limits the memory of their dotted keys. */
  private static final int MAX_JSON_VALUES = 200;

  /**
   * Parses either form.
   *
   * @param implied the key of a first value that has none; empty if the option has no such key
   * @return empty if the text begins like JSON, and is none
   */
  static Optional<QemuOptions> parse(String text, String implied) {
    return text.startsWith("{") ? JsonForm.parse(text) : Optional.of(ofPairs(text, implied));
  }

  private static QemuOptions ofPairs(String text, String implied) {
    Map<String, String> values = new LinkedHashMap<>();
    // A doubled comma is a comma in a value. No XML has the character that stands in for it here.
    for (String escaped : text.replace(",,", "\0").split(",", -1)) {
      String pair = escaped.replace('\0', ',');
      int equals = pair.indexOf('=');
      if (equals >= 0) {
        values.put(pair.substring(0, equals), pair.substring(equals + 1));
      } else if (values.isEmpty() && !implied.isEmpty()) {
        values.put(implied, pair);
      } else if (pair.startsWith("no")) {
        values.put(pair.substring(2), "off");
      } else {
        values.put(pair, "on");
      }
    }
    return new QemuOptions(values);
  }

  /** The value of a key; the empty string if there is none. */
  String get(String key) {
    return values.getOrDefault(key, "");
  }

  /** Whether a boolean is switched on. */
  boolean isOn(String key) {
    return ON.contains(get(key));
  }

  /** The values that are nested in a key, without that key as their prefix. */
  QemuOptions below(String parent) {
    Map<String, String> nested = new LinkedHashMap<>();
    values.forEach((key, value) -> {
      if (key.startsWith(parent + ".")) {
        nested.put(key.substring(parent.length() + 1), value);
      }
    });
    return new QemuOptions(nested);
  }

  /** These options with another value of one key. */
  QemuOptions with(String key, String value) {
    return with(new QemuOptions(Map.of(key, value)));
  }

  /** These options, overridden by others. */
  QemuOptions with(QemuOptions others) {
    Map<String, String> merged = new LinkedHashMap<>(values);
    merged.putAll(others.values);
    return new QemuOptions(merged);
  }

  /** A class of its own, so that only a guest with JSON in its arguments loads Jackson. */
  private static final class JsonForm {
    private static final JsonFactory FACTORY =
        JsonFactory.builder().enable(JsonReadFeature.ALLOW_SINGLE_QUOTES).build();

    static Optional<QemuOptions> parse(String text) {
      Map<String, String> values = new LinkedHashMap<>();
      try (JsonParser parser = FACTORY.createParser(ObjectReadContext.empty(), text)) {
        for (JsonToken token = parser.nextToken(); token != null; token = parser.nextToken()) {
          if (values.size() > MAX_JSON_VALUES) {
            return Optional.empty();
          }
          if (token.isScalarValue()) {
            String pointer = parser.streamReadContext().pathAsPointer().toString();
            String value = token == JsonToken.VALUE_NULL ? "" : parser.getString();
            values.put(pointer.replaceFirst("^/", "").replace('/', '.'), value);
          }
        }
        return Optional.of(new QemuOptions(values));
      } catch (JacksonException e) {
        return Optional.empty();
      }
    }
  }
}
