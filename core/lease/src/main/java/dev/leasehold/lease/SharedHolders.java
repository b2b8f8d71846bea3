// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.lease.HostPublications.Fencing;
import dev.leasehold.ondisk.HostBitmap;
import dev.leasehold.ondisk.HostSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ModeBlock;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Judges the hosts that have marked a lease as shared, for a host that has won it exclusively
 * (docs/spec/algorithms.md 3.7): live sharers block it, and dead sharers do not.
 *
 * <p>Unlike sanlock, Leasehold never overwrites a dead sharer's sector: its host id may be used
 * again, and such a write, landing after its sender's lease has expired, would wipe out what the
 * new user of the id has written: a shared mode, or an accepted value of a ballot
 * (docs/internals/bugs-found.md 4). So what a dead sharer left stays until its host id acquires
 * that lease again, and is judged anew each time, which costs two more reads.
 */
record SharedHolders(DiskSet disks, LeaseEnvironment env) {

  /**
   * Finds the shared holders that may be alive.
   *
   * @param seen hosts whose mode block said SHARED; our own is ignored
   * @return their host ids
   * @throws LeaseException an I/O error or a fault of a delta record; it is then unknown which
   *     hosts are alive
   */
  List<Long> liveHolders(HostBitmap seen) throws LeaseException {
    List<Long> living = new ArrayList<>();
    for (long hostId : seen.hostIds().toArray()) {
      if (hostId != env.member().hostId()) {
        OptionalLong generation = sharedGeneration(hostId);
        if (generation.isPresent() && !isDead(hostId, generation.getAsLong())) {
          living.add(hostId);
        }
      }
    }
    return living;
  }

  /** The generation in which a host shares the lease now, if any; on several disks the latest. */
  private OptionalLong sharedGeneration(long hostId) throws LeaseException {
    return disks.readHostSectors(hostId).stream()
        .map(HostSector::mode)
        .filter(ModeBlock::blocksExclusive)
        .mapToLong(ModeBlock::generation)
        .max();
  }

  /**
   * Whether that generation of a host is gone. sanlock decides from its cached records. Those may
   * be as old as our own lease allows, and a late write may since have set the host's record back
   * to a generation that is now used once more (docs/internals/bugs-found.md 1). So a host counts
   * as dead only after a fresh read confirms it.
   */
  private boolean isDead(long hostId, long generation) throws LeaseException {
    Optional<HostSighting> cached = env.hosts().sighting(hostId);
    if (cached.isEmpty() || hostId > env.hosts().maxHosts()) {
      return false;
    }
    HostSighting seen = cached.get();
    LeaderRecord last = seen.record();
    int age = Long.compareUnsigned(last.ownerGeneration(), generation);
    boolean seenLeft =
        age > 0 || (age == 0 && last.timestamp() == 0) || last.hasFlag(LeaderRecord.DECLARED_DEAD);
    // Read the clock first, so that every promise given until then counts.
    long before = env.clock().bootNanos();
    long since =
        env.timing()
            .unresponsiveSince(hostId, generation, last, seen.lastLive().orElse(seen.firstCheck()));
    // A late write of an older generation hides the sharer's io timeout, so the longest is assumed.
    // For a record in Leasehold's format, Timing.unresponsiveSince has already allowed for this
    // case.
    boolean isHidden = age < 0 && !last.isFree() && !last.hasLeaseholdFormat();
    int ioTimeout = isHidden ? Timing.recorded(Integer.MAX_VALUE) : last.ioTimeout();
    Timing timing = env.timing().provenOf(hostId, since, ioTimeout);
    boolean unresponsive = !seen.neverExpires() && timing.isDead(since, before, ioTimeout);
    return (seenLeft || unresponsive || age < 0)
        && provenOnDisk(hostId, generation, last, unresponsive);
  }

  private boolean provenOnDisk(
      long hostId, long generation, LeaderRecord last, boolean unresponsive) throws LeaseException {
    LeaderRecord delta = env.hosts().readDelta(hostId);
    boolean unchanged =
        delta.timestamp() == last.timestamp()
            && delta.ownerGeneration() == last.ownerGeneration()
            && delta.ownerId() == last.ownerId();
    boolean expires =
        !delta.hasFlag(LeaderRecord.NO_TIMEOUT)
            && env.timing().published().fencingOf(hostId, delta) == Fencing.WATCHDOG;
    return OwnerLiveness.isOver(delta, hostId, generation)
        || (unresponsive && unchanged && expires);
  }
}
