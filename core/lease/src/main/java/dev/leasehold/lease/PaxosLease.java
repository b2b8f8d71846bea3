// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.lease.AcquireTerms.Term;
import dev.leasehold.lease.PaxosRelease.LeaderPart;
import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ModeBlock;
import dev.leasehold.ondisk.Name;
import java.util.List;
import java.util.Optional;

/**
 * The lease of one resource, by Disk Paxos (docs/spec/algorithms.md 3). One object per resource of
 * this host; it remembers what is held and what the last ballot left on the disk.
 *
 * <p>Every transfer has the io timeout as its deadline. The caller has made sure that no other task
 * on this host works on the same lease (docs/spec/algorithms.md 3.7), and checks once more that the
 * lockspace is valid before it reports a lease as held. Not thread-safe: one call at a time.
 */
public final class PaxosLease {
  private static final int MAX_DISKS = 4;

  private final LeaseEnvironment env;
  private final DiskSet disks;
  private Optional<PaxosHold> hold = Optional.empty();
  private Optional<PendingRelease> pending = Optional.empty();

  /**
   * Creates a lease on open disks.
   *
   * @param resource the name of the resource
   * @param disks 1 to 4 disks, all with the same content; only the first disk has the request
   *     record and the lock value block
   * @param firstGuess sizes to assume for the first read: those of the lockspace. The sizes in the
   *     leader record override them
   * @param env the joined lockspace
   * @throws LeaseException ERANGE unless there are 1 to 4 disks
   */
  public PaxosLease(Name resource, List<LeaseDisk> disks, Geometry firstGuess, LeaseEnvironment env)
      throws LeaseException {
    if (disks.isEmpty() || disks.size() > MAX_DISKS) {
      throw ErrorCode.ERANGE.fault("a lease has 1 to " + MAX_DISKS + " disks, not " + disks.size());
    }
    this.env = env;
    this.disks = new DiskSet(disks, resource, firstGuess, env);
  }

  /**
   * Adopts a lease that this host holds already: one that was born held ({@link PreacquiredLease}),
   * or one that was held before a restart of this program. Nothing is read or written.
   *
   * @throws IllegalStateException if the lease is already held
   */
  public void adopt(PaxosHold taken) {
    requireNotHeld();
    disks.adopt(taken.geometry(), taken.leader());
    hold = Optional.of(taken);
  }

  /**
   * Resumes the lease that a previous process held. That process must have exited and have been the
   * same member of the lockspace, and none of its writes may be in flight. This method only reads.
   *
   * @param mode the mode in which that process held the lease, or was acquiring it
   * @param pause ends the wait for a host that may own the lease only for a moment
   * @return what is held now; empty if the lease is not that member's or was being released, and
   *     then {@link #takeBack} cleans up. If the leader record of a shared lease names another
   *     host, that host believed this one to be dead and has taken the lease
   * @throws LeaseException LEADER_*, DBLOCK_READ or an I/O error; the state of the lease is then
   *     unknown
   * @throws IllegalStateException if the lease is already held
   */
  public Optional<PaxosHold> resume(HoldMode mode, Pause pause) throws LeaseException {
    requireNotHeld();
    LeaderRecord leader = disks.readLeader();
    disks.adopt(leader);
    HostSector own = ownSector();
    boolean held =
        switch (mode) {
          case EXCLUSIVE -> isOurs(leader) && !isGivenBack(own.dblock(), leader);
          case SHARED ->
              own.mode().isShared() && own.mode().generation() == env.member().generation();
        };
    if (held) {
      LeaderRecord now =
          mode == HoldMode.SHARED
              ? new RivalOwner(disks, env, pause).settle(leader, own.dblock())
              : leader;
      hold =
          Optional.of(
              new PaxosHold(mode, now, own.dblock(), disks.geometry(), own.dblock().mbal()));
    }
    return hold;
  }

  /**
   * Whether a resumed lease may be another host's too, if the previous process died before it had
   * finished the acquisition. That process checks for rivals only after its last write: for live
   * sharers of an exclusive lease, and for later ballots beside a handover share.
   *
   * @throws LeaseException an I/O error; the answer is then unknown
   * @throws IllegalStateException if nothing is held
   */
  public boolean mayHaveRival() throws LeaseException {
    PaxosHold held = requireHeld();
    return held.mode() == HoldMode.SHARED
        ? held.isShareWithoutBallot()
        : !new SharedHolders(disks, env)
            .liveHolders(disks.sharers(held.leader().numHosts()))
            .isEmpty();
  }

