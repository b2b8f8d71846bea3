// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.WireState;
import java.util.Map;
import java.util.StringJoiner;

/** The text of a state record: {@code key=value}, separated by spaces, in the order given. */
final class StateRecord {
  private final StringJoiner text = new StringJoiner(" ");

  StateRecord add(String key, String value) {
    text.add(key + "=" + value);
    return this;
  }

  StateRecord add(String key, long value) {
    return add(key, Long.toString(value));
  }

  StateRecord add(String key, boolean value) {
    return add(key, value ? 1 : 0);
  }

  StateRecord unsigned(String key, long value) {
    return add(key, Long.toUnsignedString(value));
  }

  StateRecord hex(String key, long value) {
    return add(key, Long.toHexString(value));
  }

  /** Adds an id that stays the same for {@code thing} as long as it is shown. */
  StateRecord id(String key, Object thing) {
    return add(key, thing.hashCode() >>> 1);
  }

  StateRecord all(Map<String, String> properties) {
    properties.forEach(this::add);
    return this;
  }

  /** The record that has this text. */
  WireState state(int type, int data32, long data64, Name name) {
    return WireState.of(type, data32, data64, name, text.toString());
  }
}
