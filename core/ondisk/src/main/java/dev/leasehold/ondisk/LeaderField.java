// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.lang.foreign.MemorySegment;

/** The fields of a leader record, in their order and with their offsets (docs/spec/ondisk.md 4). */
public enum LeaderField {
  MAGIC(0, 4),
  VERSION(4, 4),
  FLAGS(8, 4),
  SECTOR_SIZE(12, 4),
  NUM_HOSTS(16, 8),
  MAX_HOSTS(24, 8),
  OWNER_ID(32, 8),
  OWNER_GENERATION(40, 8),
  LVER(48, 8),
  SPACE_NAME(56, Name.SIZE),
  RESOURCE_NAME(104, Name.SIZE),
  TIMESTAMP(152, 8),
  UNUSED1(160, 8),
  CHECKSUM(168, 4),
  UNUSED2(172, 2),
  IO_TIMEOUT(174, 2),
  WRITE_ID(176, 8),
  WRITE_GENERATION(184, 8),
  WRITE_TIMESTAMP(192, 8);

  /** Bytes from the start of the record. */
  final int offset;

  private final int size;

  LeaderField(int offset, int size) {
    this.offset = offset;
    this.size = size;
  }

  /** The number, unsigned, in the record that starts at {@code at}. */
  long read(MemorySegment segment, long at) {
    return switch (size) {
      case Short.BYTES -> Bytes.u16(segment, at + offset);
      case Integer.BYTES -> Integer.toUnsignedLong(Bytes.u32(segment, at + offset));
      case Long.BYTES -> Bytes.u64(segment, at + offset);
      default -> throw new IllegalArgumentException(this + " is not a number");
    };
  }

  /** Writes as many of the low bits as there is room for. */
  void write(MemorySegment segment, long at, long value) {
    switch (size) {
      case Short.BYTES -> Bytes.putU16(segment, at + offset, (int) value);
      case Integer.BYTES -> Bytes.putU32(segment, at + offset, (int) value);
      case Long.BYTES -> Bytes.putU64(segment, at + offset, value);
      default -> throw new IllegalArgumentException(this + " is not a number");
    }
  }
}
