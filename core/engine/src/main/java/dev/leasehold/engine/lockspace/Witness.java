// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.outage.PromiseMessage.Answer;
import dev.leasehold.engine.outage.PromiseMessage.AnswerKind;
import dev.leasehold.engine.outage.PromiseMessage.Question;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Promises;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.OutageTerms;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * This host as a witness of the other hosts in one lockspace (docs/internals/outage-design.md). It
 * decides which promises are given, remembers them, and says which hosts may be judged by their
 * short time.
 *
 * <p>Safety depends on only two things here: a promise is recorded before it is sent, and a host
 * that may rely on a farewell is <em>doubted</em>, which means that its short time is not used. The
 * decision when to promise affects only availability.
 *
 * <p>Times are boot-time nanoseconds. Thread-safe. The {@link HostStatusTable} calls this class
 * under its own lock, so this class is given what that table has seen, and never calls it.
 */
final class Witness implements Promises {
  /**
   * After an outage, the clients of a file server reconnect at different times. This is the longest
   * delay that is allowed for.
   */
  private static final Duration RECONNECT = Duration.ofMinutes(3);

  /** A question may seem this much older than it is, since timestamps are whole seconds. */
  private static final Duration SLACK = Duration.ofSeconds(5);

  /**
   * A host stops relying on a farewell with the first renewal that it begins afterwards. The first
   * renewal that is seen may have begun before the farewell, so two must be seen.
   */
  private static final int RENEWALS_THAT_END_DOUBT = 2;

  /**
   * What this host has last read about the host that sent a question.
   *
   * @param since when its record was first seen with its current content
   * @param lastRead when its record was last read
   * @param isGone whether it has left, is fenced, or has been found dead
   */
  record Seen(LeaderRecord record, long since, long lastRead, boolean isGone) {}

  /**
   * A host that may rely on a farewell which was given under this host id.
   *
   * @param newest its newest record since the doubt began; empty before the first read
   * @param renewals how many newer records have followed the first record
   */
  private record Doubt(Optional<LeaderRecord> newest, int renewals) {
    static final Doubt NEW = new Doubt(Optional.empty(), 0);

    Doubt after(LeaderRecord record) {
      if (record.isClaim()) {
        // A claim, the record that a join writes, is not a renewal. It may even be a late write of
        // another machine.
        return this;
      }
      if (newest.isEmpty()) {
        return new Doubt(Optional.of(record), 0);
      }
      int age = Long.compareUnsigned(record.ownerGeneration(), newest.get().ownerGeneration());
      boolean isNewer = age > 0 || (age == 0 && record.timestamp() > newest.get().timestamp());
      return isNewer ? new Doubt(Optional.of(record), renewals + 1) : this;
    }
  }

  private final long ownHostId;
  private final Clock clock;
  private final long started;
  private final ConfirmedRenewals renewals;
  private final Map<Long, Long> promised = new TreeMap<>();
  private final Map<Long, Doubt> doubts = new TreeMap<>();

  /**
   * For each host whose disks are wanted, its record at that time. The entry no longer applies
   * after a renewal.
   */
  private final Map<Long, LeaderRecord> wanted = new TreeMap<>();

  /** For each host whose renewal is overdue, when it first said so. */
  private final Map<Long, Long> overdueSince = new TreeMap<>();

  /**
   * The hosts that are to get a farewell. They stay doubted for as long as this membership lasts.
   */
  private final Set<Long> parting = new TreeSet<>();

  /** The hosts that the saved witness notes list as doubted, and will continue to list. */
  private Set<Long> notedParting = Set.of();

  private boolean knowsDoubts;
  private boolean isAnnounced;
  private OptionalLong lastFault = OptionalLong.empty();

  Witness(long ownHostId, Clock clock) {
    this.ownHostId = ownHostId;
    this.clock = clock;
    this.started = clock.bootNanos();
    this.renewals = new ConfirmedRenewals(clock);
  }

  /** The renewals that the other hosts have confirmed over the network. */
  ConfirmedRenewals renewals() {
    return renewals;
  }

  // ---- what this host must wait for ----

  @Override
  public synchronized boolean isWitness(long hostId, OutageTerms terms) {
    return terms.witnesses().contains(ownHostId) && knowsDoubts && !doubted().contains(hostId);
  }

