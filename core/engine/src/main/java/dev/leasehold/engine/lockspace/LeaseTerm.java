// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.RenewalTerms;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.OutageTerms;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;

/**
 * Tracks when this host's delta lease in one lockspace expires (docs/internals/outage-design.md).
 * In sanlock's format that is 8 io timeouts (8N) after the last renewal. A delta lease that states
 * {@link OutageTerms} is good for their short time, and can be prolonged up to their long time for
 * as long as every witness promises to wait.
 *
 * <p>The expiry time (the "end") never moves to an earlier time, and is never more than the short
 * time ahead. So an end that the watchdog, the guard process or the journal was told stays safe,
 * however late they learn of a change.
 *
 * <p>Times are boot-time nanoseconds. Thread-safe.
 */
final class LeaseTerm implements RenewalTerms {
  private static final long SECOND = 1_000_000_000L;

  /**
   * The credit of a witness that has sent its farewell. It does not expire, but the next renewal
   * revokes it.
   */
  private static final long NO_EXPIRY = Long.MAX_VALUE;

  /** The number of most recent rounds of questions to which answers are accepted. */
  private static final int OPEN_ROUNDS = 8;

  /**
   * How the next renewals are to be written.
   *
   * @param terms empty for none
   */
  record RenewalFormat(boolean hasLeaseholdFormat, Optional<OutageTerms> terms) {}

  /** One round of questions: the same question, sent to all witnesses. */
  private record Round(long nonce, long sentAt, Duration length) {}

  private final Timing timing;
  private final Clock clock;

  /**
   * The credit of each witness that counts: the time until which that witness is certain to treat
   * our lease as valid.
   */
  private final Map<Long, Long> credits = new TreeMap<>();

  private final Deque<Round> rounds = new ArrayDeque<>();

  /**
   * The strictest outage terms of all our delta records that may be on the disk; empty if one of
   * those records may have no terms.
   */
  private Optional<OutageTerms> counted = Optional.empty();

  /**
   * How the next renewals are to be written; empty while the record is to keep the format and terms
   * that it has.
   */
  private Optional<RenewalFormat> nextFormat = Optional.empty();

  /**
   * Whether this daemon has read or written its delta lease on the storage. From then on the terms
   * in the notes on the host's own disk are outdated, and are ignored.
   */
  private boolean knowsRecord;

  private boolean isFrozen;
  private long renewed;
  private long end = Long.MIN_VALUE;
  private long expirySeconds;

  LeaseTerm(Timing timing, Clock clock) {
    this.timing = timing;
    this.clock = clock;
  }

  // ---- after a restart ----

  /**
   * After a restart, takes the last renewal and the end of the lease from the journal of the
   * previous daemon.
   */
  synchronized void resume(Resumption.Joined noted) {
    renewed = noted.renewed().bootNanos();
    end = noted.validUntil().orElse(renewed + timing.renewalFail().toNanos());
    expirySeconds =
        noted.validUntil().isPresent()
            ? noted.expirySeconds(clock)
            : noted.renewed().timestamp() + timing.renewalFail().toSeconds();
  }

  /**
   * Obeys the terms from the {@code WitnessNotes} on this host's local disk, until the delta record
   * itself can be read.
   */
  synchronized void recall(OutageTerms noted) {
    if (!knowsRecord) {
      counted = Optional.of(noted);
      noted.witnesses().forEach(witness -> credits.put(witness, end));
    }
  }

  // ---- renewals ----

  /** The terms that may be on the disk now or after the next renewal, at their strictest. */
  synchronized Optional<OutageTerms> possible() {
    return nextFormat.map(next -> OutageTerms.strictest(counted, next.terms())).orElse(counted);
  }

  /**
   * Sets how the next renewals are written. The witness notes on this host's local disk must
   * already allow for that.
   */
  synchronized void setNextFormat(RenewalFormat next) {
    nextFormat = Optional.of(next);
  }

  /** Whether the next renewal is going to be written in this way. */
  synchronized boolean isNextFormat(RenewalFormat next) {
    return nextFormat.equals(Optional.of(next));
  }

  @Override
  public synchronized long runsOut() {
    return end;
  }

  /**
   * Gives a renewal its format and terms. A witness counts from the moment at which a write that
   * names it begins.
   */
  @Override
  public synchronized LeaderRecord state(LeaderRecord renewal, long bootNanos) {
    RenewalFormat next =
        nextFormat.orElse(new RenewalFormat(renewal.hasLeaseholdFormat(), renewal.outageTerms()));
    // The short time is lowered only in steps, so that no record states an earlier end than the
    // watchdog was told.
    int granted = timing.shortTimeFor(Duration.ofNanos(Math.max(0, end - bootNanos)));
    if (next.terms().isEmpty()
        && renewal.hasLeaseholdFormat()
        && granted > timing.renewalFail().toSeconds()) {
      // A record without terms is good for only 8N, so the terms cannot end yet.
      next = new RenewalFormat(true, Optional.of(new OutageTerms(granted, granted, Set.of())));
    }
    Optional<OutageTerms> terms =
        next.terms().map(it -> it.withShortTime(Math.max(it.shortTime(), granted)));
    counted = OutageTerms.strictest(counted, terms);
    long safeUntil = bootNanos + validFor(terms).toNanos();
    // The renewal revokes every farewell, and voids the answers that are still on their way. That
    // is necessary because the next owner of a departed witness's host id judges us by the short
    // time again once it has seen two renewals.
    credits.replaceAll((_, credit) -> Math.min(credit, safeUntil));
    rounds.clear();
    terms.ifPresent(it -> it.witnesses().forEach(named -> credits.putIfAbsent(named, safeUntil)));
    return next.hasLeaseholdFormat() ? renewal.inLeaseholdFormat(terms) : renewal.inSanlockFormat();
  }

