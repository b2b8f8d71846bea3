// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.RequestRecord;
import dev.leasehold.ondisk.RindexEntry;
import dev.leasehold.ondisk.RindexHeader;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Consumer;

/**
 * An open device with a lockspace, and leases that are found by name. Three rules keep a disk from
 * getting two owners (docs/decisions/0080-leases-on-a-device.md):
 *
 * <ol>
 *   <li><b>A slot is one lease for ever.</b> Its ballots are never wiped, and its version keeps
 *       counting when it gets another name. So a late write of a slow host is no different from a
 *       late write to any other lease, and Disk Paxos tolerates it.
 *   <li><b>A name has one slot.</b> Entries are written only by the holder of the guard (the
 *       private lease of the first index), which keeps the guard until its writes have landed.
 *   <li><b>A slot that is held keeps its name.</b> An entry is freed only by a host that also holds
 *       the slot's lease. A host that has acquired a slot checks its entry afterwards ({@link
 *       #isAt}).
 * </ol>
 *
 * @param store the whole device; not closed by this object
 * @param timeout the deadline of each transfer
 */
public record LeaseDevice(BlockStore store, DeviceLayout layout, Duration timeout) {

  /** A transfer size in bytes that is a multiple of every supported sector size. */
  private static final int PAGE = 4096;

  /** The search for a lease without an index entry stops after this many cleared slots. */
  private static final int MAX_SKIPPED_SLOTS = 32;

  /**
   * Reads how a device is laid out.
   *
   * @return empty if the store is not a lease device, or is not completely formatted yet
   * @throws LeaseException an I/O error, or a RINDEX_ code if a header is damaged
   */
  public static Optional<LeaseDevice> on(BlockStore store, Duration timeout) throws LeaseException {
    RindexHeader first;
    try {
      first = header(store, 0, timeout);
    } catch (LeaseException e) {
      if (e.code().number() == -Outcome.Failed.SHORT) {
        return Optional.empty();
      }
      throw e;
    }
    if (first.magic() != RindexHeader.MAGIC || !isFinished(store, timeout)) {
      return Optional.empty();
    }
    int slots = 0;
    for (int index = 0; slots == index * DeviceLayout.PER_INDEX; index++) {
      RindexHeader header = index == 0 ? first : header(store, index, timeout);
      slots += entries(store, header, index, first);
    }
    DeviceLayout layout =
        new DeviceLayout(first.lockspaceName().withoutResidue(), first.geometry(), slots);
    return Optional.of(new LeaseDevice(store, layout, timeout));
  }

  /**
   * Whether formatting was completed. The first sector is written last; if it was wiped since, a
   * used host record proves that formatting was completed.
   */
  private static boolean isFinished(BlockStore store, Duration timeout) throws LeaseException {
    if (LeaderRecord.decode(read(store, 0, PAGE, timeout), 0).magic() == LeaderRecord.DELTA_MAGIC) {
      return true;
    }
    MemorySegment lockspace = read(store, 0, DeviceLayout.AREA, timeout);
    for (int at = 0; at < DeviceLayout.AREA; at += Geometry.SECTOR_512.sectorSize()) {
      LeaderRecord record = LeaderRecord.decode(lockspace, at);
      if (record.magic() == LeaderRecord.DELTA_MAGIC && record.ownerId() != 0) {
        return true;
      }
    }
    return false;
  }

  /** Like {@link #on}, but throws ENOTDIR if the store is not a lease device. */
  public static LeaseDevice required(BlockStore store, Duration timeout) throws LeaseException {
    return on(store, timeout)
        .orElseThrow(() -> ErrorCode.ENOTDIR.fault(store.path() + " is not a lease device"));
  }

  private static RindexHeader header(BlockStore store, int index, Duration timeout)
      throws LeaseException {
    return RindexHeader.decode(read(store, DeviceLayout.indexOffset(index), PAGE, timeout), 0);
  }

