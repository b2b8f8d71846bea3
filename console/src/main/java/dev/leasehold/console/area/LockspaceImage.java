// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.area;

import dev.leasehold.cluster.RetiredHosts;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** A lockspace as it was at one moment. */
public final class LockspaceImage {

  private final MemorySegment area;
  private final Geometry geometry;
  private final Name name;
  private final boolean lastIsFresh;

  /** Creates the image of a lockspace area that was read completely. */
  public LockspaceImage(MemorySegment area, Geometry geometry, Name name) {
    this.name = name;
    this.area = area;
    this.geometry = geometry;
    LeaderRecord last = LeaderRecord.decode(area, geometry.deltaOffset(geometry.maxHosts()));
    this.lastIsFresh = fault(last).isEmpty() && last.ownerId() == 0 && last.isFree();
  }

  /**
   * One host's record.
   *
   * @param fault which check the record fails, if any; its values must not be trusted then
   */
  public record Slot(long hostId, LeaderRecord record, Optional<String> fault) {

    /** Whether the record is valid and a host holds it. */
    public boolean isHeld() {
      return fault.isEmpty() && !record.isFree();
    }

    /** Whether the record ever belonged to a host. */
    public boolean wasUsed() {
      return record.ownerId() != 0 || record.timestamp() != 0;
    }
  }

  /** How many host ids there are. */
  public int maxHosts() {
    return geometry.maxHosts();
  }

  /** The record of a host id, 1 to {@link #maxHosts}. */
  public Slot slot(long hostId) {
    LeaderRecord record = LeaderRecord.decode(area, geometry.deltaOffset(hostId));
    return new Slot(hostId, record, fault(record));
  }

  private Optional<String> fault(LeaderRecord record) {
    try {
      record.verifyDelta(name);
      return Optional.empty();
    } catch (LeaseException e) {
      return Optional.of(e.detail() + " (" + e.code() + ")");
    }
  }

  /**
   * Describes the lockspace for people: to which cluster it belongs and when it was created, if it
   * has an identity, and its sizes.
   *
   * @param named the records of the hosts to name
   */
  public String describe(List<Slot> named, Instant now) {
    Stream<Name> hosts =
        named.stream()
            .filter(slot -> slot.fault().isEmpty())
            .map(slot -> slot.record().resourceName());
    return LockspaceIdentity.decode(area, geometry.identityOffset())
            .map(identity ->
                identity.describe(HostNames.ofCluster(hosts), now, ZoneId.systemDefault()) + ", ")
            .orElse("")
        + "%d-byte sectors, host ids 1 to %d".formatted(geometry.sectorSize(), geometry.maxHosts());
  }

  /** The {@link #used} records without those of retired hosts. Blocks on the store's storage. */
  public List<Slot> notRetired(Records records) {
    return used().stream().filter(slot -> !isRetired(slot, records)).toList();
  }

  private static boolean isRetired(Slot slot, Records records) {
    LeaderRecord record = slot.record();
    return slot.fault().isEmpty()
        && (record.isFree() || record.hasFlag(LeaderRecord.DECLARED_DEAD))
        && RetiredHosts.isMarked(records, new Member(slot.hostId(), record.ownerGeneration()));
  }

  /** The records that were ever used or that are damaged, by rising host id. */
  public List<Slot> used() {
    List<Slot> used = new ArrayList<>();
    for (long id = nextNotFresh(1); id <= geometry.maxHosts(); id = nextNotFresh(id + 1)) {
      Slot slot = slot(id);
      if (slot.wasUsed() || slot.fault().isPresent()) {
        used.add(slot);
      }
    }
    return used;
  }

  /**
   * Skips unused records: returns the first host id from {@code hostId} on whose sector differs
   * from the last sector, provided that the last was never used. Most records are unused and
   * identical, so one comparison of the area with itself, shifted by a sector, skips them all.
   */
  private long nextNotFresh(long hostId) {
    int size = geometry.sectorSize();
    long last = geometry.deltaOffset(geometry.maxHosts());
    if (!lastIsFresh || hostId >= geometry.maxHosts()) {
      return hostId;
    }
    long at = geometry.deltaOffset(hostId);
    if (MemorySegment.mismatch(area, at, at + size, area, last, last + size) >= 0) {
      return hostId;
    }
    long alike = MemorySegment.mismatch(area, at, last, area, at + size, last + size);
    return alike < 0 ? geometry.maxHosts() + 1L : hostId + alike / size + 1;
  }

  /** Returns the sector size, the area size and the highest host id of the lockspace. */
  public Geometry geometry() {
    return geometry;
  }
}
