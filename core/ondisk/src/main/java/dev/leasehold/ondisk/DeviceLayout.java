// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

/**
 * Where everything is on a lease device (docs/decisions/0080): areas of 1 MiB. The lockspace is the
 * first. Then comes a resource index with its private lease and its slots; one that has all 16,000
 * entries is followed by another. Offsets are bytes from the start of the device.
 *
 * @param lockspace the name in all records
 * @param slots for how many leases there is room; they are numbered from 0, through all indexes
 */
public record DeviceLayout(Name lockspace, Geometry geometry, int slots) {

  /** Bytes of each area. */
  public static final int AREA = 1 << 20;

  /** The most entries that sanlock reads of an index of that size. */
  public static final int PER_INDEX = 16_000;

  /** More than these are not used, however large the device is. */
  public static final int MOST_SLOTS = 4 * PER_INDEX - 1;

  /**
   * For how many host ids every lease has room. It never changes: a late write could set it back,
   * and a ballot would miss a host.
   */
  public static final int HOSTS = 250;

  /** An index and its private lease. */
  private static final int HEAD = 2;

  /**
   * For a new device.
   *
   * @param ioUnit its smallest transfer, 512 or 4096 bytes
   * @param bytes its size; if that is too small, there are no slots
   */
  public static DeviceLayout of(Name lockspace, int ioUnit, long bytes) {
    long areas = Math.max(0, bytes / AREA - 1);
    long whole = areas / (HEAD + PER_INDEX);
    long rest = Math.max(0, areas % (HEAD + PER_INDEX) - HEAD);
    int slots = (int) Math.min(MOST_SLOTS, whole * PER_INDEX + rest);
    // The last index is known by not having all entries.
    return new DeviceLayout(
        lockspace,
        ioUnit == Geometry.SECTOR_512.sectorSize() ? Geometry.SECTOR_512 : Geometry.SECTOR_4K_1M,
        slots > 0 && slots % PER_INDEX == 0 ? slots - 1 : slots);
  }

  /** Where an index is; they count from 0. */
  public static long indexOffset(int index) {
    return (1 + (long) index * (HEAD + PER_INDEX)) * AREA;
  }

  /** Where the private lease of an index is. That of the first one guards all. */
  public static long guardOffset(int index) {
    return indexOffset(index) + AREA;
  }

  /** Where the lease area of a slot is. */
  public static long slotOffset(int slot) {
    return indexOffset(slot / PER_INDEX) + (long) (HEAD + slot % PER_INDEX) * AREA;
  }

  /** How many indexes there are. */
  public int indexes() {
    return slots / PER_INDEX + 1;
  }

  /** The header of an index. */
  public RindexHeader header(int index) {
    int entries = Math.min(PER_INDEX, slots - index * PER_INDEX);
    return RindexHeader.fresh(lockspace, geometry, entries, indexOffset(index));
  }

  /** Where the entry of a slot is. */
  public long entryOffset(int slot) {
    return indexOffset(slot / PER_INDEX)
        + geometry.sectorSize()
        + (long) (slot % PER_INDEX) * RindexEntry.SIZE;
  }

  /** The slot that a name has if that is free; else it has the next free one, as a rule. */
  public int home(Name lease) {
    int hash = 0;
    for (byte letter : lease.withoutResidue().bytes()) {
      hash = 31 * hash + letter;
    }
    return Math.floorMod(hash, slots);
  }
}
