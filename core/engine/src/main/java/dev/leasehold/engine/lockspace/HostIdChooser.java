// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.AutoHostId;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.random.RandomGenerator;

/**
 * Chooses the host id to try next: the one that is provably its own, else the one this host had
 * last if it is free, else the lowest free one that was used before, else the lowest free one;
 * after a lost race any of the first few, so that hosts which start together part. The choice is
 * only a guess: whether the id is ours is decided by the delta lease. Not thread-safe.
 */
final class HostIdChooser {
  /** One host's record as the choice sees it. */
  record Slot(long hostId, Use use, LeaderRecord record) {
    boolean wasUsed() {
      return record.ownerId() != 0;
    }
  }

  /** What a record is to us. */
  enum Use {
    /** Nobody has it. */
    FREE,
    /** Held by an earlier instance of this host that is known to be gone. */
    OURS,
    /** Held by another host, or by an earlier start of this one. */
    HELD,
    /** It fails its checks: not to be touched. */
    BAD
  }

  private final AutoHostId choice;
  private final RandomGenerator random;
  private final Set<Long> busy = new HashSet<>();

  HostIdChooser(AutoHostId choice, RandomGenerator random) {
    this.choice = choice;
    this.random = random;
  }

  /**
   * The records of an area, as far as the choice may use them.
   *
   * @param predecessor what this host was before its last boot, if that is known
   */
  List<Slot> slots(
      MemorySegment area, Geometry geometry, Name lockspace, Optional<Predecessor> predecessor) {
    long highest = Math.min(geometry.maxHosts(), choice.highest().orElse(geometry.maxHosts()));
    List<Slot> slots = new ArrayList<>();
    for (long id = 1; id <= highest; id++) {
      LeaderRecord record = LeaderRecord.decode(area, geometry.deltaOffset(id));
      // Under a new host id this host would be nobody's witness, not even of its own former self.
      boolean ours =
          predecessor
              .filter(
                  member ->
                      member.holds(record)
                          || (member.signed(record) && record.outageTerms().isPresent()))
              .isPresent();
      slots.add(new Slot(id, use(record, lockspace, ours), record));
    }
    return slots;
  }

  private static Use use(LeaderRecord record, Name lockspace, boolean ours) {
    if (!record.isDelta(lockspace)) {
      return Use.BAD;
    }
    return record.isFree() ? Use.FREE : ours ? Use.OURS : Use.HELD;
  }

  /**
   * The id to try next that can be had without the long wait; empty if there is none.
   *
   * @param claimed what other processes of this machine have
   */
  OptionalLong next(List<Slot> slots, Set<Long> claimed) {
    List<Slot> open =
        slots.stream()
            .filter(slot -> !busy.contains(slot.hostId()) && !claimed.contains(slot.hostId()))
            .toList();
    Optional<Slot> ours = open.stream().filter(slot -> slot.use() == Use.OURS).findFirst();
    if (ours.isPresent()) {
      return OptionalLong.of(ours.get().hostId()); // else others take it for a host that is dead
    }
    List<Long> candidates =
        open.stream()
            .filter(slot -> slot.use() == Use.FREE)
            .sorted(Comparator.comparing(slot -> !slot.wasUsed()))
            .map(Slot::hostId)
            .toList();
    if (candidates.isEmpty()) {
      return OptionalLong.empty();
    }
    if (choice.preferred().isPresent() && candidates.contains(choice.preferred().getAsLong())) {
      return choice.preferred();
    }
    // As many as there may be rivals: the window doubles with every race that was lost.
    int window = (int) Math.min(candidates.size(), 1L << Math.min(busy.size(), 16));
    return OptionalLong.of(candidates.get(random.nextInt(window)));
  }

  /**
   * Whether leases that were made for the hosts there were so far may have no room for this id: it
   * was never used, and everything below the next step in their size was.
   */
  boolean outgrowsLeases(List<Slot> slots, long hostId) {
    long highest = slots.stream().filter(Slot::wasUsed).mapToLong(Slot::hostId).max().orElse(0);
    long room = (Long.highestOneBit(Math.max(highest, choice.room()) + 1) << 1) - 2;
    return hostId > room;
  }

  /**
   * An id whose record did not change between two looks, to be taken over with the long wait; the
   * preferred one first, then the lowest.
   */
  OptionalLong nextStale(List<Slot> before, List<Slot> after, Set<Long> claimed) {
    List<Long> stale = new ArrayList<>();
    for (int i = 0; i < after.size(); i++) {
      Slot slot = after.get(i);
      if (slot.use() == Use.HELD
          && !busy.contains(slot.hostId())
          && !claimed.contains(slot.hostId())
          && slot.record().equals(before.get(i).record())) {
        stale.add(slot.hostId());
      }
    }
    if (stale.isEmpty()) {
      return OptionalLong.empty();
    }
    long preferred = choice.preferred().orElse(0);
    return OptionalLong.of(stale.contains(preferred) ? preferred : stale.getFirst());
  }

  /** A try ended with "in use": this id is not tried again. */
  void busy(long hostId) {
    busy.add(hostId);
  }

  /** The longest io timeout among the held records: their owners write at least every 2N + 2 s. */
  static int longestIoTimeout(List<Slot> slots, int own) {
    return slots.stream()
        .filter(slot -> slot.use() == Use.HELD)
        .mapToInt(slot -> Timing.recorded(slot.record().ioTimeout()))
        .reduce(own, Math::max);
  }
}
