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
 * An acquisition as a whole: the core ({@link PaxosAcquire}), and then the steps that turn the won
 * ballot into an exclusive or a shared lease (docs/spec/algorithms.md 3.7). A failed acquisition
 * retracts whatever would let other hosts make us the owner (docs/spec/algorithms.md 3.6).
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

  /**
   * Throws if our host lease has expired. Nothing is retracted then, because all leases of this
   * host are void.
   */
  static void ensureStillValid(LeaseEnvironment env) throws AcquireException {
    try {
      env.validity().ensureValid();
    } catch (LeaseException e) {
      throw failed(e);
    }
  }

  /**
   * Runs {@link PaxosAcquire}; this is also the first half of a conversion. On failure, a proposal
   * of ours that may still win is retracted.
   *
   * @param ownMode the mode block to write beside our dblock
   */
  Won core(AcquireTerms terms, ModeBlock ownMode, Footprint footprint) throws AcquireException {
    // The back-off grows with the number of tries.
    BackOff backOff = new BackOff(env.random(), Duration.ZERO, env.hosts().latency());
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

  /**
   * Throws EAGAIN if hosts that may be alive share the lease. This is also the second half of a
   * conversion.
   */
  void requireUnshared(Won won) throws LeaseException {
    List<Long> living = new SharedHolders(disks, env).liveHolders(won.sharers());
    if (!living.isEmpty()) {
      throw sharedBy(living, won.leader(), disks);
    }
  }

  /** The refusal for a lease that is shared by hosts that may be alive. */
  static AcquireException sharedBy(List<Long> living, LeaderRecord leader, DiskSet disks) {
    return disks.refused(
        ErrorCode.EAGAIN, "it is held shared by hosts that may be alive: " + living, leader);
  }

  // --- shared ----------------------------------------------------------------------------------

  /**
   * Acquires the lease shared. This may take several tries, because every other shared acquisition
   * owns the lease exclusively for a moment.
   */
  private PaxosHold shared(AcquireTerms terms) throws AcquireException {
    Optional<PaxosHold> handedOver =
        terms.has(Term.HANDOVER)
            ? new HandoverShare(disks, env, pause).take(terms)
            : Optional.empty();
    if (handedOver.isPresent()) {
      return handedOver.get();
    }
    Duration latency = env.hosts().latency();
    BackOff backOff = new BackOff(env.random(), FIRST_WAIT, latency);
    int retries = 0;
    while (true) {
      try {
        return share(core(terms, ModeBlock.NONE, new Footprint(env.member())));
      } catch (AcquireException e) {
        if (!mayBeTransient(e)) {
          throw e;
        }
        if (retries == terms.get(Term.SHARED_RETRIES)) {
          throw isTransient(e) ? retriesUsedUp(e) : e;
        }
        retries++;
        if (pause.isCancelled() || !pause.sleep(backOff.next(latency.toNanos()))) {
          throw e;
        }
      }
    }
  }

  /**
   * Whether the refusal is worth a retry. A lost ballot does not tell how long the winner will keep
   * the lease (docs/spec/algorithms.md 8, item 17).
   */
  private static boolean mayBeTransient(AcquireException e) {
    return e.retract().isEmpty()
        && switch (e.code()) {
          case ACQUIRE_OWNED, ACQUIRE_OTHER -> true;
          case ACQUIRE_IDLIVE -> isTransient(e) || isWrittenForAnother(e);
          default -> false;
        };
  }

  private static boolean isTransient(AcquireException e) {
    return e.leader()
        .filter(leader -> leader.isFree() || leader.hasFlag(LeaderRecord.SHORT_HOLD))
        .isPresent();
  }

  /**
   * Whether a third host wrote the leader record. That host cannot know whether the owner only
   * wants to share the lease, so the record may lack SHORT_HOLD.
   */
  private static boolean isWrittenForAnother(AcquireException e) {
    return e.leader().filter(leader -> leader.writeId() != leader.ownerId()).isPresent();
  }

  private AcquireException retriesUsedUp(AcquireException last) {
    String message = disks.name() + ": other hosts kept taking it for a moment";
    return new AcquireException(ErrorCode.ACQUIRE_SHRETRY, message, last.leader());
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

  /** Returns a leader record that another host wrote for us, as it would be if we had freed it. */
  static LeaderRecord asFreed(LeaderRecord leader, LeaseEnvironment env) {
    return PaxosRelease.asFreed(leader, env, Optional.empty());
  }

  // --- retracting after a failure, also for conversions ----------------------------------------

  /** Builds the exception for a failure after which nothing has to be retracted. */
  static AcquireException failed(LeaseException cause) {
    return new AcquireException(cause, Optional.empty());
  }

  /**
   * Makes one attempt of {@code release} after a failure. The returned exception has the original
   * fault, and the release if that is still pending.
   */
  static AcquireException takeBack(LeaseException cause, PaxosRelease release) {
    if (cause instanceof HostLeaseInvalidException) {
      return failed(cause);
    }
    PendingRelease retract = new PendingRelease(release, () -> {});
    retract.attempt();
    return new AcquireException(cause, retract.settled() ? Optional.empty() : Optional.of(retract));
  }
}
