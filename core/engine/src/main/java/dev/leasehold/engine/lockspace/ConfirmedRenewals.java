// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.outage.PromiseMessage.RenewalAnswer;
import dev.leasehold.engine.outage.SplitNotes.StaleRecord;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.HostSighting;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.LeaderRecord;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * Decides whether the storage of one lockspace has split into replicas that no longer see each
 * other's writes (docs/internals/split-storage.md). It has split if another host has confirmed a
 * renewal over the network, and a read that began afterwards lacks that renewal.
 *
 * <p>Times are boot-time nanoseconds. Thread-safe. The {@link HostStatusTable} calls this class
 * under its own lock, so this class is given what that table has seen, and never calls it.
 */
final class ConfirmedRenewals {
  /** After the first question, the other hosts get this long to answer before any is found dead. */
  private static final Duration FIRST_ANSWER_TIMEOUT = Duration.ofSeconds(3);

  private record Heard(RenewalAnswer answer, long at) {}

  private final Clock clock;

  /** The last answer of each host. */
  private final Map<Long, Heard> latest = new TreeMap<>();

  /**
   * The confirmed renewals that no read has looked for yet. Only the oldest and the newest of each
   * host are kept. The oldest must stay, because a slow read may always be older than the newest.
   */
  private final Map<Long, List<Heard>> unchecked = new TreeMap<>();

  /** The records that lack a confirmed renewal. The storage is split while there is one. */
  private final Map<Long, StaleRecord> stale = new TreeMap<>();

  /** Until this time, the other hosts have had no chance to confirm a renewal. */
  private long uninformedUntil = Long.MIN_VALUE;

  /** When a host has last confirmed a renewal that it had not confirmed before. */
  private long newestAt = Long.MIN_VALUE;

  ConfirmedRenewals(Clock clock) {
    this.clock = clock;
  }

  /** Keeps all hosts from being found dead until {@link #recall} is called. */
  synchronized void awaitRecall() {
    uninformedUntil = Long.MAX_VALUE;
  }

  /** Adds the stale records that an earlier daemon has saved. */
  synchronized void recall(Set<StaleRecord> saved) {
    saved.forEach(record -> stale.putIfAbsent(record.hostId(), record));
    awaitFirstAnswers();
  }

  /** Keeps all hosts from being found dead until they have had the time to answer. */
  synchronized void awaitFirstAnswers() {
    uninformedUntil = clock.bootNanos() + FIRST_ANSWER_TIMEOUT.toNanos();
  }

  /** Records an answer to a recent question. */
  synchronized void onAnswer(RenewalAnswer answer) {
    long hostId = answer.witness().hostId();
    Heard heard = new Heard(answer, clock.bootNanos());
    Heard before = latest.put(hostId, heard);
    if (before == null
        || before.answer().timestamp() != answer.timestamp()
        || !before.answer().witness().equals(answer.witness())) {
      List<Heard> renewals = unchecked.computeIfAbsent(hostId, _ -> new ArrayList<>());
      if (renewals.size() == 2) {
        renewals.removeLast();
      }
      renewals.add(heard);
      newestAt = heard.at();
    }
  }

  /** The hosts whose records {@link #check} needs. */
  synchronized Set<Long> toCheck() {
    Set<Long> hostIds = new HashSet<>(unchecked.keySet());
    hostIds.addAll(stale.keySet());
    return hostIds;
  }

  /**
   * Compares a host's record with the renewals that the host had confirmed before the read.
   *
   * @param started when the read that found the record began, or an earlier time
   */
  synchronized void check(long hostId, HostSighting seen, long started) {
    LeaderRecord record = seen.record();
    StaleRecord current = new StaleRecord(hostId, record.ownerGeneration(), record.timestamp());
    if (!isHeld(record) || !current.equals(stale.get(hostId))) {
      stale.remove(hostId); // Its renewals have reappeared, or it is confirmed as fenced.
    }
    List<Heard> renewals = unchecked.getOrDefault(hostId, new ArrayList<>());
    while (!renewals.isEmpty() && renewals.getFirst().at() < started) {
      if (lacks(seen, renewals.removeFirst().answer())) {
        stale.put(hostId, current);
      }
    }
    if (renewals.isEmpty()) {
      unchecked.remove(hostId);
    }
  }

  /**
   * Whether a renewal has never reached this replica. A record also lacks a renewal if the late
   * write of another machine has replaced it, but that is no split. Such a record has another name
   * than the renewal of its generation, or it has an older generation and has just changed.
   */
  private static boolean lacks(HostSighting seen, RenewalAnswer renewal) {
    LeaderRecord record = seen.record();
    int age = Long.compareUnsigned(record.ownerGeneration(), renewal.witness().generation());
    boolean isEarlierRenewal =
        age == 0
            && record.resourceName().sameName(renewal.signature())
            && record.timestamp() < renewal.timestamp();
    return isHeld(record) && (isEarlierRenewal || (age < 0 && !seen.changedAtLastScan()));
  }

  /** Whether a record is that of a host which has joined, has not left, and is not fenced. */
  private static boolean isHeld(LeaderRecord record) {
    return !record.isFree() && !record.isClaim() && !record.hasFlag(LeaderRecord.DECLARED_DEAD);
  }

  synchronized boolean isStale(long hostId) {
    return stale.containsKey(hostId);
  }

  synchronized boolean isSplit() {
    return !stale.isEmpty();
  }

  /**
   * Whether a host must not count as dead yet, because it may be renewing on another replica: the
   * storage has split, no read has looked for its last confirmed renewal, or it has had no time to
   * answer.
   */
  synchronized boolean mayRenewUnseen(long hostId) {
    return isSplit() || unchecked.containsKey(hostId) || clock.bootNanos() < uninformedUntil;
  }

  synchronized Set<StaleRecord> stale() {
    return Set.copyOf(stale.values());
  }

  /** The last renewal that this member has confirmed; empty if it has never answered. */
  synchronized Optional<RenewalAnswer> lastAnswerOf(Member member) {
    return Optional.ofNullable(latest.get(member.hostId()))
        .map(Heard::answer)
        .filter(it -> it.witness().equals(member));
  }

  /** Whether any host has confirmed a new renewal after this time. */
  synchronized boolean hasAnyRenewedSince(long time) {
    return newestAt > time;
  }

  /** Whether a host has answered after this time. */
  synchronized boolean hasAnsweredSince(long hostId, long time) {
    Heard last = latest.get(hostId);
    return last != null && last.at() > time;
  }
}