  /**
   * {@inheritDoc}
   *
   * <p>The result includes an assumed promise, because the previous owner of this host id may have
   * given promises until this membership began.
   */
  @Override
  public synchronized long promisedUntil(long hostId, LeaderRecord record) {
    long assumed =
        record
            .outageTerms()
            .map(terms -> started + limited(Duration.ofSeconds(terms.shortTime()), record))
            .orElse(Long.MIN_VALUE);
    return Math.max(assumed, promised.getOrDefault(hostId, Long.MIN_VALUE));
  }

  @Override
  public synchronized boolean spares(long hostId, LeaderRecord record, long usualEnd) {
    long now = clock.bootNanos();
    boolean isProlonged = promised.getOrDefault(hostId, Long.MIN_VALUE) > Math.max(now, usualEnd);
    // A claim (the record that a join writes) may have landed late, on the record of another host
    // that still has its leases and keeps running.
    return record.isClaim()
        || mayRenewUnseen(hostId)
        || (record.outageTerms().isPresent()
            && (isProlonged || isAnnounced || isReconnecting(now)));
  }

  @Override
  public boolean mayRenewUnseen(long hostId) {
    // A rebooted host may replace its own former record on split storage. That gives it no lease,
    // and only as a member can it report the split and confirm its renewals.
    return hostId == ownHostId ? renewals.isStale(hostId) : renewals.mayRenewUnseen(hostId);
  }

  @Override
  public boolean isStorageSplit() {
    return renewals.isSplit();
  }

  // ---- doubts ----

  /** Adds doubts about these hosts, and begins to act as a witness of all other hosts. */
  synchronized void doubt(Set<Long> hostIds) {
    hostIds.forEach(hostId -> doubts.put(hostId, Doubt.NEW));
    knowsDoubts = true;
  }

  synchronized boolean knowsDoubts() {
    return knowsDoubts;
  }

  /** The hosts whose short time this host must not use. */
  synchronized Set<Long> doubted() {
    Set<Long> all = new TreeSet<>(doubts.keySet());
    all.addAll(parting);
    return all;
  }

  /**
   * Counts the renewals of a doubted host, and ends the doubt after the second. The record must be
   * from a read that began after this host had joined.
   */
  synchronized void observe(long hostId, LeaderRecord record) {
    doubts.computeIfPresent(hostId, (_, doubt) -> doubt.after(record));
    doubts.values().removeIf(doubt -> doubt.renewals() >= RENEWALS_THAT_END_DOUBT);
  }

  /**
   * Marks a host as one that is to get a farewell. Returns false if it was already marked, or if
   * this host does not know its doubts yet.
   */
  synchronized boolean scheduleFarewell(long hostId) {
    return knowsDoubts && parting.add(hostId);
  }

  /**
   * Whether one more promise lasts until the asker's long time is over. A farewell would then gain
   * nothing, and would delay the failover if the asker stays off.
   */
  synchronized boolean isNearItsLimit(Question question, Optional<Seen> seen) {
    Long since = overdueSince.get(question.asker().hostId());
    long promiseEnds = clock.bootNanos() + question.length().toNanos();
    return since != null
        && question.isOverdue()
        && seen.flatMap(it -> it.record().outageTerms())
            .filter(terms -> since + Duration.ofSeconds(terms.longTime()).toNanos() <= promiseEnds)
            .isPresent();
  }

  /** Whether the last question of this host has said that its renewal is overdue. */
  synchronized boolean hasSaidOverdue(long hostId) {
    return overdueSince.containsKey(hostId);
  }

  synchronized Set<Long> parting() {
    return Set.copyOf(parting);
  }

  /**
   * Records that the witness notes with these doubted hosts are saved, so that their farewells can
   * be given.
   */
  synchronized void noted(Set<Long> partingHosts) {
    notedParting = partingHosts;
  }

  // ---- promises ----

  /** Records that this host cannot reach the storage just now. */
  synchronized void markStorageUnreachable() {
    lastFault = OptionalLong.of(clock.bootNanos());
  }

  synchronized void announced(boolean isOutageAnnounced) {
    isAnnounced = isOutageAnnounced;
  }

