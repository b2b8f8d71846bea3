// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.lease.HostPublications.Fencing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.HostSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Finds out whether the owner of a lease is gone, and waits for as long as that takes (the loop of
 * docs/spec/algorithms.md 3.2). In doubt the owner counts as alive. Unlike in sanlock, no wait
 * proves the end of an owner that has published that it has no watchdog.
 */
record OwnerLiveness(
    DiskSet disks,
    LeaseEnvironment env,
    boolean ownerNoWait,
    Pause pause,
    OwnerWait.Listener listener) {

  private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

  /**
   * The result of {@link #evaluate}. A live owner is not a result: it is reported by an exception.
   *
   * @param leaderChanged true if the leader record changed meanwhile, so that the caller must start
   *     again; false if the owner no longer holds the lease, so that the caller can run a ballot
   * @param lost the owner, if it is gone without having released the lease
   */
  record OwnerFate(boolean leaderChanged, Optional<LostOwner> lost) {
    private static final OwnerFate GIVEN_BACK = new OwnerFate(false, Optional.empty());
  }

  /**
   * Decides whether the owner is gone, and waits if that is not known yet.
   *
   * @param leader a leader record that names another host as owner
   * @throws LeaseException ACQUIRE_IDLIVE if the owner is alive; ACQUIRE_OWNED_RETRY if that is not
   *     known and the caller does not wait; ACQUIRE_OWNED_NO_TIMEOUT if only its fencing can prove
   *     its end; EPERM if the wait was cancelled; a fault of the owner's delta record, which proves
   *     nothing; or an I/O error
   */
  OwnerFate evaluate(LeaderRecord leader) throws LeaseException {
    long owner = leader.ownerId();
    if (owner < 1 || owner > env.hosts().maxHosts()) {
      throw disks.refused(
          ErrorCode.ACQUIRE_IDLIVE,
          "its owner has host id "
              + Long.toUnsignedString(owner)
              + ", which the lockspace has no room for, so it cannot be known to be gone",
          leader);
    }
    Optional<HostSighting> cached = env.hosts().sighting(owner);
    Watch watch = new Watch(cached.filter(sighting -> showsOwner(sighting, leader)));
    while (true) {
      // Take the time before the read, whose result cannot be older than that.
      long before = env.clock().bootNanos();
      LeaderRecord delta = env.hosts().readDelta(owner);
      if (isDeclaredDead(delta, owner, leader.ownerGeneration())) {
        return gone(leader, delta, LostOwner.End.DEAD);
      }
      if (hasLeft(delta, owner, leader.ownerGeneration())) {
        return gone(leader, delta, delta.isFree() ? LostOwner.End.LEFT : LostOwner.End.JOINED_ANEW);
      }
      if (watch.begin(delta)) {
        if (watch.changed(delta) || cached.filter(HostSighting::changedAtLastScan).isPresent()) {
          return alive(leader, delta);
        }
        boolean isDead = watch.isDead(leader, before, delta);
        if (delta.hasFlag(LeaderRecord.NO_TIMEOUT)) {
          return refuseUnresponsive(
              leader,
              delta,
              isDead ? ErrorCode.ACQUIRE_OWNED_NO_TIMEOUT : ErrorCode.ACQUIRE_IDLIVE);
        }
        Fencing fencing = env.timing().published().fencingOf(owner, delta);
        if (isDead && fencing == Fencing.WATCHDOG) {
          return gone(leader, delta, LostOwner.End.DEAD);
        }
        // A fence command is run only for a lease that is waited for.
        if (isDead || (fencing == Fencing.MANUAL && watch.hasMissedRenewal(before, delta))) {
          return refuseUnfenced(leader, delta);
        }
        if (ownerNoWait) {
          if (hasGivenUpUnasked(disks, leader)) {
            return OwnerFate.GIVEN_BACK;
          }
          listener.waiting(watch.wait(leader, delta));
          throw disks.refused(
              ErrorCode.ACQUIRE_OWNED_RETRY,
              "its owner, " + describe(leader, delta) + ", is unresponsive but may be alive",
              leader);
        }
      }
      listener.waiting(watch.wait(leader, delta));
      if (pause.isCancelled() || !pause.sleep(POLL_INTERVAL)) {
        throw disks.refused(ErrorCode.EPERM, "the wait for its owner was cancelled", leader);
      }
      if (!disks.readLeader().equals(leader)) {
        return new OwnerFate(true, Optional.empty());
      }
    }
  }

  private OwnerFate gone(LeaderRecord leader, LeaderRecord delta, LostOwner.End end) {
    boolean itsRecord = delta.ownerGeneration() == leader.ownerGeneration();
    Optional<Name> name =
        Optional.of(delta.resourceName()).filter(known -> itsRecord && !known.isEmpty());
    return new OwnerFate(false, Optional.of(new LostOwner(leader, name, end)));
  }

  private static boolean showsOwner(HostSighting sighting, LeaderRecord leader) {
    return sighting.lastLive().isPresent()
        && !sighting.record().isFree()
        && sighting.record().ownerId() == leader.ownerId()
        && sighting.record().ownerGeneration() == leader.ownerGeneration();
  }

  /** Whether that generation of the owner has left or was declared dead. No clock is involved. */
  static boolean isOver(LeaderRecord delta, long owner, long generation) {
    return isDeclaredDead(delta, owner, generation) || hasLeft(delta, owner, generation);
  }

  /**
   * Whether the owner has left its lockspace or joined it anew. Unlike in sanlock, a record with a
   * different owner id is no proof of that, and neither is a record that an older generation freed.
   * In both cases another writer has overwritten what the owner had written, and the owner may not
   * have noticed yet (docs/internals/bugs-found.md 7). Such an owner is waited for like an
   * unresponsive owner.
   */
  private static boolean hasLeft(LeaderRecord delta, long owner, long generation) {
    int age = Long.compareUnsigned(delta.ownerGeneration(), generation);
    return delta.isFree() ? age >= 0 : delta.ownerId() == owner && age > 0;
  }

  /** Whether the owner was declared dead, in the generation that has the lease or a later one. */
  private static boolean isDeclaredDead(LeaderRecord delta, long owner, long generation) {
    return delta.hasFlag(LeaderRecord.DECLARED_DEAD)
        && delta.ownerId() == owner
        && Long.compareUnsigned(delta.ownerGeneration(), generation) >= 0;
  }

  /**
   * Refuses a lease whose owner does not renew, in a lockspace where leases never expire. Such a
   * host need not have a watchdog, so no wait can prove that it is gone.
   */
  private OwnerFate refuseUnresponsive(LeaderRecord leader, LeaderRecord delta, ErrorCode code)
      throws LeaseException {
    if (hasGivenUpUnasked(disks, leader)) {
      return OwnerFate.GIVEN_BACK;
    }
    throw disks.refused(
        code,
        "its owner, "
            + describe(leader, delta)
            + ", is unresponsive, and the leases of its lockspace never expire; make sure that the"
            + " host is off, then declare it dead (sanlock client set_host)",
        leader);
  }

  private OwnerFate refuseUnfenced(LeaderRecord leader, LeaderRecord delta) throws LeaseException {
    if (hasGivenUpUnasked(disks, leader)) {
      return OwnerFate.GIVEN_BACK;
    }
    throw disks.refused(
        ErrorCode.ACQUIRE_OWNED_NO_TIMEOUT,
        "its owner, %s, is unresponsive and has no watchdog. Once its power is off, run: leasehold fenced %s"
            .formatted(describe(leader, delta), leader.ownerId()),
        leader);
  }

  /** Tracks for how long the owner's delta record has been unchanged. */
  private final class Watch {
    private final int knownIoTimeout;
    private boolean begun;
    private long timestamp;
    private long firstSeen;

    Watch(Optional<HostSighting> seen) {
      begun = seen.isPresent();
      timestamp = seen.map(sighting -> sighting.record().timestamp()).orElse(0L);
      firstSeen = seen.map(sighting -> sighting.lastLive().orElseThrow()).orElse(0L);
      knownIoTimeout = seen.map(sighting -> sighting.record().ioTimeout()).orElse(0);
    }

    /**
     * Starts the watch with this read if necessary, and returns whether the watch had already
     * begun. The time counts from the end of the read, since the owner may have written in the
     * middle of it.
     */
    boolean begin(LeaderRecord delta) {
      if (begun) {
        return true;
      }
      begun = true;
      timestamp = delta.timestamp();
      firstSeen = env.clock().bootNanos();
      return false;
    }

    boolean changed(LeaderRecord delta) {
      return delta.timestamp() != timestamp;
    }

    private long unresponsiveSince(LeaderRecord leader, LeaderRecord delta) {
      return env.timing()
          .unresponsiveSince(leader.ownerId(), leader.ownerGeneration(), delta, firstSeen);
    }

    boolean isDead(LeaderRecord leader, long before, LeaderRecord delta) {
      long since = unresponsiveSince(leader, delta);
      return env.timing()
          .provenOf(leader.ownerId(), since, ioTimeout(delta))
          .isDead(since, before, ioTimeout(delta));
    }

    boolean hasMissedRenewal(long before, LeaderRecord delta) {
      return before - firstSeen > env.timing().renewedWithin(ioTimeout(delta)).toNanos();
    }

    /** The owner's io timeout: the longer one, if the cached and the current record differ. */
    private int ioTimeout(LeaderRecord delta) {
      return Math.max(
          env.timing().orOwn(delta.ioTimeout()),
          knownIoTimeout == 0 ? 0 : env.timing().orOwn(knownIoTimeout));
    }

    OwnerWait wait(LeaderRecord leader, LeaderRecord delta) {
      long since = unresponsiveSince(leader, delta);
      return new OwnerWait(
          leader,
          delta,
          firstSeen,
          env.timing().expectedOf(leader.ownerId()).deadFrom(since, ioTimeout(delta)));
    }
  }

  private OwnerFate alive(LeaderRecord leader, LeaderRecord delta) throws LeaseException {
    if (hasGivenUpUnasked(disks, leader)) {
      return OwnerFate.GIVEN_BACK;
    }
    throw disks.refused(
        ErrorCode.ACQUIRE_IDLIVE,
        "it is held by " + describe(leader, delta) + ", which is alive",
        leader);
  }

  /**
   * Whether the owner has released the lease although the leader record names it. That can happen
   * if a third host wrote the record late on the owner's behalf.
   */
  static boolean hasGivenUpUnasked(DiskSet disks, LeaderRecord leader) {
    if (leader.writeId() == leader.ownerId() || leader.ownerId() > disks.geometry().maxHosts()) {
      return false;
    }
    List<HostSector> copies;
    try {
      copies = disks.readHostSectors(leader.ownerId());
    } catch (LeaseException e) {
      return false;
    }
    long proofs =
        copies.stream().filter(copy -> copy.dblock().provesGivenUp(leader.lver())).count();
    return proofs >= disks.majority();
  }

  private static String describe(LeaderRecord leader, LeaderRecord delta) {
    return "host %s (host id %s)"
        .formatted(
            HostNames.displayName(delta.resourceName()), Long.toUnsignedString(leader.ownerId()));
  }
}
