// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.json;

import java.math.BigInteger;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;

/** A JSON object. Its members keep the order in which they were put. */
public final class Json {
  /** Stands for the JSON value {@code null}. */
  static final Object NULL = new Object();

  private final Map<String, Object> members = new LinkedHashMap<>();

  /**
   * Adds a member.
   *
   * @param value a finite number, a boolean, an object, or a list of values. An empty {@link
   *     Optional} is written as null, an enum constant as its name in lower case, and anything else
   *     as its {@code toString()}
   */
  public Json put(String name, Object value) {
    members.put(name, value(value));
    return this;
  }

  /** Adds a member that is a list, with each item converted by {@code make}. */
  public <T> Json put(String name, List<T> items, Function<T, Object> make) {
    return put(name, items.stream().map(make).toList());
  }

  /** Adds an unsigned 64-bit number, such as a field of an on-disk record. */
  public Json putUnsigned(String name, long value) {
    return put(name, new BigInteger(Long.toUnsignedString(value)));
  }

  /**
   * Returns a member that may be missing or null.
   *
   * @throws IllegalArgumentException if the member has another type
   */
  public <T> Optional<T> find(String name, Class<T> type) {
    Object member = members.getOrDefault(name, NULL);
    return member.equals(NULL) ? Optional.empty() : Optional.of(cast(name, member, type));
  }

  /**
   * Returns a member that must be there.
   *
   * @throws IllegalArgumentException if the member is missing, is null, or has another type
   */
  public <T> T get(String name, Class<T> type) {
    return cast(name, members.getOrDefault(name, NULL), type);
  }

  /**
   * Returns a member that is a list of objects, with each object converted.
   *
   * @throws IllegalArgumentException if the member is missing, or is no list of objects
   */
  public <T> List<T> list(String name, Function<Json, T> convert) {
    List<?> items = get(name, List.class);
    return items.stream().map(item -> convert.apply(cast(name, item, Json.class))).toList();
  }

  /**
   * Returns a member that is a list of texts or numbers.
   *
   * @throws IllegalArgumentException if the member is missing, or is no list of that type
   */
  public <T> List<T> values(String name, Class<T> type) {
    List<?> items = get(name, List.class);
    return items.stream().map(item -> cast(name, item, type)).toList();
  }

  /** Returns the constant that {@link #put} writes as the text of this member, if there is one. */
  public <E extends Enum<E>> Optional<E> constant(String name, Class<E> type) {
    String text = get(name, String.class);
    for (E constant : type.getEnumConstants()) {
      if (constant.name().equalsIgnoreCase(text)) {
        return Optional.of(constant);
      }
    }
    return Optional.empty();
  }

  private static <T> T cast(String name, Object member, Class<T> type) {
    if (!type.isInstance(member)) {
      throw new IllegalArgumentException(
          "the member \"" + name + "\" is missing or has the wrong type");
    }
    return type.cast(member);
  }

  private static Object value(Object given) {
    return switch (given) {
      case Json _, Number _, Boolean _ -> given;
      case Optional<?> maybe -> maybe.map(Json::value).orElse(NULL);
      case List<?> items -> items.stream().map(Json::value).toList();
      case Enum<?> constant -> constant.name().toLowerCase(Locale.ROOT);
      default -> given.toString();
    };
  }

  /**
   * The members by name. A value is an object, a list, a string, a number, a boolean or {@link
   * #NULL}.
   */
  Map<String, Object> members() {
    return members;
  }
}