  /**
   * Whether the previous process released the lease itself; otherwise another host took the lease
   * while it was held. Call this after {@link #resume} has returned empty.
   *
   * @param mode the mode in which that process held the lease
   * @throws LeaseException LEADER_*, DBLOCK_READ or an I/O error; the answer is then unknown
   */
  public boolean isGivenBack(HoldMode mode) throws LeaseException {
    LeaderRecord leader = disks.readLeader();
    boolean nobodySince =
        leader.isFree()
            && leader.writeId() == env.member().hostId()
            && leader.writeGeneration() == env.member().generation();
    // Our sector proves nothing for a shared lease: its dblock is always marked RELEASED, and
    // sanlock may clear the shared mark of a host that it believes to be dead.
    return nobodySince || (mode == HoldMode.EXCLUSIVE && ownSector().dblock().isReleased());
  }

  private boolean isOurs(LeaderRecord leader) {
    return !leader.isFree()
        && leader.ownerId() == env.member().hostId()
        && leader.ownerGeneration() == env.member().generation();
  }

  /**
   * Whether other hosts see this version as released: our dblock says RELEASED, or is for a later
   * version.
   */
  private static boolean isGivenBack(Dblock own, LeaderRecord leader) {
    int age = Long.compareUnsigned(own.lver(), leader.lver());
    return age > 0 || (own.isReleased() && age == 0);
  }

  /**
   * Reads our sector from the disk that has its newest copy. A process may have died between the
   * writes to two disks.
   */
  private HostSector ownSector() throws LeaseException {
    return disks.readHostSectors(env.member().hostId()).stream()
        .max((a, b) -> Long.compareUnsigned(a.dblock().mbal(), b.dblock().mbal()))
        .orElseThrow();
  }

  /**
   * Begins to retract what a previous process may have left on the disk: a proposal that other
   * hosts could still commit, or an unfinished release.
   *
   * @return the retraction, to be attempted until it is settled; empty if nothing was left
   * @throws LeaseException DBLOCK_READ or an I/O error
   * @throws IllegalStateException if the lease is held
   */
  public Optional<PendingRelease> takeBack() throws LeaseException {
    requireNotHeld();
    HostSector own = ownSector();
    boolean named = disks.swaps() && isOurs(disks.readLeader());
    if (own.dblock().isUnused() && !own.mode().isShared() && !named) {
      return Optional.empty();
    }
    PaxosRelease release = PaxosRelease.retract(disks, own.dblock(), ModeBlock.NONE);
    pending = Optional.of(new PendingRelease(release, () -> {}));
    return pending;
  }

  /**
   * Acquires the lease (docs/spec/algorithms.md 3.2, 3.7). May wait until an unresponsive owner is
   * provably dead, which takes 8 of the owner's io timeouts plus the watchdog fire timeout, or
   * longer if the owner states outage terms.
   *
   * @param pause ends every wait early when cancelled; the result is then EPERM (-1), as for a
   *     shutdown (docs/spec/algorithms.md 3.2)
   * @param listener is told which owner the acquisition waits for
   * @return what is held now; the caller checks the lockspace's validity before it relies on it
   * @throws AcquireException in every case that is not a success: ACQUIRE_*, EAGAIN (live shared
   *     holders, or an earlier release or retract of this object is not settled), EINVAL (terms),
   *     EPERM (cancelled), LEADER_*, DBLOCK_*, I/O, or what {@link ValidityCheck} threw
   * @throws IllegalStateException if the lease is already held
   */
  public PaxosHold acquire(AcquireTerms terms, Pause pause, OwnerWait.Listener listener)
      throws AcquireException {
    requireNotHeld();
    requireSettled();
    try {
      PaxosHold taken = new Acquisition(disks, env, pause, listener).run(terms);
      hold = Optional.of(taken);
      return taken;
    } catch (AcquireException e) {
      pending = e.retract();
      throw e;
    }
  }

  /**
   * Begins to release what is held; nothing happens on disk before {@link PendingRelease#attempt}.
   * From now on nothing is held as far as this object is concerned.
   *
   * @throws IllegalStateException if nothing is held
   */
  public PendingRelease release(ReleaseTerms terms) {
    PaxosHold held = requireHeld();
    hold = Optional.empty();
    pending.ifPresent(PendingRelease::supersede);
    PaxosRelease release =
        PaxosRelease.of(disks, held.dblock(), ModeBlock.NONE, leaderPart(held), terms);
    PendingRelease begun = new PendingRelease(release, () -> remember(release, held, terms));
    pending = Optional.of(begun);
    return begun;
  }

  /**
   * Continues a pending release or retraction of this lease after its disks were reopened. No write
   * may be in flight on the old disks. If the lease's name leads to another file by now, nothing is
   * written to that file, and the release is given up.
   *
   * @param begun the old release, which must not be attempted again
   * @return the release that replaces it
   * @throws IllegalStateException if the lease is held
   */
  public PendingRelease continueRelease(PendingRelease begun) {
    requireNotHeld();
    PendingRelease here = begun.on(disks);
    pending = Optional.of(here);
    return here;
  }

