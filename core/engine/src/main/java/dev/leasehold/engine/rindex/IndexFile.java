// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.rindex;

import dev.leasehold.engine.AreaCheck;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.ondisk.AreaImage;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ResourceIndex;
import dev.leasehold.ondisk.RindexEntry;
import dev.leasehold.ondisk.RindexHeader;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Duration;

/**
 * An open resource index, with the reads and writes of each operation on it (docs/spec/ondisk.md
 * 7.4). Offsets count from the start of the device.
 *
 * @param formatTimeout the deadline for the write of a whole area
 */
record IndexFile(
    BlockStore store,
    IndexLocation location,
    Duration timeout,
    Duration formatTimeout,
    ValidityCheck validity) {

  /** The largest sector: enough for a header, whatever the sector size. */
  private static final int PROBE = 4096;

  void format(Geometry geometry, int maxResources, AreaCheck check) throws LeaseException {
    Name lockspace = location.lockspace();
    if (lockspace.length() == Name.SIZE) {
      throw ErrorCode.EINVAL.fault("the lockspace of an index has a name of at most 47 bytes");
    }
    // A count above the limit is reduced to the limit, and so is a count that is negative as a
    // signed int.
    int wanted = maxResources < 0 ? Integer.MAX_VALUE : maxResources;
    // Check two areas: the index's private lease follows the index.
    check.check(store, location.offset(), 2L * geometry.alignSize());
    RindexHeader header = RindexHeader.fresh(lockspace, geometry, wanted, location.offset());
    writeArea(location.offset(), AreaImages.resourceIndex(header));
    AreaImage lease = AreaImages.resource(lockspace, ResourceIndex.LEASE_NAME, geometry, 0);
    writeArea(location.offset() + geometry.alignSize(), lease);
  }

  long create(Name resource, long numHosts, AreaCheck check) throws LeaseException {
    ResourceIndex index = load();
    int entry = free(index);
    long offset = index.resourceOffset(entry);
    // An area that the index lists as free may still hold a lease.
    check.check(store, offset, index.geometry().alignSize());
    // Write the lease before the index points to it.
    writeArea(
        offset, AreaImages.resource(location.lockspace(), resource, index.geometry(), numHosts));
    writeEntry(index, entry, RindexEntry.of(offset, resource));
    return offset;
  }

  void delete(Name resource, AreaCheck check, Clock clock) throws LeaseException {
    ResourceIndex index = load();
    int entry = named(index, resource);
    long offset = index.resourceOffset(entry);
    check.check(store, offset, index.geometry().alignSize());
    writeEntry(index, entry, RindexEntry.FREE);
    long now = clock.monotonicSeconds();
    writeArea(
        offset,
        AreaImages.clearedResource(location.lockspace(), resource, index.geometry(), 0, now));
  }

  IndexEntry lookUp(Name resource, long offset) throws LeaseException {
    ResourceIndex index = load();
    if (offset != 0) {
      return new IndexEntry(index.entry(index.entryAt(offset)).name(), offset);
    }
    if (resource.isEmpty()) {
      return new IndexEntry(Name.EMPTY, index.resourceOffset(free(index)));
    }
    int entry = named(index, resource);
    return new IndexEntry(index.entry(entry).name(), index.resourceOffset(entry));
  }

  void put(Name resource, long offset) throws LeaseException {
    ResourceIndex index = load();
    RindexEntry value = resource.isEmpty() ? RindexEntry.FREE : RindexEntry.of(offset, resource);
    writeEntry(index, index.entryAt(offset), value);
  }

  void rebuild() throws LeaseException {
    ResourceIndex index = load();
    index.clear();
    try {
      for (int entry = 0; entry < index.capacity(); entry++) {
        long offset = index.resourceOffset(entry);
        LeaderRecord leader = LeaderRecord.decode(read(offset, index.geometry().sectorSize()), 0);
        if (leader.magic() == LeaderRecord.PAXOS_MAGIC) {
          index.put(entry, RindexEntry.of(offset, leader.resourceName()));
        }
      }
    } catch (LeaseException e) {
      if (e.code() != ErrorCode.EMSGSIZE) { // EMSGSIZE only means that the device ends there.
        throw e;
      }
    }
    write(location.offset(), index.area());
  }

  private static int free(ResourceIndex index) throws LeaseException {
    String full = "all " + index.capacity() + " entries of the index are taken";
    return index.lowestFree().orElseThrow(() -> ErrorCode.ENOENT.fault(full));
  }

  private static int named(ResourceIndex index, Name resource) throws LeaseException {
    String unknown = "the index has no resource " + resource;
    return index.find(resource).orElseThrow(() -> ErrorCode.ENOENT.fault(unknown));
  }

  /** Reads and checks the header. */
  RindexHeader readHeader() throws LeaseException {
    RindexHeader header = RindexHeader.decode(read(location.offset(), PROBE), 0);
    header.verify(location.lockspace(), location.offset());
    return header;
  }

  /** Reads the header and then the whole index area. */
  private ResourceIndex load() throws LeaseException {
    MemorySegment area = read(location.offset(), readHeader().geometry().alignSize());
    return new ResourceIndex(area, location.lockspace(), location.offset());
  }

  private MemorySegment read(long offset, int length) throws LeaseException {
    try (Block block = device().read(offset, length, timeout)) {
      return MemorySegment.ofArray(block.bytes().toArray(ValueLayout.JAVA_BYTE));
    }
  }

  /** Changes an entry, and writes the one sector that holds it. */
  private void writeEntry(ResourceIndex index, int entry, RindexEntry value) throws LeaseException {
    index.put(entry, value);
    long at = index.entrySectorOffset(entry);
    write(location.offset() + at, index.area().asSlice(at, index.geometry().sectorSize()));
  }

  private void write(long offset, MemorySegment content) throws LeaseException {
    int length = (int) content.byteSize();
    device().write(offset, length, bytes -> bytes.copyFrom(content), timeout, timeout, validity);
  }

  private void writeArea(long offset, AreaImage area) throws LeaseException {
    int length = area.geometry().alignSize();
    device().write(offset, length, to -> area.writeTo(to, 0), timeout, formatTimeout, validity);
  }

  /**
   * The whole device as one area, whose geometry is not used. A write waits until every earlier
   * write has settled, and needs a valid host lease (docs/spec/algorithms.md 8, item 27).
   */
  private LeaseArea device() {
    return new LeaseArea(store, 0, Geometry.SECTOR_512);
  }
}
