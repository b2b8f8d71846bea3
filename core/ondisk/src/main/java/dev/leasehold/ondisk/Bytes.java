// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.Optional;
import java.util.UUID;

/** Little-endian access at any alignment (docs/spec/ondisk.md section 1). */
final class Bytes {
  private static final ValueLayout.OfShort U16 =
      ValueLayout.JAVA_SHORT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);
  private static final ValueLayout.OfInt U32 =
      ValueLayout.JAVA_INT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);
  private static final ValueLayout.OfLong U64 =
      ValueLayout.JAVA_LONG_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

  private Bytes() {}

  static int u16(MemorySegment segment, long offset) {
    return Short.toUnsignedInt(segment.get(U16, offset));
  }

  static int u32(MemorySegment segment, long offset) {
    return segment.get(U32, offset);
  }

  static long u64(MemorySegment segment, long offset) {
    return segment.get(U64, offset);
  }

  static void putU16(MemorySegment segment, long offset, int value) {
    segment.set(U16, offset, (short) value);
  }

  static void putU32(MemorySegment segment, long offset, int value) {
    segment.set(U32, offset, value);
  }

  static void putU64(MemorySegment segment, long offset, long value) {
    segment.set(U64, offset, value);
  }

  /**
   * Reads a UUID; empty if it is all zero. Unlike all other fields it is big-endian, in printing
   * order.
   */
  static Optional<UUID> uuid(MemorySegment segment, long offset) {
    long most = Long.reverseBytes(u64(segment, offset));
    long least = Long.reverseBytes(u64(segment, offset + 8));
    return most == 0 && least == 0 ? Optional.empty() : Optional.of(new UUID(most, least));
  }

  static void putUuid(MemorySegment segment, long offset, UUID uuid) {
    putU64(segment, offset, Long.reverseBytes(uuid.getMostSignificantBits()));
    putU64(segment, offset + 8, Long.reverseBytes(uuid.getLeastSignificantBits()));
  }

  static void zero(MemorySegment segment, long offset, long length) {
    segment.asSlice(offset, length).fill((byte) 0);
  }

  static String hex(int value) {
    return String.format("0x%08x", value);
  }
}
