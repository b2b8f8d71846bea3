// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.LossReason;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
import java.util.EnumSet;
import java.util.Optional;
import java.util.Set;

/**
 * Whether our host lease in one lockspace is still good: the judgement on which every grant hangs.
 *
 * <p>It is good until its {@link LeaseTerm} ends, which is usually 8N after the last successful
 * renewal. That is judged by the boot-time clock, which counts suspended time (safety rule 4 of
 * docs/design.md). CLOCK_MONOTONIC, by whose truncated seconds the watchdog expires, must agree:
 * should it ever reach the end first, that counts. Once it was found to be bad it stays bad,
 * whatever is renewed later. Thread-safe.
 */
final class HostLease {

  /** What tells that others may have taken our leases already. */
  private static final Set<ErrorCode> TAKEN =
      EnumSet.of(ErrorCode.RENEW_OWNER, ErrorCode.RENEW_DEAD_EXT);

  private final Timing timing;
  private final Clock clock;
  private final LeaseTerm term;
  private final Runnable onLoss;
  private DeltaHold hold;
  private long fedUntil;
  private long lastAttempt;
  private Optional<LeaseException> lastFailure = Optional.empty();
  private Optional<LeaseException> corrupt = Optional.empty();
  private Optional<Loss> loss = Optional.empty();
  private boolean renewedTooLate;
  private long missedNanos;

  /**
   * @param term knows of the join already
   * @param joined the hold that the join ended with
   * @param onLoss called once, without a lock, by whoever finds the loss; must not block
   */
  HostLease(Timing timing, Clock clock, LeaseTerm term, DeltaHold joined, Runnable onLoss) {
    this.timing = timing;
    this.clock = clock;
    this.onLoss = onLoss;
    this.hold = joined;
    this.term = term;
    this.fedUntil = term.runsOut();
    this.lastAttempt = joined.timestamp();
  }

  /** The last successful write. */
  synchronized DeltaHold hold() {
    return hold;
  }

  /** Boot-time nanoseconds at which the lease runs out unless it is renewed. */
  synchronized long expiresAt() {
    return term.runsOut() - missedNanos;
  }

  /** How long it is still good without another renewal; zero if it is not. */
  Duration remaining() {
    long left = expiresAt() - clock.bootNanos();
    return lost().isPresent() || left < 0 ? Duration.ZERO : Duration.ofNanos(left);
  }

  /** Why it was lost, if it was; looks at the clock first. */
  Optional<Loss> check() {
    long boot = clock.bootNanos();
    long monotonic = clock.monotonicSeconds();
    if (isExpired(boot, monotonic)) {
      lose(LossReason.EXPIRED, expiryWords(boot));
    }
    return lost();
  }

  private synchronized boolean isExpired(long boot, long monotonic) {
    return boot >= expiresAt() || monotonic > term.expirySeconds();
  }

  private synchronized String expiryWords(long boot) {
    boolean hangs = lastFailure.filter(f -> f.code() == ErrorCode.AIO_TIMEOUT).isPresent();
    return (hangs ? "the storage has not answered for " : "no renewal has succeeded for ")
        + HostStatusTable.seconds(boot - hold.bootNanos() + missedNanos)
        + " s"
        + missedWords()
        + lastFailure.filter(_ -> !hangs).map(why -> " (" + why.detail() + ")").orElse("");
  }

  private synchronized String missedWords() {
    return missedNanos == 0
        ? ""
        : "; for about "
            + HostStatusTable.seconds(missedNanos)
            + " s of that this machine stood still, and its clocks with it, as when a hypervisor"
            + " pauses it: other hosts have renewed meanwhile";
  }

  /** Why it was lost, if that was found; the clock is not looked at. */
  synchronized Optional<Loss> lost() {
    return loss;
  }

  /**
   * Returns if it is good at this moment.
   *
   * @throws LeaseException ENOSPC
   */
  void ensureValid(String lockspace) throws LeaseException {
    Optional<Loss> found = check();
    if (found.isPresent()) {
      throw ErrorCode.ENOSPC.fault("lockspace " + lockspace + " is lost: " + found.get().words());
    }
  }

  /** Gives it up for good; only the first reason counts. */
  void lose(LossReason reason, String words) {
    boolean taken =
        reason == LossReason.REPLACED
            || corrupted().map(fault -> TAKEN.contains(fault.code())).orElse(false);
    long now = clock.bootNanos();
    synchronized (this) {
      if (loss.isPresent()) {
        return;
      }
      loss = Optional.of(new Loss(reason, words, now, taken));
      term.freeze();
    }
    onLoss.run();
  }

