// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.lease.Ballot.Proposal;
import dev.leasehold.ondisk.Dblock;
import java.util.Optional;

/**
 * What an acquisition has left on the disk so far, so that it can be continued or retracted
 * (docs/spec/algorithms.md 3.6).
 */
final class Footprint {
  private final Member member;
  private Dblock own = Dblock.EMPTY;
  private boolean wroteOwn;
  private boolean proposedUs;
  private long latestProposal;
  private boolean namedByLeader;

  /** Creates the footprint of an acquisition that has written nothing yet. */
  Footprint(Member member) {
    this.member = member;
  }

  /** Records our dblock as it was found on the disk. */
  void found(Dblock dblock) {
    own = dblock;
    remember(dblock);
  }

  /** Records a dblock that we are about to write. It may be on the disk even if the write fails. */
  void wrote(Dblock dblock) {
    own = dblock;
    wroteOwn = true;
    // The flag stays true even if we adopt another value later, because a host that has read our
    // proposal may still commit it.
    proposedUs |= proposesUs(dblock);
    remember(dblock);
  }

  private boolean proposesUs(Dblock dblock) {
    return dblock.inp() == member.hostId() && dblock.bal() != 0;
  }

  private void remember(Dblock dblock) {
    if (dblock.inp() == member.hostId() && dblock.inp2() == member.generation()) {
      latestProposal = Math.max(latestProposal, dblock.inp3());
    }
  }

  /**
   * Records that the leader record names us, or is about to, although no process here holds the
   * lease.
   */
  void namedByLeader() {
    namedByLeader = true;
  }

  /** Records that we wrote our name into the leader record without a ballot. */
  void tookLeader() {
    wroteOwn = true;
    namedByLeader = true;
  }

  /**
   * Returns the value that we accepted in an earlier ballot for a version.
   *
   * @return our last dblock, if it is for that version and has a value
   */
  Optional<Dblock> accepted(long lver) {
    boolean has = own.lver() == lver && own.bal() != 0 && own.inp() != 0 && own.isValid();
    return has ? Optional.of(own) : Optional.empty();
  }

  /** Our dblock as it is on the disk, as far as known. */
  Dblock own() {
    return own;
  }

  /** Whether we wrote anything that other hosts may act on. */
  boolean wroteOwn() {
    return wroteOwn;
  }

  /**
   * Whether other hosts may take us for the owner, now or after a slow host has set the leader
   * record back to a version for which we once proposed ourselves. sanlock retracts only while
   * nobody has won that version (docs/spec/algorithms.md 3.6). We always retract, because a lost
   * proposal without RELEASED could block the lease.
   */
  boolean needsRetract() {
    boolean proposesUs = proposedUs || proposesUs(own);
    return wroteOwn && (proposesUs || namedByLeader);
  }

  /**
   * Proposes us as the owner, with a timestamp later than that of every earlier proposal known
   * here. A value that an earlier attempt proposed and gave up must never be mistaken for a new
   * one, because other hosts may have moved on to the next version on the strength of its RELEASED
   * flag.
   *
   * @param now CLOCK_MONOTONIC seconds
   */
  Proposal freshProposal(long now) {
    long unused = latestProposal >= now ? latestProposal + 1 : now;
    return new Proposal(member.hostId(), member.generation(), Math.max(1, unused));
  }
}
