// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.lang.foreign.MemorySegment;

/**
 * The header of a resource index: 80 bytes in the first sector of the index area
 * (docs/spec/ondisk.md 7.2). No checksum. Offsets are bytes on the device.
 *
 * @param flags the align size, with other bits than a leader record has
 * @param maxResources entries to be searched, unsigned; 0 is the limit of the geometry
 * @param rxOffset where this header is
 */
public record RindexHeader(
    int magic,
    int version,
    int flags,
    int sectorSize,
    int maxResources,
    int unused,
    long rxOffset,
    Name lockspaceName) {
  /** The size of the record in bytes. */
  public static final int SIZE = 80;

  /** First four bytes of every resource index. */
  public static final int MAGIC = 0x01042018;

  /** The version that is written; only the high 16 bits are compared. */
  public static final int VERSION = 0x00010002;

  /** The flags that a header may have: align sizes of 1, 2, 4 and 8 MiB. */
  public static final int KNOWN_FLAGS = 0xF;

  /** The default number of resources in an index. */
  public static final int DEFAULT_RESOURCES = 4096;

  private static final int MAJOR_MASK = 0xFFFF0000;
  private static final int MIB = 1 << 20;
  private static final int RESOURCES_PER_MIB = 16000;
  private static final int LOCKSPACE_NAME = 32;

  /**
   * The header of a new index.
   *
   * @param maxResources 0 gives the default of 4096, more than the limit gives the limit
   *     (docs/spec/ondisk.md 7.3)
   * @throws IllegalArgumentException if the lockspace's name has 48 bytes, which sanlock does not
   *     find again (11.6), or {@code maxResources} is negative
   */
  public static RindexHeader fresh(
      Name lockspace, Geometry geometry, int maxResources, long rxOffset) {
    if (lockspace.length() == Name.SIZE) {
      throw new IllegalArgumentException(
          "the lockspace of an index has a name of at most 47 bytes");
    }
    if (maxResources < 0) {
      throw new IllegalArgumentException("max_resources " + maxResources + " is negative");
    }
    int wanted = maxResources == 0 ? DEFAULT_RESOURCES : maxResources;
    return new RindexHeader(
        MAGIC,
        VERSION,
        geometry.alignSize() / MIB,
        geometry.sectorSize(),
        Math.min(wanted, resourceLimit(geometry)),
        0,
        rxOffset,
        lockspace);
  }

  /**
   * How many entries an index of this geometry may have: 16000 for each MiB (docs/spec/ondisk.md
   * 7.3).
   */
  public static int resourceLimit(Geometry geometry) {
    return RESOURCES_PER_MIB * (geometry.alignSize() / MIB);
  }

  /** Reads the 80 bytes at {@code offset}; nothing is checked. */
  public static RindexHeader decode(MemorySegment segment, long offset) {
    return new RindexHeader(
        Bytes.u32(segment, offset),
        Bytes.u32(segment, offset + 4),
        Bytes.u32(segment, offset + 8),
        Bytes.u32(segment, offset + 12),
        Bytes.u32(segment, offset + 16),
        Bytes.u32(segment, offset + 20),
        Bytes.u64(segment, offset + 24),
        Name.of(segment, offset + LOCKSPACE_NAME));
  }

  /** Writes the 80 bytes at {@code offset}. */
  public void encode(MemorySegment segment, long offset) {
    Bytes.putU32(segment, offset, magic);
    Bytes.putU32(segment, offset + 4, version);
    Bytes.putU32(segment, offset + 8, flags);
    Bytes.putU32(segment, offset + 12, sectorSize);
    Bytes.putU32(segment, offset + 16, maxResources);
    Bytes.putU32(segment, offset + 20, unused);
    Bytes.putU64(segment, offset + 24, rxOffset);
    lockspaceName.encode(segment, offset + LOCKSPACE_NAME);
  }

  /**
   * Checks the header in the order of docs/spec/ondisk.md 7.5.
   *
   * @throws LeaseException RINDEX_MAGIC, RINDEX_VERSION (also for unknown flags), RINDEX_LOCKSPACE,
   *     RINDEX_OFFSET
   */
  public void verify(Name lockspace, long expectedOffset) throws LeaseException {
    if (magic != MAGIC) {
      throw ErrorCode.RINDEX_MAGIC.fault(
          "no resource index here: magic is %s, expected %s"
              .formatted(Bytes.hex(magic), Bytes.hex(MAGIC)));
    }
    if ((version & MAJOR_MASK) != (VERSION & MAJOR_MASK) || (flags & ~KNOWN_FLAGS) != 0) {
      throw ErrorCode.RINDEX_VERSION.fault(
          ("the resource index has version %s and flags %s, expected major version %s and an align"
                  + " size alone: another sanlock version wrote it")
              .formatted(Bytes.hex(version), Bytes.hex(flags), VERSION >>> 16));
    }
    if (!lockspaceName.sameName(lockspace)) {
      throw ErrorCode.RINDEX_LOCKSPACE.fault(
          "lockspace name on disk is %s, expected %s"
              .formatted(lockspaceName.quoted(), lockspace.quoted()));
    }
    if (rxOffset != expectedOffset) {
      throw ErrorCode.RINDEX_OFFSET.fault(
          "the resource index says that it is at %s, expected %s"
              .formatted(Long.toUnsignedString(rxOffset), Long.toUnsignedString(expectedOffset)));
    }
  }

  /**
   * The sizes of the index area, its private lease and its resources. A header without an align
   * size is refused: sanlock computes wrong offsets from it (11.8).
   *
   * @throws LeaseException EINVAL if the sizes are missing or do not exist
   */
  public Geometry geometry() throws LeaseException {
    int align = Integer.lowestOneBit(flags & KNOWN_FLAGS) * MIB;
    return Geometry.of(sectorSize, align)
        .orElseThrow(() ->
            ErrorCode.EINVAL.fault(
                ("the resource index has flags %s and a sector size of %s, and no such area"
                        + " exists")
                    .formatted(Bytes.hex(flags), Integer.toUnsignedString(sectorSize))));
  }
}
