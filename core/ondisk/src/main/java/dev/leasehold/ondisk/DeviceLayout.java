// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

/**
 * The layout of a lease device (docs/decisions/0080-leases-on-a-device.md): areas of 1 MiB. The
 * first area is the lockspace. Then comes a resource index with its private lease and its slots; an
 * index that has all 16,000 entries is followed by another. Offsets are bytes from the start of the
 * device.
 *
 * @param lockspace the name in all records
 * @param slots for how many leases there is room; they are numbered from 0, through all indexes
 */
public record DeviceLayout(Name lockspace, Geometry geometry, int slots) {

  /** The size of each area in bytes. */
  public static final int AREA = 1 << 20;

  /** The most entries that sanlock reads of an index of that size. */
  public static final int PER_INDEX = 16_000;

  /** The most slots that are used, however large the device is. */
  public static final int MAX_SLOTS = 4 * PER_INDEX - 1;

  /**
   * The number of host ids that every lease has room for. It never changes, because a late write
   * could set it back, and a ballot would then miss a host.
   */
  public static final int HOSTS = 250;

  /** The areas before the slots of an index: the index itself and its private lease. */
  private static final int HEAD = 2;

  /**
   * Computes the layout of a new device.
   *
   * @param ioUnit the device's smallest transfer, 512 or 4096 bytes
   * @param bytes the device's size; if it is too small, there are no slots
   */
  public static DeviceLayout of(Name lockspace, int ioUnit, long bytes) {
    long areas = Math.max(0, bytes / AREA - 1);
    long whole = areas / (HEAD + PER_INDEX);
    long rest = Math.max(0, areas % (HEAD + PER_INDEX) - HEAD);
    int slots = (int) Math.min(MAX_SLOTS, whole * PER_INDEX + rest);
    // The last index is recognised by not being full.
    return new DeviceLayout(
        lockspace,
        ioUnit == Geometry.SECTOR_512.sectorSize() ? Geometry.SECTOR_512 : Geometry.SECTOR_4K_1M,
        slots > 0 && slots % PER_INDEX == 0 ? slots - 1 : slots);
  }

  /** The offset of an index; indexes are numbered from 0. */
  public static long indexOffset(int index) {
    return (1 + (long) index * (HEAD + PER_INDEX)) * AREA;
  }

  /** The offset of an index's private lease. The lease of the first index guards all indexes. */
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

  /**
   * The preferred slot of a name. If that slot is taken, the name normally gets the next free one.
   */
  public int firstSlot(Name lease) {
    int hash = 0;
    for (byte letter : lease.withoutResidue().bytes()) {
      hash = 31 * hash + letter;
    }
    return Math.floorMod(hash, slots);
  }
}
