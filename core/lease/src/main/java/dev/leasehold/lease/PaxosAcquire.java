// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.lease.AcquireTerms.Term;
import dev.leasehold.lease.Ballot.Proposal;
import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostBitmap;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ModeBlock;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The core of an acquisition (docs/spec/algorithms.md 3.2): reads who owns the lease, checks that
 * the owner is gone, and then holds ballots for the next version. This is also the first half of a
 * shared acquisition and of a conversion to exclusive.
 *
 * @param ownMode the mode block to write beside our dblock
 * @param footprint records what is left on the disk, also if {@link #run} throws
 */
record PaxosAcquire(
    DiskSet disks,
    LeaseEnvironment env,
    AcquireTerms terms,
    ModeBlock ownMode,
    Footprint footprint,
    Pause pause,
    OwnerWait.Listener listener,
    BackOff backOff) {

  private static final int FOREIGN_LIMIT = 3;
  private static final int WINNER_POLLS = 3;

  /**
   * The result of a successful acquisition.
   *
   * @param leader the leader record as it is on the disk now, which names us
   * @param dblock our own dblock as it is on the disk
   * @param sharers the hosts whose mode blocks said SHARED when the ballot was run
   * @param maxMbal the highest ballot number seen
   */
  record Won(LeaderRecord leader, Dblock dblock, HostBitmap sharers, long maxMbal) {}

  /**
   * Tries until the lease is won or refused.
   *
   * @throws LeaseException everything that {@link PaxosLease#acquire} throws
   */
  Won run() throws LeaseException {
    Optional<Won> won = attempt();
    while (won.isEmpty()) {
      refuseIfCancelled();
      won = attempt();
    }
    return won.get();
  }

  /**
   * The result of the first read of the lease.
   *
   * @param tried whether a ballot followed at once, because no other host owns the lease
   * @param won the result of that ballot
   */
  private record FirstPass(LeaseStart start, boolean tried, Optional<Won> won) {}

  /**
   * Makes one attempt, starting with a read of the lease. Returns empty if the leader record
   * changed meanwhile (the step RESTART of docs/spec/algorithms.md 3.2).
   */
  private Optional<Won> attempt() throws LeaseException {
    FirstPass pass = disks.series(this::firstPass);
    if (pass.tried()) {
      return pass.won();
    }
    LeaseStart start = pass.start();
    LeaderRecord leader = start.leader();
    Optional<LostOwner> lost = Optional.empty();
    if (!isFresh(leader)) {
      OwnerLiveness.OwnerFate verdict =
          new OwnerLiveness(disks, env, terms.has(Term.OWNER_NO_WAIT), pause, listener)
              .evaluate(leader);
      if (verdict.leaderChanged()) {
        return Optional.empty();
      }
      lost = verdict.lost();
    }
    Optional<Won> won =
        disks.swaps() ? swap(start) : disks.series(() -> new Campaign(start, false).run());
    if (won.isPresent()) {
      lost.ifPresent(listener::tookOver);
    }
    return won;
  }

  /** Reads the lease, and runs the ballots at once if no other host owns it. */
  private FirstPass firstPass() throws LeaseException {
    LeaseStart start =
        LeaseStart.read(disks, env.member().hostId(), terms.get(Term.EXPECTED_NUM_HOSTS));
    LeaderRecord leader = start.leader();
    footprint.found(start.own());
    checkTerms(leader);
    if (isOwnOld(leader) && !leader.isFree()) {
      footprint.namedByLeader();
    }
    // A compare-and-write runs outside this series, because its caller must learn if it hangs.
    boolean tries = isFresh(leader) && !disks.swaps();
    return new FirstPass(start, tries, tries ? new Campaign(start, true).run() : Optional.empty());
  }

  /** Whether the lease can be taken without waiting for an owner. */
  private boolean isFresh(LeaderRecord leader) {
    return leader.isFree() || isOwnOld(leader);
  }

  /**
   * Whether the record names this host from an earlier acquisition. No local holder has the lease,
   * or this acquisition would not have been started.
   */
  private boolean isOwnOld(LeaderRecord leader) {
    return leader.ownerId() == env.member().hostId()
        && Long.compareUnsigned(leader.ownerGeneration(), env.member().generation()) <= 0;
  }

  private void checkTerms(LeaderRecord leader) throws LeaseException {
    if (terms.has(Term.WANTED_LVER) && leader.lver() != terms.get(Term.WANTED_LVER)) {
      throw disks.refused(
          ErrorCode.ACQUIRE_LVER,
          "its version is "
              + Long.toUnsignedString(leader.lver())
              + ", expected "
              + Long.toUnsignedString(terms.get(Term.WANTED_LVER)),
          leader);
    }
    Geometry geometry = disks.geometry();
    if (terms.has(Term.LVB) && !geometry.lvbFits()) {
      throw disks.refused(
          ErrorCode.EINVAL,
          "an area of %s bytes with sectors of %s has no room for a lock value block"
              .formatted(geometry.alignSize(), geometry.sectorSize()),
          leader);
    }
    long numHosts = terms.get(Term.NEW_NUM_HOSTS);
    if (numHosts != 0
        && (numHosts < env.member().hostId()
            || Long.compareUnsigned(numHosts, leader.maxHosts()) > 0)) {
      throw disks.refused(
          ErrorCode.EINVAL,
          "num_hosts %s is not in %s (our host id) to %s"
              .formatted(numHosts, env.member().hostId(), leader.maxHosts()),
          leader);
    }
  }

  /**
   * Writes the leader record without a ballot: the storage lets only one host write the version
   * after the version that all hosts have read. Returns empty if another host was faster.
   */
  private Optional<Won> swap(LeaseStart start) throws LeaseException {
    LeaderRecord found = start.leader();
    long now = Math.max(1, env.clock().monotonicSeconds());
    Member us = env.member();
    LeaderRecord ours =
        found.paxosOwned(
            found.lver() + 1,
            us.hostId(),
            us.generation(),
            now,
            us.hostId(),
            us.generation(),
            now,
            terms.mode() == HoldMode.SHARED,
            terms.get(Term.NEW_NUM_HOSTS));
    // Read the sharers after the leader record. A host that starts sharing later changes that
    // record, and then our compare-and-write fails.
    HostBitmap sharers = disks.sharers(Math.max(found.numHosts(), ours.numHosts()));
    requireSharersInSight(found, ours, sharers);
    try {
      disks.replaceLeader(found, ours);
    } catch (LeaseException e) {
      if (e.code() == ErrorCode.CAW_MISCOMPARE) {
        return Optional.empty();
      }
      if (!isUnsent(e)) {
        footprint.tookLeader();
      }
      throw e;
    }
    footprint.tookLeader();
    return Optional.of(new Won(ours, Dblock.EMPTY, sharers, 0));
  }

  /**
   * Whether the write was never sent. Then nothing needs retracting, and the device would refuse
   * every attempt to retract.
   */
  private static boolean isUnsent(LeaseException e) {
    return switch (e.code()) {
      // The device does not support the command, or the lease has several disks.
      case CAW_IOCTL, EINVAL -> true;
      default -> false;
    };
  }

  /** Ballots for the version after {@code start}'s, until one is decided or the leader changes. */
  private final class Campaign {
    private final LeaderRecord start;
    private final OptionalLong census;
    private final Proposal proposal;
    private boolean leaderIsFresh;
    private long lver;
    private long mbal;
    private long highestSeen;
    private HostBitmap sharers = HostBitmap.EMPTY;
    private int foreign;

    /**
     * Prepares the ballots.
     *
     * @param leaderIsFresh whether the first ballot may start without reading the leader record
     *     again
     */
    Campaign(LeaseStart from, boolean leaderIsFresh) throws LeaseException {
      this.start = from.leader();
      this.census = terms.has(Term.CENSUS) ? from.highestSeen() : OptionalLong.empty();
      this.leaderIsFresh = leaderIsFresh;
      this.highestSeen = from.maxMbal();
      this.mbal = BallotNumber.above(highestSeen, start.maxHosts(), env.member().hostId());
      this.proposal = footprint.freshProposal(env.clock().monotonicSeconds());
      this.lver = start.lver() + 1;
      raiseTo(from.own().isValid() ? from.own().lver() : 0);
    }

    Optional<Won> run() throws LeaseException {
      while (true) {
        if (!leaderIsFresh) {
          LeaderRecord now = disks.readLeader();
          if (!now.equals(start)) {
            return outcomeSeenIn(now);
          }
          // A dblock's version is at most one higher than that of a leader record which was on the
          // disk earlier. If we have seen a higher version although the leader record is unchanged,
          // a late write has set that record back. The versions for which hosts have held ballots
          // are decided or being decided, so join the ballot for the highest version. Never go back
          // to a version that was used before.
          raiseTo(highestLver);
        }
        leaderIsFresh = false;
        refuseOtherVersion();
        long begun = env.clock().bootNanos();
        int room = disks.geometry().maxHosts();
        HostRange range = HostRange.of(env, start, room, lver, census);
        Ballot ballot = new Ballot(disks, env.member(), ownMode, footprint, lver, range);
        Ballot.Result result = ballot.run(mbal, proposal);
        long took = env.clock().bootNanos() - begun;
        switch (result) {
          case Ballot.Result.Chosen chosen -> {
            return decided(chosen, took);
          }
          case Ballot.Result.Aborted aborted -> backOff(aborted.scan(), took);
        }
      }
    }

    private long highestLver;

    private void raiseTo(long seen) {
      lver = Long.compareUnsigned(seen, lver) > 0 ? seen : lver;
    }

    /**
     * Refuses if the caller asked for a version, and hosts have gone beyond it while the leader
     * record was set back.
     */
    private void refuseOtherVersion() throws AcquireException {
      if (terms.has(Term.WANTED_LVER) && lver != terms.get(Term.WANTED_LVER) + 1) {
        throw disks.refused(
            ErrorCode.ACQUIRE_LVER,
            "its leader record is out of date: other hosts have reached version "
                + Long.toUnsignedString(lver),
            start);
      }
    }

    private void backOff(Scan scan, long tookNanos) throws LeaseException {
      highestLver = scan.highestLver();
      highestSeen = scan.highestMbal();
      sharers = scan.sharers();
      foreign += scan.foreign() ? 1 : 0;
      if (foreign >= FOREIGN_LIMIT) {
        throw ErrorCode.DBLOCK_READ.fault(
            disks.name()
                + ": somebody else keeps writing to the sector of our host id "
                + env.member().hostId());
      }
      pause(tookNanos);
      mbal = BallotNumber.retry(mbal, highestSeen, start.maxHosts(), env.member().hostId());
    }

    private void pause(long tookNanos) throws LeaseException {
      refuseIfCancelled();
      if (!pause.sleep(backOff.next(tookNanos))) {
        throw cancellation();
      }
    }

    /**
     * Evaluates a leader record that has changed: returns our win, throws if another host has won,
     * or returns empty to start again.
     */
    private Optional<Won> outcomeSeenIn(LeaderRecord now) throws AcquireException {
      if (now.lver() != lver || now.isFree()) {
        // If the record of our version is free, its owner has already released the lease
        // (docs/spec/algorithms.md 8, item 17).
        return Optional.empty();
      }
      if (now.ownerId() != env.member().hostId()) {
        throw disks.refused(ErrorCode.ACQUIRE_OWNED, "another host has just taken it", now);
      }
      // We hold the lease only if the winning value is one that we proposed in this campaign.
      boolean proposed =
          new Proposal(now.ownerId(), now.ownerGeneration(), now.timestamp()).equals(proposal);
      return proposed
          ? Optional.of(new Won(now, footprint.own(), sharers, highestSeen))
          : Optional.empty();
    }

    private Optional<Won> decided(Ballot.Result.Chosen chosen, long tookNanos)
        throws LeaseException {
      Dblock dblock = chosen.dblock();
      boolean ours = Proposal.of(dblock).equals(proposal);
      boolean givenUp = dblock.inp() == env.member().hostId() || chosen.ownerReleased();
      if (!ours) {
        // The winner may have written, used and freed the record long ago: do not set it back.
        LeaderRecord now = givenUp ? disks.readLeader() : leaderByWinner(tookNanos);
        if (!now.equals(start)) {
          return outcomeSeenIn(now);
        }
      }
      LeaderRecord leader = leaderFor(chosen, ours);
      requireSharersInSight(start, leader, chosen.scan().sharers());
      if (dblock.inp() == env.member().hostId()) {
        footprint.namedByLeader();
      }
      disks.writeLeader(leader);
      if (ours) {
        return Optional.of(
            new Won(leader, dblock, chosen.scan().sharers(), chosen.scan().highestMbal()));
      }
      if (givenUp) {
        // The chosen value was given up, by an earlier attempt of ours or by its owner. Its version
        // had to be completed, and now we can try for the next one.
        return Optional.empty();
      }
      throw disks.refused(ErrorCode.ACQUIRE_OTHER, "the ballot gave it to another host", leader);
    }

    /**
     * Reads the leader record after giving the winner time to write it. We write it on the winner's
     * behalf only if the winner does not, and so may be dead: each such write could hang, land much
     * later, and set the record back.
     */
    private LeaderRecord leaderByWinner(long tookNanos) throws LeaseException {
      LeaderRecord now = disks.readLeader();
      for (int polls = 0; polls < WINNER_POLLS && now.equals(start); polls++) {
        pause(tookNanos);
        now = disks.readLeader();
      }
      return now;
    }

    private LeaderRecord leaderFor(Ballot.Result.Chosen chosen, boolean ours) {
      Dblock dblock = chosen.dblock();
      // If a host above num_hosts has used the lease, num_hosts was raised and then set back.
      long seen = chosen.scan().highestHost();
      long numHosts = seen > start.numHosts() ? seen : 0;
      return start.paxosOwned(
          lver,
          dblock.inp(),
          dblock.inp2(),
          Math.max(1, dblock.inp3()),
          env.member().hostId(),
          env.member().generation(),
          env.clock().monotonicSeconds(),
          terms.mode() == HoldMode.SHARED,
          ours && terms.has(Term.NEW_NUM_HOSTS) ? terms.get(Term.NEW_NUM_HOSTS) : numHosts);
    }
  }

  /**
   * Refuses a num_hosts that would hide a live shared holder, because the next owner scans only
   * that many sectors.
   */
  private void requireSharersInSight(LeaderRecord start, LeaderRecord leader, HostBitmap sharing)
      throws LeaseException {
    List<Long> living = new SharedHolders(disks, env).liveHolders(sharing.above(leader.numHosts()));
    if (!living.isEmpty()) {
      throw terms.mode() == HoldMode.EXCLUSIVE
          ? Acquisition.sharedBy(living, start, disks)
          : disks.refused(
              ErrorCode.EINVAL,
              "num_hosts %s would hide hosts that hold it shared and may be alive: %s"
                  .formatted(leader.numHosts(), living),
              start);
    }
  }

  private void refuseIfCancelled() throws LeaseException {
    if (pause.isCancelled()) {
      throw cancellation();
    }
  }

  private LeaseException cancellation() {
    return ErrorCode.EPERM.fault(disks.name() + ": the acquisition was cancelled");
  }
}
