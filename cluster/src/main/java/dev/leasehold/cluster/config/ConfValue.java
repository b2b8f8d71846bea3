// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.util.List;
import java.util.stream.Collectors;

/** A value of a {@code .conf} file. */
public sealed interface ConfValue {
  /** Returns the value as messages show it. */
  default String shown() {
    return switch (this) {
      case IntegerValue(long value, boolean _) -> Long.toString(value);
      case Text(String value) -> "\"" + value + "\"";
      case Items(List<ConfValue> values) ->
          values.stream().map(ConfValue::shown).collect(Collectors.joining(", ", "[", "]"));
    };
  }

  /**
   * A whole number.
   *
   * @param value as written
   * @param negative whether it was written with a minus: libvirt then never takes it for an
   *     unsigned number, not even {@code -0} (docs/spec/libvirt-sanlock.md 2.2)
   */
  record IntegerValue(long value, boolean negative) implements ConfValue {}

  /**
   * A string; there are no escapes. Bytes that are not UTF-8 are replaced by U+FFFD. A number that
   * does not fit into a {@code long} is a string, too.
   */
  record Text(String value) implements ConfValue {}

  /** A list. */
  record Items(List<ConfValue> values) implements ConfValue {
    /** Returns the items that are strings. */
    List<String> texts() {
      return values.stream().filter(Text.class::isInstance).map(it -> ((Text) it).value()).toList();
    }
  }
}
