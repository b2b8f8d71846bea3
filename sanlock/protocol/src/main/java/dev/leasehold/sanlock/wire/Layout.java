// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import dev.leasehold.ondisk.Name;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * Reads or writes the fields of the structures in sequence, little-endian (docs/spec/wire.md 2).
 * Padding is written as zero.
 */
final class Layout {
  /** The initial capacity in bytes, which is enough for most messages. */
  private static final int INITIAL_CAPACITY = 1280;

  private ByteBuffer bytes;

  private Layout(ByteBuffer bytes) {
    this.bytes = bytes.order(ByteOrder.LITTLE_ENDIAN);
  }

  /** Reads from {@code offset} on. */
  static Layout reading(byte[] from, int offset) {
    return new Layout(ByteBuffer.wrap(from).position(offset));
  }

  /** A layout for writing, which grows as needed. */
  static Layout writing() {
    return new Layout(ByteBuffer.allocate(INITIAL_CAPACITY));
  }

  /** What was written. */
  byte[] array() {
    byte[] written = new byte[bytes.position()];
    bytes.get(0, written);
    return written;
  }

  int u32() {
    return bytes.getInt();
  }

  long u64() {
    return bytes.getLong();
  }

  Name name() {
    return Name.ofBytes(octets(Name.SIZE).bytes());
  }

  Octets octets(int length) {
    byte[] raw = new byte[length];
    bytes.get(raw);
    return Octets.of(raw);
  }

  /**
   * Reads a text field of {@code field} bytes, and returns the bytes before its NUL, or all if it
   * has none.
   */
  Octets text(int field) {
    byte[] raw = octets(field).bytes();
    int end = 0;
    while (end < field && raw[end] != 0) {
      end++;
    }
    return Octets.of(raw, 0, end);
  }

  private ByteBuffer room(int size) {
    if (bytes.remaining() < size) {
      ByteBuffer more = ByteBuffer.allocate(2 * bytes.capacity() + size);
      bytes = more.order(ByteOrder.LITTLE_ENDIAN).put(bytes.flip());
    }
    return bytes;
  }

  Layout u32(int value) {
    room(Integer.BYTES).putInt(value);
    return this;
  }

  Layout u64(long value) {
    room(Long.BYTES).putLong(value);
    return this;
  }

  Layout name(Name name) {
    return put(name.bytes());
  }

  /** Bytes in a field of {@code size}, filled up with NUL. */
  Layout octets(Octets octets, int size) {
    return put(octets.bytes()).hole(size - octets.length());
  }

  Layout put(byte[] part) {
    room(part.length).put(part);
    return this;
  }

  Layout hole(int size) {
    room(size).position(bytes.position() + size);
    return this;
  }
}
