// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.zip.CRC32C;

/**
 * The checksum of leader records and dblocks: the reflected CRC-32C with seed 0xFFFFFFFE and no
 * final complement (docs/spec/ondisk.md section 3). Stateless and safe for use from any thread.
 */
public final class Checksum {

  /** These four bytes bring the usual CRC-32C, whose seed is 0xFFFFFFFF, to 0xFFFFFFFE. */
  private static final byte[] SEED = {0x5A, (byte) 0xED, 0x0C, (byte) 0x9E};

  private Checksum() {}

  /**
   * The checksum of {@code length} bytes from {@code offset}.
   *
   * @throws IndexOutOfBoundsException if the segment has fewer bytes
   */
  public static int of(MemorySegment segment, long offset, long length) {
    CRC32C crc = new CRC32C();
    crc.update(SEED);
    crc.update(segment.asSlice(offset, length).toArray(ValueLayout.JAVA_BYTE));
    return (int) ~crc.getValue();
  }
}
