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
 * Chooses the host id to try next. The order is: the id that is provably this host's own, the id
 * that it had last if that is free, the lowest free id that was used before, the lowest free id.
 * After a lost race it picks at random among the first few, so that hosts which start together
 * choose differently. The choice is only a guess: the delta lease decides whether the id is ours.
 * Not thread-safe.
 */
final class HostIdChooser {
  /** The delta record of one host id, and whether this host can use that id. */
  record Slot(long hostId, Use use, LeaderRecord record) {
    boolean wasUsed() {
      return record.ownerId() != 0;
    }
  }

  /** The state of a host id's record, from this host's point of view. */
  enum Use {
    /** No host has the id. */
    FREE,
    /** Held by an earlier instance of this host that is known to be gone. */
    OURS,
    /**
     * Held by another host, or by an earlier instance of this host that is not known to be gone.
     */
    HELD,
    /** The record fails its checks, and must not be touched. */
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
   * Decodes the records of all host ids that may be chosen.
   *
   * @param predecessor this host's former membership, if it is known
   */
  List<Slot> slots(
      MemorySegment area, Geometry geometry, Name lockspace, Optional<Predecessor> predecessor) {
    long highest = Math.min(geometry.maxHosts(), choice.highest().orElse(geometry.maxHosts()));
    List<Slot> slots = new ArrayList<>();
    for (long id = 1; id <= highest; id++) {
      LeaderRecord record = LeaderRecord.decode(area, geometry.deltaOffset(id));
      // Prefer our old id: under a new host id this host would not be a witness for any host, not
      // even for its own earlier membership.
      boolean ours =
          predecessor
              .filter(member ->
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
   * The id to try next that can be taken without waiting for an owner to count as dead; empty if
   * there is none.
   *
   * @param claimed the ids that other processes of this machine use
   */
  OptionalLong next(List<Slot> slots, Set<Long> claimed) {
    List<Slot> open =
        slots.stream()
            .filter(slot -> !busy.contains(slot.hostId()) && !claimed.contains(slot.hostId()))
            .toList();
    Optional<Slot> ours = open.stream().filter(slot -> slot.use() == Use.OURS).findFirst();
    if (ours.isPresent()) {
      // If we took another id, other hosts would take our old record for that of a dead host.
      return OptionalLong.of(ours.get().hostId());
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
    // Spread over as many ids as there may be rivals: the window doubles with every lost race.
    int window = (int) Math.min(candidates.size(), 1L << Math.min(busy.size(), 16));
    return OptionalLong.of(candidates.get(random.nextInt(window)));
  }

  /**
   * Whether existing leases may have no sector for this host id. New leases get room for 2^k - 2
   * hosts, so this compares the id with the smallest such size that fits all ids used so far.
   */
  boolean outgrowsLeases(List<Slot> slots, long hostId) {
    long highest = slots.stream().filter(Slot::wasUsed).mapToLong(Slot::hostId).max().orElse(0);
    long room = (Long.highestOneBit(Math.max(highest, choice.room()) + 1) << 1) - 2;
    return hostId > room;
  }

  /**
   * An id whose record did not change between two reads. The join takes it over after waiting until
   * its owner counts as dead. The preferred id comes first, then the lowest.
   */
  OptionalLong nextStale(List<Slot> before, List<Slot> after, Set<Long> claimed) {
    List<Long> stale = new ArrayList<>();
    List<Long> claims = new ArrayList<>();
    for (int i = 0; i < after.size(); i++) {
      Slot slot = after.get(i);
      if (slot.use() == Use.HELD
          && !busy.contains(slot.hostId())
          && !claimed.contains(slot.hostId())
          && slot.record().equals(before.get(i).record())) {
        (slot.record().isClaim() ? claims : stale).add(slot.hostId());
      }
    }
    if (stale.isEmpty()) {
      // The claim of an unfinished join comes last, because taking it over takes longest.
      return claims.stream().mapToLong(Long::longValue).findFirst();
    }
    long preferred = choice.preferred().orElse(0);
    return OptionalLong.of(stale.contains(preferred) ? preferred : stale.getFirst());
  }

  /** Records that an id turned out to be in use, so that it is not tried again. */
  void busy(long hostId) {
    busy.add(hostId);
  }

  /**
   * The longest io timeout in seconds among the held records, and at least {@code own}. A live
   * owner normally renews within twice that time plus 2 s.
   */
  static int maxIoTimeout(List<Slot> slots, int own) {
    return slots.stream()
        .filter(slot -> slot.use() == Use.HELD)
        .mapToInt(slot -> Timing.recorded(slot.record().ioTimeout()))
        .reduce(own, Math::max);
  }
}
