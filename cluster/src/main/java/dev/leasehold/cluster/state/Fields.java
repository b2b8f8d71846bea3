// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import java.time.DateTimeException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;

/**
 * The content of a record: keys in the order in which they were put, each with one value or
 * several. Values are any text. Not thread-safe.
 */
public final class Fields {
  private final Map<String, List<String>> values = new LinkedHashMap<>();

  /**
   * Adds a value, as its {@code toString} gives it.
   *
   * @param key lower-case letters, digits and underscores
   * @return these fields
   */
  public Fields put(String key, Object value) {
    values.computeIfAbsent(key, _ -> new ArrayList<>()).add(value.toString());
    return this;
  }

  /** Adds each of several values under one key; else like {@link #put}. */
  public Fields putAll(String key, Collection<?> all) {
    all.forEach(value -> put(key, value));
    return this;
  }

  /** All values of a key, in their order; none if the key is missing. */
  public List<String> all(String key) {
    return List.copyOf(values.getOrDefault(key, List.of()));
  }

  /** The first value of a key, if it has one. */
  public Optional<String> find(String key) {
    return all(key).stream().findFirst();
  }

  /**
   * The first value of a key.
   *
   * @throws DamagedRecordException if the key is missing
   */
  public String text(String key) throws DamagedRecordException {
    return find(key).orElseThrow(() -> new DamagedRecordException("it has no field " + key));
  }

  /**
   * The first value of a key, parsed.
   *
   * @param parser throws an {@link IllegalArgumentException} or a {@link DateTimeException} for a
   *     text that it does not accept
   * @throws DamagedRecordException if the key is missing, or the parser refuses its value
   */
  public <T> T get(String key, Function<String, T> parser) throws DamagedRecordException {
    try {
      return parser.apply(text(key));
    } catch (IllegalArgumentException | DateTimeException e) {
      throw new DamagedRecordException("its field " + key + " has a wrong value");
    }
  }

  /** The keys, in the order in which they were first put. */
  public List<String> keys() {
    return List.copyOf(values.keySet());
  }
}
