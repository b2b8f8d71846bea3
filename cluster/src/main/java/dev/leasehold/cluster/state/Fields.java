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

  /** Makes a value of the fields of a record, or of one of its items. */
  @FunctionalInterface
  public interface Decoder<T> {
    /** Returns the value, or fails if a field is missing or wrong. */
    T decode(Fields fields) throws DamagedRecordException;
  }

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

  /** Like {@link #put}, but adds several values under one key. */
  public Fields putAll(String key, Collection<?> all) {
    all.forEach(value -> put(key, value));
    return this;
  }

  /**
   * Adds a list of items that have fields of their own. The key {@code pid} of the first item of
   * the list {@code holder} is stored as {@code holder.0.pid}.
   *
   * @param items each with at least one value
   */
  public Fields putItems(String list, List<Fields> items) {
    for (int i = 0; i < items.size(); i++) {
      String prefix = list + "." + i + ".";
      items.get(i).values.forEach((key, all) -> putAll(prefix + key, all));
    }
    return this;
  }

  /** The items that {@link #putItems} has added, in their order. */
  public List<Fields> items(String list) {
    String prefix = list + ".";
    Map<String, Fields> items = new LinkedHashMap<>();
    values.forEach((key, all) -> {
      int dot = key.indexOf('.', prefix.length());
      if (key.startsWith(prefix) && dot >= 0) {
        items
            .computeIfAbsent(key.substring(0, dot), _ -> new Fields())
            .putAll(key.substring(dot + 1), all);
      }
    });
    return List.copyOf(items.values());
  }

  /** Like {@link #items(String)}, and returns what a decoder makes of each item. */
  public <T> List<T> items(String list, Decoder<T> decoder) throws DamagedRecordException {
    List<T> decoded = new ArrayList<>();
    for (Fields item : items(list)) {
      decoded.add(decoder.decode(item));
    }
    return decoded;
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
    return parsed(key, text(key), parser);
  }

  /** Like {@link #get}, but empty if the key is missing. */
  public <T> Optional<T> find(String key, Function<String, T> parser)
      throws DamagedRecordException {
    return all(key, parser).stream().findFirst();
  }

  /** All values of a key, each parsed as by {@link #get}; none if the key is missing. */
  public <T> List<T> all(String key, Function<String, T> parser) throws DamagedRecordException {
    List<T> parsed = new ArrayList<>();
    for (String value : all(key)) {
      parsed.add(parsed(key, value, parser));
    }
    return List.copyOf(parsed);
  }

  private static <T> T parsed(String key, String value, Function<String, T> parser)
      throws DamagedRecordException {
    try {
      return parser.apply(value);
    } catch (IllegalArgumentException | DateTimeException e) {
      throw new DamagedRecordException("its field " + key + " has a wrong value");
    }
  }

  /** The keys, in the order in which they were first put. */
  public List<String> keys() {
    return List.copyOf(values.keySet());
  }
}