  /** Records that a client or a failover wants the disks of the host that has this record. */
  synchronized void want(long hostId, LeaderRecord record) {
    wanted.put(hostId, record);
  }

  /**
   * Whether this host could not reach the storage so recently that other hosts may not have it back
   * yet.
   */
  synchronized boolean isReconnecting(long now) {
    return lastFault.isPresent() && now - lastFault.getAsLong() < RECONNECT.toNanos();
  }

  /**
   * Decides on a question.
   *
   * @param seen empty if this host has not read the asker's record
   * @param timing this host's timing, which is used if the asker's record has no io timeout
   * @return empty if the question is a replay of an old one
   */
  synchronized Optional<Answer> answer(Question question, Optional<Seen> seen, Timing timing) {
    long now = clock.bootNanos();
    // Ignore a record of an earlier generation: it only shows that this host has not yet seen
    // the asker join.
    long generation = question.asker().generation();
    Optional<Seen> current =
        seen.filter(it -> Long.compareUnsigned(it.record().ownerGeneration(), generation) >= 0);
    if (current.filter(it -> it.isGone() || !isSignedBy(it.record(), question)).isPresent()) {
      return Optional.of(answer(question, AnswerKind.REFUSED, 0));
    }
    if (current.filter(it -> isOld(question, it, now)).isPresent()) {
      return Optional.empty();
    }
    long hostId = question.asker().hostId();
    if (question.isOverdue()) {
      overdueSince.putIfAbsent(hostId, now);
    } else {
      overdueSince.remove(hostId);
    }
    if (notedParting.contains(hostId)) {
      return Optional.of(answer(question, AnswerKind.FAREWELL, 0));
    }
    Duration length = question.length();
    long until = now + current.map(it -> limited(length, it.record())).orElse(length.toNanos());
    AnswerKind verdict = AnswerKind.PROMISED;
    if (current.isPresent() && !isReconnecting(now)) {
      long io = Duration.ofSeconds(timing.orOwn(current.get().record().ioTimeout())).toNanos();
      long heartbeatAge = now - current.get().since();
      // The asker's disks count as wanted only if this host has read the storage after the asker
      // missed a renewal. Without such a read, this host may have lost the storage too, and may not
      // know it yet because its io timeout is longer than the asker's.
      boolean isWanted =
          current.get().record().equals(wanted.get(hostId))
              && current.get().lastRead() - current.get().since() >= 3 * io;
      // A promise that ends 8 io timeouts after the asker's renewal delays no failover. A longer
      // promise is given only if that renewal is 5 io timeouts old and nobody wants the asker's
      // disks. By that time a failover would have asked for them.
      if (isWanted || heartbeatAge < 5 * io) {
        until = Math.min(until, current.get().since() + 8 * io);
      }
      verdict = isWanted && heartbeatAge >= 5 * io ? AnswerKind.REFUSED : verdict;
    }
    promised.merge(hostId, until, Math::max);
    return Optional.of(answer(question, verdict, Math.max(0, until - now)));
  }

  /** Limits the length of a promise to 8 io timeouts of its asker, and returns nanoseconds. */
  private static long limited(Duration length, LeaderRecord asker) {
    long max = Duration.ofSeconds(8L * asker.ioTimeout()).toNanos();
    return max == 0 ? length.toNanos() : Math.min(length.toNanos(), max);
  }

  private Answer answer(Question question, AnswerKind verdict, long nanos) {
    return new Answer(
        question.asker(), ownHostId, question.nonce(), verdict, Duration.ofNanos(nanos));
  }

  /**
   * Whether the record is the asker's. It is no longer the asker's after {@code leasehold fenced}
   * has marked it, or another host's late write has replaced it.
   */
  private static boolean isSignedBy(LeaderRecord record, Question question) {
    return record.ownerGeneration() == question.asker().generation()
        && record.resourceName().sameName(question.signature());
  }

  /**
   * Whether a question is a replay. The asker's clock must have advanced since it wrote its record,
   * at least by the time for which we have known that record.
   */
  private static boolean isOld(Question question, Seen seen, long now) {
    Duration passed = Duration.ofNanos(now - seen.since());
    Duration atLeast = passed.minus(Timing.drift(passed)).minus(SLACK);
    return question.timestamp() < seen.record().timestamp() + atLeast.toSeconds();
  }
}
