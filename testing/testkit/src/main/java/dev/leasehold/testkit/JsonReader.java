// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import tools.jackson.core.JacksonException;
import tools.jackson.core.StreamReadFeature;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.json.JsonMapper;

/** Reads JSON strictly: as maps, lists, strings, longs, doubles, booleans and null. */
public final class JsonReader {
  private static final JsonMapper MAPPER =
      JsonMapper.builder()
          .enable(StreamReadFeature.STRICT_DUPLICATE_DETECTION)
          .enable(DeserializationFeature.USE_LONG_FOR_INTS)
          .build();

  private JsonReader() {}

  /** Parses a text that has exactly one JSON value, or throws an IllegalArgumentException. */
  public static Object read(String text) {
    try {
      return MAPPER.readValue(text, Object.class);
    } catch (JacksonException e) {
      throw new IllegalArgumentException("no JSON: " + text, e);
    }
  }
}