  private static LeaderPart leaderPart(PaxosHold held) {
    return switch (held.mode()) {
      case EXCLUSIVE -> new LeaderPart.Free(held.leader());
      // If the leader record is not free, a conversion failed half-way, and the release erases
      // everything (docs/spec/algorithms.md 3.8).
      case SHARED -> held.leader().isFree() ? new LeaderPart.Leave() : new LeaderPart.Retract();
    };
  }

  private void remember(PaxosRelease release, PaxosHold held, ReleaseTerms terms) {
    if (terms.rename().isEmpty()) {
      release.freed().ifPresent(leader -> disks.remember(new AcquireHint(leader, held.maxMbal())));
    }
  }

  /**
   * Makes a shared lease exclusive (docs/spec/algorithms.md 3.8). The caller has checked that no
   * other local holder shares it.
   *
   * @param ownerNoWait as {@link Term#OWNER_NO_WAIT}
   * @return what is held now
   * @throws AcquireException EALREADY if exclusive, EINVAL if not held, EAGAIN if other hosts share
   *     it and are alive, or any error of {@link #acquire}. The lease is still held shared. A
   *     pending {@link AcquireException#retract} also leaves it shared; a {@link #release}
   *     supersedes that retraction
   */
  public PaxosHold convertToExclusive(boolean ownerNoWait, Pause pause, OwnerWait.Listener listener)
      throws AcquireException {
    PaxosHold held = requireMode(HoldMode.SHARED);
    requireSettled();
    AcquireTerms terms =
        AcquireTerms.of(HoldMode.EXCLUSIVE)
            .with(Term.EXPECTED_NUM_HOSTS, held.leader().numHosts())
            .with(Term.OWNER_NO_WAIT, ownerNoWait ? 1 : 0);
    Conversion conversion = new Conversion(disks, held);
    try {
      conversion.toExclusive(new Acquisition(disks, env, pause, listener), terms);
    } catch (AcquireException e) {
      pending = e.retract();
      throw e;
    } finally {
      hold = Optional.of(conversion.hold());
    }
    Acquisition.ensureStillValid(env);
    return requireHeld();
  }

  /**
   * Makes an exclusive lease shared (docs/spec/algorithms.md 3.8).
   *
   * @param lvb a new lock value block to write before the conversion
   * @return what is held now
   * @throws AcquireException EALREADY if shared, EINVAL if not held, RELEASE_LVER, RELEASE_OWNER,
   *     LEADER_*, I/O. What is on disk is then between the two modes: the caller keeps the lease,
   *     must assume that it has at most shared mode, and its release erases everything
   */
  public PaxosHold convertToShared(Optional<byte[]> lvb, Pause pause) throws AcquireException {
    PaxosHold held = requireMode(HoldMode.EXCLUSIVE);
    Conversion conversion = new Conversion(disks, held);
    try {
      conversion.toShared(lvb, pause);
    } finally {
      hold = Optional.of(conversion.hold());
    }
    Acquisition.ensureStillValid(env);
    return requireHeld();
  }

  /** The current hold, or empty if the lease is not held. */
  public Optional<PaxosHold> hold() {
    return hold;
  }

  /** Takes over the {@link #hint} of an earlier object for the same lease. */
  public void remember(AcquireHint release) {
    disks.remember(release);
  }

  /**
   * The hint that speeds up the next acquisition. It is present after a complete release by this
   * host. The next acquisition with this object uses it automatically, and consumes it whatever the
   * outcome.
   */
  public Optional<AcquireHint> hint() {
    return disks.hint();
  }

  /**
   * Reads the lock value block of a held lease (docs/spec/algorithms.md 5.7).
   *
   * @return one sector
   * @throws LeaseException EINVAL if the lease has no room for it; an I/O error
   * @throws IllegalStateException if nothing is held
   */
  public byte[] readLvb() throws LeaseException {
    requireHeld();
    return disks.readLvb();
  }

  private void requireNotHeld() {
    if (hold.isPresent()) {
      throw new IllegalStateException(disks.name() + " is held already");
    }
  }

  private PaxosHold requireHeld() {
    return hold.orElseThrow(() -> new IllegalStateException(disks.name() + " is not held"));
  }

  private PaxosHold requireMode(HoldMode mode) throws AcquireException {
    if (hold.isEmpty()) {
      throw refused(ErrorCode.EINVAL, "it is not held");
    }
    if (hold.get().mode() != mode) {
      throw refused(ErrorCode.EALREADY, "it is held in that mode already");
    }
    return hold.get();
  }

  private void requireSettled() throws AcquireException {
    if (pending.filter(release -> !release.settled()).isPresent()) {
      throw refused(ErrorCode.EAGAIN, "an earlier release of it is not settled yet");
    }
  }

  private AcquireException refused(ErrorCode code, String why) {
    return new AcquireException(code, disks.name() + ": " + why, Optional.empty());
  }
}