  /**
   * This machine stood still since the last renewal, and none of its clocks counted that. If the
   * lease has run out by that, others may have taken our leases: how long it was is not known well
   * enough to grant a graceful period.
   *
   * @param time about how long
   */
  void missed(Duration time) {
    if (time.isZero() || !clock.mayStandStill()) {
      return;
    }
    synchronized (this) {
      missedNanos += time.toNanos();
      renewedTooLate |= clock.bootNanos() >= expiresAt();
    }
    check();
  }

  /** An attempt to renew begins. */
  void attempting() {
    long now = clock.monotonicSeconds();
    synchronized (this) {
      lastAttempt = now;
    }
  }

  /** A renewal reached the disk. */
  void renewed(DeltaHold next, boolean late) {
    long now = clock.bootNanos();
    boolean lapsed;
    synchronized (this) {
      // Judged against the success before: the pause may have been inside of this very renewal.
      lapsed = late || next.bootNanos() >= expiresAt();
      renewedTooLate |= now >= expiresAt() + fireNanos();
      if (lapsed || renewedTooLate) {
        term.freeze();
      }
      term.confirmed(next);
      hold = next;
      missedNanos = 0;
      lastFailure = Optional.empty();
    }
    if (lapsed) {
      lose(LossReason.EXPIRED, "the host lease had run out before it was renewed");
    }
  }

  /** A renewal failed; whether its write took effect is not known. */
  synchronized void failed(LeaseException cause) {
    lastFailure = Optional.of(cause);
  }

  /** Our record was overwritten. */
  void corrupted(LeaseException cause) {
    synchronized (this) {
      lastFailure = Optional.of(cause);
      corrupt = Optional.of(corrupt.orElse(cause));
    }
    lose(LossReason.CORRUPT, "our record was overwritten: " + cause.detail());
  }

  /** It had run out before a renewal could be written. */
  void expired() {
    lose(LossReason.EXPIRED, "the host lease ran out in a pause of this process");
  }

  /**
   * Whether others may have taken the leases in spite of the last renewal: before it reached the
   * disk, or because our record is not where they look. Then the watchdog is not fed any more.
   */
  synchronized boolean tooLateForWatchdog() {
    return renewedTooLate || loss.map(Loss::leasesMayBeTaken).orElse(false);
  }

  /** The watchdog has been told the present end of the lease. */
  synchronized void watchdogFed() {
    fedUntil = term.runsOut();
  }

  private long fireNanos() {
    return Duration.ofSeconds(timing.watchdogFire()).toNanos();
  }

  /** Boot-time nanoseconds at which the watchdog resets this host, unless it is fed or disarmed. */
  synchronized long resetAt() {
    return fedUntil + fireNanos();
  }

  /**
   * Whether others may take the leases soon or already: our record is not renewed in time, or is
   * not ours any more. False as long as it is renewed, also after the loss.
   */
  boolean isRunOut() {
    long boot = clock.bootNanos();
    long monotonic = clock.monotonicSeconds();
    boolean taken = lost().map(Loss::leasesMayBeTaken).orElse(false);
    return taken || corrupted().isPresent() || isExpired(boot, monotonic);
  }

  /** The first fault that showed our record overwritten. */
  synchronized Optional<LeaseException> corrupted() {
    return corrupt;
  }

  /** How the last attempt failed; empty if it did not. */
  synchronized Optional<LeaseException> lastFailure() {
    return lastFailure;
  }

  /** CLOCK_MONOTONIC seconds of the last attempt. */
  synchronized long lastAttempt() {
    return lastAttempt;
  }

  /**
   * Until when holders may stop in good order: 8N and the graceful period after the last success. A
   * renewal that succeeds after the loss moves it forward (docs/spec/algorithms.md 1.2), but only
   * if other hosts had not been free to take the leases before it; and not for ever, or a holder
   * that will not stop would keep the lockspace from being joined again: 8N and the graceful period
   * after the loss at the latest.
   *
   * @param gracePeriod g in seconds
   * @return boot-time nanoseconds; already past if there is no time left
   */
  synchronized long graceEnds(int gracePeriod) {
    if (tooLateForWatchdog()) {
      return loss.map(Loss::atBootNanos).orElse(hold.bootNanos());
    }
    long afterSuccess = timing.renewalFail().plusSeconds(gracePeriod).toNanos();
    long ends = expiresAt() + Duration.ofSeconds(gracePeriod).toNanos();
    return loss.map(lost -> Math.min(ends, lost.atBootNanos() + afterSuccess)).orElse(ends);
  }
}
