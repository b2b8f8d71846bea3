// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.lease.AcquireTerms.Term;
import dev.leasehold.lease.PaxosAcquire.Won;
import dev.leasehold.lease.PaxosRelease.LeaderPart;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ModeBlock;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * An acquisition as a whole: the core ({@link PaxosAcquire}), and then what makes an exclusive or a
 * shared lease of it (docs/spec/algorithms.md 3.7). If it fails, it takes back what would let
 * others make us the owner (3.6).
 */
record Acquisition(DiskSet disks, LeaseEnvironment env, Pause pause, OwnerWait.Listener listener) {

  private static final Duration FIRST_WAIT = Duration.ofMillis(20);

  PaxosHold run(AcquireTerms terms) throws AcquireException {
    PaxosHold taken =
        switch (terms.mode()) {
          case EXCLUSIVE -> exclusive(core(terms, ModeBlock.NONE, new Footprint(env.member())));
          case SHARED -> shared(terms);
        };
    ensureStillValid(env);
    return taken;
  }

  /** If not, it is too late to take anything back: the leases of this host are void as a whole. */
  static void ensureStillValid(LeaseEnvironment env) throws AcquireException {
    try {
      env.validity().ensureValid();
    } catch (LeaseException e) {
      throw failed(e);
    }
  }

  /**
   * Also the first half of a conversion. If it fails, a proposal of ours that may still win is
   * taken back.
   *
   * @param ownMode what our sector is to say beside the dblock
   */
  Won core(AcquireTerms terms, ModeBlock ownMode, Footprint footprint) throws AcquireException {
    BackOff backOff = new BackOff(env.random(), Duration.ZERO); // as long as the first try takes
    try {
      return new PaxosAcquire(disks, env, terms, ownMode, footprint, pause, listener, backOff)
          .run();
    } catch (LeaseException e) {
      throw footprint.needsRetract()
          ? takeBack(e, PaxosRelease.retract(disks, footprint.own(), ownMode))
          : failed(e);
    }
  }

  // --- exclusive -------------------------------------------------------------------------------

  private PaxosHold exclusive(Won won) throws AcquireException {
    try {
      requireUnshared(won);
    } catch (LeaseException e) {
      throw takeBack(e, release(won, ModeBlock.NONE));
    }
    return new PaxosHold(
        HoldMode.EXCLUSIVE, won.leader(), won.dblock(), disks.geometry(), won.maxMbal());
  }

  /** Also the second half of a conversion. */
  void requireUnshared(Won won) throws LeaseException {
    List<Long> living = new SharedHolders(disks, env).living(won.sharers());
    if (!living.isEmpty()) {
      throw sharedBy(living, won.leader(), disks);
    }
  }

  /** Others hold it shared and live. */
  static AcquireException sharedBy(List<Long> living, LeaderRecord leader, DiskSet disks) {
    return disks.refused(
        ErrorCode.EAGAIN, "it is held shared by hosts that may be alive: " + living, leader);
  }

  // --- shared ----------------------------------------------------------------------------------

  /** Several tries, because every other shared acquisition is an exclusive owner for a moment. */
  private PaxosHold shared(AcquireTerms terms) throws AcquireException {
    BackOff backOff = new BackOff(env.random(), FIRST_WAIT);
    int retries = 0;
    while (true) {
      try {
        return share(core(terms, ModeBlock.NONE, new Footprint(env.member())));
      } catch (AcquireException e) {
        if (!mayBeMomentary(e)) {
          throw e;
        }
        if (retries == terms.get(Term.SHARED_RETRIES)) {
          throw isMomentary(e) ? retriesUsedUp(e) : e;
        }
        retries++;
        if (pause.calledOff() || !pause.sleep(backOff.next(0))) {
          throw e;
        }
      }
    }
  }

  /** A lost ballot says nothing of how long the winner will stay (8, item 17): look again. */
  private static boolean mayBeMomentary(AcquireException e) {
    return e.retract().isEmpty()
        && switch (e.code()) {
          case ACQUIRE_OWNED, ACQUIRE_OTHER -> true;
          case ACQUIRE_IDLIVE -> isMomentary(e) || isWrittenForAnother(e);
          default -> false;
        };
  }

  private static boolean isMomentary(AcquireException e) {
    return e.leader()
        .filter(leader -> leader.isFree() || leader.hasFlag(LeaderRecord.SHORT_HOLD))
        .isPresent();
  }

  /** Who commits another host's value does not know whether that host only wants to share it. */
  private static boolean isWrittenForAnother(AcquireException e) {
    return e.leader().filter(leader -> leader.writeId() != leader.ownerId()).isPresent();
  }

  private AcquireException retriesUsedUp(AcquireException last) {
    String words = disks.name() + ": other hosts kept taking it for a moment";
    return new AcquireException(ErrorCode.ACQUIRE_SHRETRY, words, last.leader());
  }

  private PaxosHold share(Won won) throws AcquireException {
    PaxosRelease release = release(won, ModeBlock.shared(env.member().generation()));
    try {
      release.run();
    } catch (LeaseException e) {
      throw takeBack(e, PaxosRelease.retract(disks, won.dblock(), ModeBlock.NONE));
    }
    LeaderRecord leader = release.freed().orElseGet(() -> asFreed(won.leader(), env));
    return new PaxosHold(
        HoldMode.SHARED, leader, won.dblock().released(), disks.geometry(), won.maxMbal());
  }

  private PaxosRelease release(Won won, ModeBlock mode) {
    LeaderPart free = new LeaderPart.Free(won.leader());
    return PaxosRelease.of(disks, won.dblock(), mode, free, ReleaseTerms.PLAIN);
  }

  /** A record that another host wrote for us, as it would be if we had freed it. */
  static LeaderRecord asFreed(LeaderRecord leader, LeaseEnvironment env) {
    return PaxosRelease.asFreed(leader, env, Optional.empty());
  }

  // --- taking back what failed, also for conversions -------------------------------------------

  /** A failure after which nothing has to be taken back. */
  static AcquireException failed(LeaseException cause) {
    return new AcquireException(cause, Optional.empty());
  }

  /**
   * Something failed: makes one attempt of {@code release}. The caller is told of the first fault,
   * and of the release if it is not done yet.
   */
  static AcquireException takeBack(LeaseException cause, PaxosRelease release) {
    if (cause instanceof NotValidException) {
      return failed(cause);
    }
    PendingRelease retract = new PendingRelease(release, () -> {});
    retract.attempt();
    return new AcquireException(cause, retract.settled() ? Optional.empty() : Optional.of(retract));
  }
}