  /** Records that this hold is the one on the disk. Only now are its former witnesses dropped. */
  synchronized void confirmed(DeltaHold hold) {
    Duration validFor = validFor(hold.terms());
    long safeUntil = hold.bootNanos() + validFor.toNanos();
    Set<Long> witnesses = hold.terms().map(OutageTerms::witnesses).orElse(Set.of());
    knowsRecord = true;
    counted = hold.terms();
    credits.keySet().retainAll(witnesses);
    witnesses.forEach(witness -> credits.merge(witness, safeUntil, Math::max));
    renewed = hold.bootNanos();
    end = Math.max(end, safeUntil);
    expirySeconds = Math.max(expirySeconds, hold.timestamp() + validFor.toSeconds());
  }

  private Duration validFor(Optional<OutageTerms> terms) {
    return terms.map(it -> timing.reliableFor(it.shortTime())).orElse(timing.renewalFail());
  }

  // ---- promises ----

  /**
   * Records that a round of questions is being sent to all witnesses.
   *
   * @return the length of the promise to ask for. It is the {@link #pace}, because a restarted
   *     witness assumes that it has given no promise longer than that
   */
  synchronized Duration asking(long nonce) {
    rounds.addLast(new Round(nonce, clock.bootNanos(), pace()));
    if (rounds.size() > OPEN_ROUNDS) {
      rounds.removeFirst();
    }
    return pace();
  }

  /**
   * Credits the promise of a witness from the moment at which its question was sent. The promise of
   * a host that is no witness gives no credit.
   *
   * @return false if the answer fits no open question
   */
  synchronized boolean onAnswer(PromiseMessage.Answer answer) {
    Optional<Round> round = rounds.stream().filter(it -> it.nonce() == answer.nonce()).findAny();
    if (round.isEmpty()) {
      return false;
    }
    long length = Math.min(answer.length().toNanos(), round.get().length().toNanos());
    boolean isFarewell = answer.verdict() == PromiseMessage.AnswerKind.FAREWELL;
    long until = isFarewell ? NO_EXPIRY : round.get().sentAt() + length;
    credits.computeIfPresent(answer.witness(), (_, credit) -> Math.max(credit, until));
    return true;
  }

  /** Whether a witness has left, and need not answer any more. */
  synchronized boolean hasFarewellOf(long witness) {
    return credits.getOrDefault(witness, 0L) == NO_EXPIRY;
  }

  /**
   * Postpones the end as far as the witnesses and the long time allow, if a renewal is overdue.
   *
   * @return whether the end has moved
   */
  synchronized boolean prolong() {
    long seconds = clock.monotonicSeconds();
    long now = clock.bootNanos();
    if (counted.isEmpty() || isFrozen || now >= end || !isOverdue()) {
      return false;
    }
    long step = now + pace().toNanos();
    long allowed = credits.values().stream().reduce(Math.min(step, limit()), Math::min);
    if (allowed <= end) {
      return false;
    }
    end = allowed;
    expirySeconds = Math.max(expirySeconds, seconds + (end - now) / SECOND);
    return true;
  }

  /** Stops all further prolonging, because the lease is lost. */
  synchronized void freeze() {
    isFrozen = true;
  }

  // ---- queries ----

  synchronized boolean isFrozen() {
    return isFrozen;
  }

  /** The terms that this host obeys; empty if its lease is good for 8N after a renewal. */
  synchronized Optional<OutageTerms> counted() {
    return counted;
  }

  /**
   * The short time, but at most 8N. Renewals, warnings and promises follow this time, so that a
   * longer short time delays nothing but the end of the lease.
   */
  synchronized Duration pace() {
    return Collections.min(List.of(validFor(counted), timing.renewalFail()));
  }

  /** When the long time of the outage terms is over; without terms, when the lease expires. */
  synchronized long limit() {
    return counted.map(terms -> renewed + terms.longTime() * SECOND).orElse(end);
  }

  /** The time since the last successful renewal began. */
  synchronized Duration unrenewed() {
    return Duration.ofNanos(clock.bootNanos() - renewed);
  }

  /**
   * Whether a renewal is overdue. It is due after a quarter of the {@link #pace}, and overdue after
   * three eighths.
   */
  synchronized boolean isOverdue() {
    return clock.bootNanos() - renewed > pace().toNanos() * 3 / 8;
  }

  /** The end of the lease for the watchdog, in whole seconds of CLOCK_MONOTONIC. */
  synchronized long expirySeconds() {
    return expirySeconds;
  }

  /** The end for the journal; empty if it is simply 8N after the last renewal. */
  synchronized OptionalLong validUntil() {
    boolean isUsual = counted.isEmpty() && end == renewed + timing.renewalFail().toNanos();
    return isUsual ? OptionalLong.empty() : OptionalLong.of(end);
  }
}