  private static int entries(BlockStore store, RindexHeader header, int index, RindexHeader first)
      throws LeaseException {
    long offset = DeviceLayout.indexOffset(index);
    try {
      header.verify(first.lockspaceName(), offset);
      if (header.geometry().alignSize() != DeviceLayout.AREA
          || header.sectorSize() != first.sectorSize()
          || header.maxResources() < 1
          || header.maxResources() > DeviceLayout.PER_INDEX
          || index * DeviceLayout.PER_INDEX > DeviceLayout.MAX_SLOTS) {
        throw ErrorCode.RINDEX_VERSION.fault("it has not the sizes that leasehold setup gives it");
      }
      return header.maxResources();
    } catch (LeaseException e) {
      throw e.code()
          .fault("%s: the index at %s: %s".formatted(store.path(), offset, e.detail()), e);
    }
  }

  // ---- reading ----

  /** The names in all slots, in their order; empty ones for those that are free. */
  public List<Name> names() throws LeaseException {
    List<Name> names = new ArrayList<>();
    while (names.size() < layout.slots()) {
      names.addAll(names(names.size(), DeviceLayout.PER_INDEX));
    }
    return names;
  }

  /**
   * The names in at most {@code max} slots, starting at slot {@code from}. The list ends early at
   * the end of the index that contains that slot.
   */
  private List<Name> names(int from, int max) throws LeaseException {
    int inIndex = DeviceLayout.PER_INDEX - from % DeviceLayout.PER_INDEX;
    int count = Math.min(max, Math.min(inIndex, layout.slots() - from));
    long at = layout.entryOffset(from);
    int skip = (int) (at % PAGE);
    int length = Math.ceilDiv(skip + count * RindexEntry.SIZE, PAGE) * PAGE;
    MemorySegment bytes = read(store, at - skip, length, timeout);
    List<Name> names = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      names.add(RindexEntry.decode(bytes, skip + (long) i * RindexEntry.SIZE).name());
    }
    return names;
  }

  /**
   * Finds the slot of a name. Unless the caller holds the guard, the result may be stale at once.
   */
  public OptionalInt find(Name lease) throws LeaseException {
    int firstSlot = layout.firstSlot(lease);
    OptionalInt near = slotOf(lease, names(firstSlot, PAGE / RindexEntry.SIZE), firstSlot);
    return near.isPresent() ? near : slotOf(lease, names(), 0);
  }

  private static OptionalInt slotOf(Name lease, List<Name> names, int from) {
    for (int i = 0; !lease.isEmpty() && i < names.size(); i++) {
      if (names.get(i).sameName(lease)) {
        return OptionalInt.of(from + i);
      }
    }
    return OptionalInt.empty();
  }

  /** Whether a slot has this name now. A slot keeps its name for as long as its lease is held. */
  public boolean isAt(Name lease, int slot) throws LeaseException {
    return names(slot, 1).getFirst().sameName(lease);
  }

  /**
   * Whether a slot that has this name must be made ready by {@link #add} once more: its removal was
   * interrupted, or a late write has brought back its former name.
   */
  public boolean isUnready(Name lease, int slot) throws LeaseException {
    return isUnready(lease, leader(slot));
  }

  private boolean isUnready(Name lease, LeaderRecord leader) {
    return isValid(leader) && (leader.isCleared() || !leader.resourceName().sameName(lease));
  }

  private boolean isValid(LeaderRecord leader) {
    LeaderRecord named = leader.isCleared() ? revived(leader) : leader;
    try {
      named.verifyPaxos(layout.lockspace(), leader.resourceName(), 0);
      return leader.checksum() == leader.computeChecksum();
    } catch (LeaseException e) {
      return false;
    }
  }

  private static LeaderRecord revived(LeaderRecord leader) {
    return leader.toBuilder().magic(LeaderRecord.PAXOS_MAGIC).build();
  }

  private LeaderRecord leader(int slot) throws LeaseException {
    return LeaderRecord.decode(read(store, DeviceLayout.slotOffset(slot), PAGE, timeout), 0);
  }

  // ---- changing ----

  /**
   * Creates a lease of this name unless it exists; a new lease is free. The caller must hold the
   * guard, and may release it only when no write of the store is in flight.
   *
   * @param validity checks that the caller still holds the guard
   * @throws LeaseException ENOSPC if the device is full; an I/O error
   */
  public void add(Name lease, ValidityCheck validity) throws LeaseException {
    List<Name> names = names();
    OptionalInt known = slotOf(lease, names, 0);
    if (known.isPresent()) {
      LeaderRecord leader = leader(known.getAsInt());
      if (isUnready(lease, leader)) {
        if (!leader.isCleared()) {
          requireUnheld(known.getAsInt(), leader.resourceName(), lease);
        }
        writeLeader(known.getAsInt(), renamed(leader, lease), validity);
      }
      return;
    }
    int slot = slotFor(lease, names);
    // Write the whole lease before the index points to it.
    prepare(slot, lease, validity);
    writeEntry(slot, RindexEntry.of(DeviceLayout.slotOffset(slot), lease), validity);
  }

  /**
   * Picks the first unused or cleared slot, starting at the name's first slot. A slot that already
   * has this lease is preferred: its creation was interrupted, or the index has lost its entry.
   */
  private int slotFor(Name lease, List<Name> names) throws LeaseException {
    int firstSlot = layout.firstSlot(lease);
    List<Integer> cleared = new ArrayList<>();
    boolean hasRoom = names.stream().anyMatch(Name::isEmpty);
    for (int i = 0; hasRoom && i < layout.slots() && cleared.size() < MAX_SKIPPED_SLOTS; i++) {
      int slot = (firstSlot + i) % layout.slots();
      LeaderRecord leader = leader(slot);
      boolean isOwn =
          isValid(leader) && !leader.isCleared() && leader.resourceName().sameName(lease);
      if (!names.get(slot).isEmpty()) {
        if (isOwn) {
          requireUnheld(slot, lease, names.get(slot));
        }
      } else if (leader.magic() == 0) {
        // The lease was never put into a slot beyond this one.
        return cleared.isEmpty() ? slot : cleared.getFirst();
      } else if (isOwn) {
        return slot;
      } else if (isValid(leader) && leader.isCleared()) {
        cleared.add(slot);
      }
    }
    if (cleared.isEmpty()) {
      throw ErrorCode.ENOSPC.fault(
          ("%s is full: it has room for %s leases; \"leasehold cleanup\" removes those of deleted"
                  + " disks")
              .formatted(store.path(), layout.slots()));
    }
    return cleared.getFirst();
  }

  /**
   * Throws if the slot's lease is held. It may be, if a late write has set back the leader record
   * or the index entry.
   */
  private void requireUnheld(int slot, Name lease, Name entry) throws LeaseException {
    LeaseDisk area = new LeaseDisk(store, DeviceLayout.slotOffset(slot));
    LeaseOwners owners =
        LeaseOwners.read(area, layout.lockspace(), lease, Optional.empty(), timeout);
    if ((owners.exclusive().isPresent() && !owners.givenBack()) || !owners.sharers().isEmpty()) {
      throw ErrorCode.LEADER_RESOURCE.fault(
          ("%s: the lease %s at %s is held, but the index has %s there; end the guest that has the"
                  + " disk. If none has, on any host: leasehold check")
              .formatted(store.path(), lease, area.offset(), entry));
    }
  }

  /**
   * Restores a lease whose removal was interrupted, so that it can be acquired and removed again.
   * The caller must hold the guard until this returns, which is after the write has landed.
   *
   * @return false if the slot has the lease of another name, which is left alone
   */
  public boolean revive(Name lease, ValidityCheck validity) throws LeaseException {
    OptionalInt slot = find(lease);
    if (slot.isEmpty()) {
      return true;
    }
    LeaderRecord leader = leader(slot.getAsInt());
    try {
      if (isValid(leader) && leader.isCleared()) {
        writeLeader(slot.getAsInt(), renamed(leader, lease), validity);
        return true;
      }
    } finally {
      store.awaitWritesSettled();
    }
    return !isUnready(lease, leader);
  }

  private void prepare(int slot, Name lease, ValidityCheck validity) throws LeaseException {
    Geometry sizes = layout.geometry();
    LeaderRecord leader = leader(slot);
    if (leader.magic() == 0) {
      long request = DeviceLayout.slotOffset(slot) + sizes.requestOffset();
      write(request, sector -> RequestRecord.fresh().encode(sector, 0), validity);
      writeLeader(
          slot,
          LeaderRecord.freshPaxos(layout.lockspace(), lease, sizes, DeviceLayout.HOSTS),
          validity);
    } else if (isUnready(lease, leader)) {
      // Erase the notes of former holders: nothing depends on them, but they describe another disk.
      new LeaseArea(store, DeviceLayout.slotOffset(slot), sizes)
          .write(sizes.noteOffset(), sizes.noteAreaLength(), _ -> {}, timeout, timeout, validity);
      writeLeader(slot, renamed(leader, lease), validity);
    }
  }

  /**
   * Renames a leader record, keeping version and owner. If those have changed since it was read,
   * writing it is like any other late write.
   */
  private static LeaderRecord renamed(LeaderRecord leader, Name lease) {
    return revived(leader).toBuilder().resourceName(lease).build();
  }

  /**
   * Removes a lease. The caller must hold both the lease (exclusively) and the guard until this
   * returns, which is after the writes have landed, however long that takes.
   *
   * @param hostId the owner that the leader record must name
   * @param validity checks that both are still held
   * @throws LeaseException EAGAIN if the caller does not own the lease; an I/O error
   */
  public void remove(Name lease, long hostId, ValidityCheck validity) throws LeaseException {
    OptionalInt slot = find(lease);
    LeaderRecord leader = leader(slot.orElseThrow(() -> notHeld(lease)));
    leader.verifyPaxos(layout.lockspace(), lease, 0);
    if (leader.isFree() || leader.ownerId() != hostId) {
      throw notHeld(lease);
    }
    try {
      LeaderRecord cleared =
          leader.cleared(leader.timestamp()).toBuilder().lver(leader.lver()).build();
      writeLeader(slot.getAsInt(), cleared, validity);
      writeEntry(slot.getAsInt(), RindexEntry.FREE, validity);
    } finally {
      store.awaitWritesSettled();
    }
  }

  private LeaseException notHeld(Name lease) {
    return ErrorCode.EAGAIN.fault(
        "%s/%s was changed while its lease was held; it is left alone"
            .formatted(store.path(), lease));
  }

  private void writeLeader(int slot, LeaderRecord leader, ValidityCheck validity)
      throws LeaseException {
    write(DeviceLayout.slotOffset(slot), sector -> leader.encode(sector, 0), validity);
  }

  private void writeEntry(int slot, RindexEntry entry, ValidityCheck validity)
      throws LeaseException {
    int size = layout.geometry().sectorSize();
    long at = layout.entryOffset(slot);
    MemorySegment neighbours = read(store, at - at % size, size, timeout);
    entry.encode(neighbours, at % size);
    write(at - at % size, sector -> sector.copyFrom(neighbours), validity);
  }

  private void write(long offset, Consumer<MemorySegment> content, ValidityCheck validity)
      throws LeaseException {
    new LeaseArea(store, 0, layout.geometry())
        .writeSector(offset, content, timeout, timeout, validity);
  }

  /** Reads bytes of a device, and returns a copy of them. */
  private static MemorySegment read(BlockStore store, long offset, int length, Duration timeout)
      throws LeaseException {
    try (Block block = new LeaseArea(store, 0, Geometry.SECTOR_512).read(offset, length, timeout)) {
      return MemorySegment.ofArray(block.bytes().toArray(ValueLayout.JAVA_BYTE));
    }
  }
}
