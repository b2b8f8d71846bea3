// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.lockspace.LeaseTerm.RenewalFormat;
import dev.leasehold.engine.outage.OutagePolicy;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.engine.outage.PromiseMessage.Answer;
import dev.leasehold.engine.outage.PromiseMessage.AnswerKind;
import dev.leasehold.engine.outage.PromiseMessage.Question;
import dev.leasehold.engine.outage.PromiseMessage.RenewalAnswer;
import dev.leasehold.engine.outage.PromiseMessage.RenewalQuestion;
import dev.leasehold.engine.outage.WitnessNotes;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.engine.spi.StopSwitch;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.OutageTerms;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Carries one lockspace through an outage of its storage (docs/internals/outage-design.md). During
 * an outage, the other hosts act as witnesses: they promise to wait before they take this host's
 * leases. A witness that leaves sends a farewell, after which its promise is no longer needed.
 *
 * <p>This class connects this host's {@link LeaseTerm} and its {@link Witness} to the {@link
 * OutagePort}, by two tasks that never touch the shared storage. One task asks the witnesses and
 * prolongs the lease. The other task chooses the terms of the next renewals, and saves the {@link
 * WitnessNotes} on the local disk before any renewal states those terms.
 *
 * <p>The tasks start when the lockspace is first seen in Leasehold's format or that format is
 * requested, and when a restarted daemon finds outage terms. Thread-safe.
 */
final class OutageKeeper {
  /** With a fast failover, the longest pause between two renewals. */
  private static final Duration FAST_RENEWAL = Duration.ofSeconds(4);

  /**
   * The longest pause between two rounds of questions; a shorter one applies while a renewal is
   * overdue.
   */
  private static final Duration IDLE_ROUND_INTERVAL = Duration.ofSeconds(5);

  private static final Duration URGENT_ROUND_INTERVAL = Duration.ofSeconds(1);

  /** The number of unanswered rounds after which a witness counts as unresponsive. */
  private static final int MISSED_ROUNDS = 4;

  /**
   * How long a renewal waits for the witness notes to be saved, so that it can name a new member as
   * a witness at once.
   */
  private static final Duration NOTES_TIMEOUT = Duration.ofMillis(250);

  /** Another host confirms a renewal over the network within this time. */
  private static final Duration CONFIRMATION_DELAY = Duration.ofSeconds(2);

  /** The most unconverted host ids that are reported. */
  private static final int MAX_UNCONVERTED = 4;

  private record Heard(AnswerKind verdict, long at) {}

  /**
   * The last question of a host.
   *
   * @param round the pause between that host's questions while its renewal is not overdue
   */
  private record LastQuestion(long at, Duration round) {}

  private final Lockspace lockspace;
  private final Services services;
  private final LeaseTerm term;
  private final Witness witness;
  private final StopSwitch stop;
  private final FailureDetector detector;
  private final SplitWatch splits;
  private final Tasks.Signal notesDue;
  private final Tasks.Signal notesDone;
  private final AtomicBoolean isRunning = new AtomicBoolean();
  private final Map<Long, Heard> heard = new ConcurrentHashMap<>();

  /**
   * For each host id that has answered, the generation that it had then. A host that joins again
   * must answer again, because it may have come back without the key, or be another machine.
   */
  private final Map<Long, Long> answered = new ConcurrentSkipListMap<>();

  private volatile Optional<Member> member = Optional.empty();
  private volatile Optional<WatchdogGuard> watchdog = Optional.empty();

  /** Whether the lockspace has Leasehold's format, or is being converted to it. */
  private volatile boolean hasLeaseholdFormat;

  /**
   * The first host ids whose records are not converted yet, so that sanlock's daemon could still
   * join under them.
   */
  private volatile List<Long> unconverted = List.of();

  private volatile boolean hasScanned;

  /**
   * The boot-time nanoseconds after which another machine may have this host id, so that this host
   * must not answer questions any more.
   */
  private volatile long answersUntil = Long.MAX_VALUE;

  /**
   * The last time at which a question came from a host whose renewal was overdue, and which
   * therefore cannot read the storage.
   */
  private volatile long overdueAskerAt = Long.MIN_VALUE;

  /**
   * The last question of each host. Such a host relies on this host, even if this host names no
   * witness.
   */
  private final Map<Long, LastQuestion> lastQuestions = new ConcurrentHashMap<>();

  /** Whether this host has begun to release its host id, or has abandoned the release. */
  private volatile boolean hasBegunRelease;

  /**
   * The greatest age of usable witness notes, in generations of this host id. If the saved notes
   * are older, another machine may have had the host id since they were written.
   */
  private volatile int notesBehind = 1;

  private volatile boolean isDeparting;
  private volatile Optional<String> fault = Optional.empty();

  /** Only the task that saves the notes uses this field. */
  private Optional<WitnessNotes> saved = Optional.empty();

  OutageKeeper(Lockspace lockspace, LeaseTerm term, Witness witness) {
    this.lockspace = lockspace;
    this.services = lockspace.services();
    this.term = term;
    this.witness = witness;
    this.stop = new StopSwitch(services.clock(), services.tasks());
    this.notesDue = services.tasks().newSignal();
    this.notesDone = services.tasks().newSignal();
    this.detector = new FailureDetector(services.clock(), services.tasks());
    this.splits = new SplitWatch(lockspace, witness.renewals(), detector, stop);
  }

  /** The detection of silent hosts, whose heartbeats are the messages of {@link #splits}. */
  FailureDetector detector() {
    return detector;
  }

  /** The detection of split storage, which uses the same network and ends with this keeper. */
  SplitWatch splits() {
    return splits;
  }

  // ---- the life of the lockspace ----

  /** Records that this host has a delta lease, and the watchdog test that guards it. */
  void hold(Member own, WatchdogGuard guard) {
    watchdog = Optional.of(guard);
    member = Optional.of(own);
  }

  /** Records that the previous generation was only an unfinished join of this machine. */
  void followsOwnClaim() {
    notesBehind = 2;
  }

  /** Starts the two tasks, unless they are running. */
  void start() {
    if (isRunning.compareAndSet(false, true)) {
      services.tasks().startVital("promises in " + lockspace.spec().name(), this::keepAsking);
      services.tasks().startVital("notes of " + lockspace.spec().name(), this::keepNotes);
    }
  }

  /**
   * Processes the lockspace area that a renewal has read. The table of hosts has already evaluated
   * it.
   */
  void scan(MemorySegment area, HostStatusTable hosts) {
    splits.scanned();
    readFormat(area, hosts.geometry());
    hasScanned = true;
    boolean isRequested = policy().flatMap(OutagePolicy::leaseholdFormat).orElse(false);
    boolean hasFormat =
        hosts.sighting(lockspace.spec().hostId()).stream()
            .anyMatch(own -> own.record().hasLeaseholdFormat());
    if (!hasLeaseholdFormat && !isRequested && !hasFormat && !isRunning.get()) {
      return;
    }
    start();
    for (long hostId : witness.doubted()) {
      hosts.sighting(hostId).ifPresent(seen -> witness.observe(hostId, seen.record()));
    }
    if (port().isEmpty()) {
      // Without an OutagePort this host cannot change its terms. Its record still follows the
      // lockspace's format, because the other hosts can state terms only when all records are
      // converted.
      if (term.counted().isEmpty()) {
        term.setNextFormat(new RenewalFormat(hasLeaseholdFormat, Optional.empty()));
      }
    } else if (desiredFormat().filter(format -> !term.isNextFormat(format)).isPresent()) {
      long seen = notesDone.version();
      notesDue.raise();
      boolean _ = notesDone.await(seen, NOTES_TIMEOUT);
    }
  }

  /**
   * Reads the lockspace's format from the delta lease with the highest host id, which a conversion
   * in either direction rewrites first.
   */
  private void readFormat(MemorySegment area, Geometry geometry) {
    LeaderRecord last = LeaderRecord.decode(area, geometry.deltaOffset(geometry.maxHosts()));
    boolean isConverted =
        last.isDelta(lockspace.spec().name()) ? last.hasLeaseholdFormat() : hasLeaseholdFormat;
    if (isConverted) {
      unconverted = firstUnconverted(area, geometry);
    }
    hasLeaseholdFormat = isConverted;
  }

  private static List<Long> firstUnconverted(MemorySegment area, Geometry geometry) {
    List<Long> found = new ArrayList<>();
    int hosts = geometry.maxHosts();
    for (int hostId = 1; hostId <= hosts && found.size() < MAX_UNCONVERTED; hostId++) {
      if (LeaderRecord.admitsSanlockAt(area, geometry.deltaOffset(hostId))) {
        found.add((long) hostId);
      }
    }
    return List.copyOf(found);
  }

  /**
   * Triggers an update of the witness notes after a renewal. Until the renewal has succeeded, the
   * notes must keep the earlier terms, which a restarted daemon needs in order to prolong the
   * lease.
   */
  void renewed() {
    notesDue.raise();
  }

  /** The pause between two renewals. */
  Duration renewalPause() {
    boolean isFast =
        term.counted().isPresent()
            && policy().stream().map(OutagePolicy::isolation).anyMatch(OutagePolicy::isFast);
    Duration quarter = term.pace().dividedBy(4);
    return isFast ? shorter(quarter, FAST_RENEWAL) : quarter;
  }

  /** See {@link Outages#depart}. */
  void depart() {
    isDeparting = true;
  }

  /**
   * Called just before the host id is released. This host may answer questions for two more io
   * timeouts, because the next owner of the id needs that long to join.
   */
  void releasing() {
    hasBegunRelease = true;
    answersUntil = services.clock().bootNanos() + lockspace.timing().renewal().toNanos();
  }

  /**
   * Waits until the other hosts have asked, and so have received their farewells. They need the
   * farewells even if the host id is released, because an outage may begin before they have read
   * the released record. During an outage this host stays long enough for two questions of each
   * host. A host that has renewed later than this one is not overdue yet, and still asks at the
   * slower pace of {@link #idleRoundInterval}. The slowest host sets the wait, because the short
   * times of the hosts differ while they are lowered in steps, as after an announced outage.
   */
  void sendFarewell(boolean isReleased) {
    hasBegunRelease = true;
    boolean hasWitnesses = term.counted().filter(terms -> !terms.witnesses().isEmpty()).isPresent();
    Duration slowest =
        lastQuestions.values().stream()
            .map(LastQuestion::round)
            .reduce(idleRoundInterval(), OutageKeeper::longer);
    long lately = services.clock().bootNanos() - MISSED_ROUNDS * slowest.toNanos();
    List<Long> askers =
        lastQuestions.entrySet().stream()
            .filter(last -> last.getValue().at() > lately)
            .map(Map.Entry::getKey)
            .toList();
    if (!mayAnswer()) {
      return;
    }
    if (!isReleased || overdueAskerAt > lately) {
      if (hasWitnesses || !askers.isEmpty()) {
        boolean _ = stop.sleep(slowest.multipliedBy(5).dividedBy(2));
      }
    } else if (!askers.isEmpty()) {
      // The farewells are saved in the notes at once, so that the first answer to each host can be
      // a farewell.
      askers.forEach(witness::scheduleFarewell);
      notesDue.raise();
      boolean _ = stop.sleep(slowest.multipliedBy(5).dividedBy(4));
    }
  }

  /** Ends the membership. No promise is given or asked for from now on. */
  void end() {
    term.freeze();
    stop.cancel();
    notesDue.raise();
  }

  private Optional<OutagePort> port() {
    return services.outagePorts().of(lockspace.spec());
  }

  private Optional<OutagePolicy> policy() {
    return port().flatMap(OutagePort::policy);
  }

  private static Duration shorter(Duration one, Duration other) {
    return one.compareTo(other) < 0 ? one : other;
  }

  private static Duration longer(Duration one, Duration other) {
    return one.compareTo(other) > 0 ? one : other;
  }

  /** Runs one round and logs its exceptions, so that a bug does not end the task. */
  private void guarded(Runnable round) {
    try {
      round.run();
    } catch (RuntimeException e) {
      services.note("internal error in the promises of " + lockspace.spec().name() + ": " + e);
    }
  }

  // ---- asking the witnesses ----

  private void keepAsking() {
    do {
      guarded(this::askAndProlong);
    } while (stop.sleep(round()));
  }

  private Duration round() {
    return term.isOverdue()
        ? shorter(idleRoundInterval(), URGENT_ROUND_INTERVAL)
        : idleRoundInterval();
  }

  private Duration idleRoundInterval() {
    return idleRoundIntervalOf(term.pace());
  }

  private static Duration idleRoundIntervalOf(Duration shortTime) {
    return shorter(shortTime.dividedBy(16), IDLE_ROUND_INTERVAL);
  }

  /**
   * Prolongs the lease if that is due, and asks the witnesses. They are also asked while all is
   * well, so that it is known whether they would answer.
   */
  private void askAndProlong() {
    detectMissingRenewals();
    prolong();
    Optional<OutagePort> port = port();
    Optional<OutageTerms> terms = term.counted();
    if (port.isEmpty() || terms.isEmpty() || term.isFrozen()) {
      return;
    }
    long nonce = services.ports().random().nextLong();
    Duration length = term.asking(nonce);
    for (long hostId : toAsk(terms.get())) {
      port.get()
          .send(
              new Question(
                  member.orElseThrow(),
                  services.config().hostName(),
                  hostId,
                  nonce,
                  services.clock().monotonicSeconds(),
                  length,
                  term.isOverdue()));
    }
  }

  /**
   * The hosts to ask for a promise: the witnesses, and the hosts that become witnesses once they
   * answer. The latter are not asked during an outage, where their promises would only delay a
   * failover.
   */
  private Set<Long> toAsk(OutageTerms terms) {
    Set<Long> asked = new TreeSet<>(terms.witnesses());
    if (!asked.isEmpty() && !term.isOverdue()) {
      otherDaemons().map(HostView::hostId).limit(OutageTerms.WINDOW).forEach(asked::add);
    }
    return asked;
  }

  private void detectMissingRenewals() {
    if (isMissingRenewals()) {
      boolean isNews = !witness.isReconnecting(services.clock().bootNanos());
      witness.markStorageUnreachable();
      if (isNews) {
        notesDue.raise();
      }
    }
  }

  /** Whether two renewals in a row are missing. */
  private boolean isMissingRenewals() {
    return term.unrenewed().compareTo(lockspace.timing().io().multipliedBy(4)) > 0;
  }

  private void prolong() {
    Optional<HostLease> lease = lockspace.membership().map(Membership::lease);
    // The host lease may have expired for a reason that the term does not know, such as a pause of
    // this machine. The check then freezes the term, so that it cannot be prolonged any more.
    lease.ifPresent(HostLease::check);
    if (!term.prolong()) {
      return;
    }
    try {
      watchdog.orElseThrow().live(services.clock().monotonicSeconds(), term.expirySeconds());
      lease.ifPresent(HostLease::watchdogFed);
    } catch (WatchdogException e) {
      services.note(
          "the watchdog did not take the longer time of %s: %s"
              .formatted(lockspace.spec().name(), e.getMessage()));
    }
    services.notifyListeners(listener -> listener.prolonged(lockspace.spec().name()));
  }

  // ---- messages ----

  /** See {@link Outages#receive}. */
  Optional<PromiseMessage> receive(PromiseMessage message) {
    return switch (message) {
      case RenewalQuestion question ->
          splits.answer(question, hasDoubts()).map(PromiseMessage.class::cast);
      case RenewalAnswer answer -> {
        splits.onAnswer(answer);
        yield Optional.empty();
      }
      case Question question -> answer(question).map(PromiseMessage.class::cast);
      case Answer answer -> {
        if (member.equals(Optional.of(answer.asker())) && term.onAnswer(answer)) {
          heard.put(answer.witness(), new Heard(answer.verdict(), services.clock().bootNanos()));
          lockspace
              .seenHosts()
              .ifPresent(
                  hosts -> answered.put(answer.witness(), hosts.generation(answer.witness())));
        }
        yield Optional.empty();
      }
    };
  }

  private Optional<Answer> answer(Question question) {
    long hostId = question.asker().hostId();
    if (question.witness() != lockspace.spec().hostId() || !mayAnswer()) {
      return Optional.empty();
    }
    detectMissingRenewals();
    // A host asks for a promise that is as long as its short time.
    lastQuestions.put(
        hostId,
        new LastQuestion(services.clock().bootNanos(), idleRoundIntervalOf(question.length())));
    if (question.isOverdue()) {
      overdueAskerAt = services.clock().bootNanos();
    }
    boolean isLeaving = isDeparting || term.isFrozen() || lockspace.leaving().isPresent();
    boolean isOutage = question.isOverdue() || term.isOverdue() || hasBegunRelease;
    Optional<Witness.Seen> seen = seen(hostId);
    if (isLeaving
        && isOutage
        && !witness.isNearItsLimit(question, seen)
        && witness.scheduleFarewell(hostId)) {
      notesDue.raise();
    }
    Optional<Answer> answer = witness.answer(question, seen, lockspace.timing());
    // Check again: this process may have been paused since the check above.
    return answer.filter(_ -> mayAnswer());
  }

  /**
   * Whether this host may still answer questions: no other machine can have its host id yet, and so
   * be a witness instead.
   */
  private boolean mayAnswer() {
    if (member.isEmpty() || stop.isCancelled()) {
      return false;
    }
    long halfFire = Duration.ofSeconds(lockspace.timing().watchdogFire()).dividedBy(2).toNanos();
    Optional<HostLease> lease = lockspace.membership().map(Membership::lease);
    long end = lease.map(HostLease::expiresAt).orElseGet(term::runsOut);
    return lease.filter(HostLease::tooLateForWatchdog).isEmpty()
        && services.clock().bootNanos() < Math.min(answersUntil, end + halfFire);
  }

  private Optional<Witness.Seen> seen(long hostId) {
    Optional<HostStatusTable> hosts = lockspace.seenHosts();
    return hosts
        .flatMap(table -> table.sighting(hostId))
        .filter(sighting -> sighting.lastLive().isPresent())
        .map(sighting ->
            new Witness.Seen(
                sighting.record(),
                sighting.lastLive().orElseThrow(),
                sighting.lastCheck(),
                isGone(hosts.orElseThrow().view(hostId, services.clock().bootNanos()))));
  }

  private static boolean isGone(HostView host) {
    return host.state() == HostState.FREE || host.state() == HostState.DEAD;
  }

  /** See {@link Outages#want}. */
  void want(Member host) {
    seen(host.hostId())
        .map(Witness.Seen::record)
        .filter(record -> record.ownerGeneration() == host.generation())
        .ifPresent(record -> witness.want(host.hostId(), record));
  }

  // ---- the outage terms, and the witness notes that are saved before them ----

  private void keepNotes() {
    while (!stop.isCancelled()) {
      long seen = notesDue.version();
      guarded(() -> port().ifPresent(this::updateNotes));
      notesDone.raise();
      boolean _ = notesDue.await(seen, isRecalling() ? NOTES_TIMEOUT : renewalPause());
    }
  }

  /**
   * Whether to poll quickly for the {@link OutagePort}. A restarted daemon may provide it a moment
   * after it has begun to resume the lockspace, and the lease cannot be prolonged without it.
   */
  private boolean isRecalling() {
    return port().isEmpty() && lockspace.state() == LockspaceState.ADDING;
  }

  private void updateNotes(OutagePort port) {
    Member own = member.orElseThrow();
    if (!witness.knowsDoubts() && !recall(port, own)) {
      return;
    }
    policy().ifPresent(policy -> witness.announced(policy.isAnnounced()));
    Optional<RenewalFormat> format = desiredFormat();
    Optional<OutageTerms> possible = term.possible();
    Optional<OutageTerms> terms =
        format.map(next -> OutageTerms.strictest(possible, next.terms())).orElse(possible);
    Set<Long> parting = witness.parting();
    WitnessNotes notes =
        new WitnessNotes(
            own,
            terms,
            witness.doubted(),
            witness.isReconnecting(services.clock().bootNanos()),
            answered.entrySet().stream()
                .map(it -> new Member(it.getKey(), it.getValue()))
                .toList());
    try {
      if (!saved.equals(Optional.of(notes))) {
        saved = Optional.empty();
        port.saveNotes(notes);
        saved = Optional.of(notes);
      }
      witness.noted(parting);
      format.ifPresent(term::setNextFormat);
      fault = Optional.empty();
    } catch (IOException e) {
      fault = Optional.of(String.valueOf(e.getMessage()));
    }
  }

  /**
   * Finds out which hosts may rely on a farewell that was given under this host id, and so must be
   * doubted (see {@link Witness}). The saved witness notes list them, provided that no other
   * machine has had the host id since. Without such notes, all hosts that have not left are
   * doubted.
   *
   * @return false if the area must be read first
   */
  private boolean recall(OutagePort port, Member own) {
    Optional<WitnessNotes> notes =
        port.loadNotes()
            .filter(it -> it.member().hostId() == own.hostId())
            .filter(it -> isLastOfThisHostId(it.member(), own));
    if (notes.isPresent()) {
      if (notes.get().member().equals(own)) {
        notes.get().terms().ifPresent(term::recall);
        if (notes.get().isReconnecting()) {
          witness.markStorageUnreachable();
        }
      }
      notes.get().answered().forEach(it -> answered.putIfAbsent(it.hostId(), it.generation()));
      witness.doubt(notes.get().doubted());
    } else if (own.generation() == 1 && lockspace.options().former().isEmpty()) {
      witness.doubt(Set.of()); // No machine has had this host id before, so no host is doubted.
    } else if (hasScanned) {
      witness.doubt(
          others()
              .filter(host -> host.state() != HostState.FREE)
              .map(HostView::hostId)
              .collect(Collectors.toSet()));
    }
    return witness.knowsDoubts();
  }

  private boolean isLastOfThisHostId(Member noted, Member own) {
    long behind = own.generation() - noted.generation();
    return behind >= 0 && behind <= notesBehind;
  }

  private Stream<HostView> others() {
    long now = services.clock().bootNanos();
    return lockspace.seenHosts().stream()
        .flatMap(hosts -> hosts.views(now).stream())
        .filter(host -> host.hostId() != lockspace.spec().hostId());
  }

  /**
   * The other members that may answer questions. A {@code leasehold run} that holds its own leases
   * answers none, and always waits for the long time.
   */
  private Stream<HostView> otherDaemons() {
    return others().filter(host -> !isGone(host) && !HostNames.isRun(host.ownerName().toString()));
  }

  /** The host ids of the other members whose records pass a test. */
  private List<Long> membersWith(Predicate<LeaderRecord> test) {
    return others()
        .filter(host -> !isGone(host))
        .map(HostView::hostId)
        .filter(hostId -> seen(hostId).map(Witness.Seen::record).filter(test).isPresent())
        .toList();
  }

  /** How the next renewal should be written; empty while that cannot be known. */
  private Optional<RenewalFormat> desiredFormat() {
    return policy().filter(_ -> hasScanned && !term.isFrozen()).map(this::formatBy);
  }

  private RenewalFormat formatBy(OutagePolicy policy) {
    if (!policy.leaseholdFormat().orElse(hasLeaseholdFormat)) {
      // The format goes back to sanlock's, which lets sanlock's daemon in, only when no host relies
      // on outage terms any more.
      boolean isReliedOn =
          term.counted().isPresent() || !membersWith(LeaderRecord::mayBeProlonged).isEmpty();
      return new RenewalFormat(hasLeaseholdFormat && isReliedOn, Optional.empty());
    }
    Duration usual = lockspace.timing().renewalFail();
    Duration wished = OutagePolicy.shortTime(policy.isolation(), lockspace.timing());
    boolean needsTerms = policy.tolerance().isPositive() || wished.compareTo(usual) > 0;
    if (!hasLeaseholdFormat || !unconverted.isEmpty() || !needsTerms) {
      return new RenewalFormat(true, Optional.empty());
    }

    Set<Long> witnesses = policy.isAnnounced() ? Set.of() : chooseWitnesses();
    // While a witness does not answer, the short time is at least 8 io timeouts, so that a stall of
    // the storage is survived as usual.
    boolean allAnswer =
        !witnesses.isEmpty() && witnesses.stream().allMatch(hostId -> answerOf(hostId).isPresent());
    Duration shortTime = allAnswer ? wished : longer(usual, wished);
    // The long time exceeds the tolerance, because the last renewal lies before the outage, and the
    // next renewal needs time after it.
    Duration longTime = longer(policy.tolerance().plus(usual), shortTime);
    OutageTerms terms =
        new OutageTerms((int) shortTime.toSeconds(), (int) longTime.toSeconds(), witnesses);
    return new RenewalFormat(true, Optional.of(terms.fitting()));
  }

  /**
   * The hosts to name as witnesses: the candidates that have answered once. So a host that lacks
   * the key does not cost the other hosts their guests in an outage; it waits for the long time
   * instead. If no candidate has answered, all are named, because a dead host's leases would
   * otherwise be free only after the long time. Any choice is safe (docs/tla/StorageOutage.tla).
   */
  private Set<Long> chooseWitnesses() {
    List<HostView> candidates = candidates();
    List<HostView> proven = candidates.stream().filter(this::hasAnsweredOnce).toList();
    return (proven.isEmpty() ? candidates : proven)
        .stream().map(HostView::hostId).collect(Collectors.toSet());
  }

  private boolean hasAnsweredOnce(HostView host) {
    return Long.valueOf(host.generation()).equals(answered.get(host.hostId()));
  }

  /**
   * The live hosts that could be witnesses. A host is left out if its record has long been
   * unchanged, or was never seen to change, because a dead host would never give its promise.
   */
  private List<HostView> candidates() {
    Set<Long> named = term.counted().map(OutageTerms::witnesses).orElse(Set.of());
    // A witness counts from the start of a write that names it, even if that write fails. So no
    // witness is added during an outage: an announced outage begins without witnesses, and must not
    // come to depend on any.
    boolean takesNew = !isMissingRenewals() || term.counted().isEmpty();
    return otherDaemons()
        .filter(host -> takesNew || named.contains(host.hostId()))
        .filter(host -> seen(host.hostId()).filter(it -> outlivesOutage(it.record())).isPresent())
        .filter(host -> host.lastLive() > host.firstCheck() || named.contains(host.hostId()))
        .filter(host ->
            host.lastCheck() - host.lastLive()
                    <= lockspace.timing().hostDead(host.ioTimeout()).toSeconds()
                || answerOf(host.hostId()).equals(Optional.of(AnswerKind.PROMISED)))
        .toList();
  }

  /**
   * Whether the host with this record can answer throughout an outage. A host that is joining
   * cannot, and neither can a host that states no outage terms, for example because its own disk is
   * full. This host's first terms name such a host anyway, since all hosts begin to state terms at
   * about the same time.
   */
  private boolean outlivesOutage(LeaderRecord record) {
    return !record.isClaim() && (record.outageTerms().isPresent() || term.counted().isEmpty());
  }

  // ---- status ----

  private Optional<AnswerKind> answerOf(long hostId) {
    return answerOf(hostId, idleRoundInterval().multipliedBy(MISSED_ROUNDS));
  }

  private Optional<AnswerKind> answerOf(long hostId, Duration within) {
    if (term.hasFarewellOf(hostId)) {
      return Optional.of(AnswerKind.FAREWELL);
    }
    long oldest = services.clock().bootNanos() - within.toNanos();
    return Optional.ofNullable(heard.get(hostId))
        .filter(last -> last.at() >= oldest)
        .map(Heard::verdict);
  }

  /**
   * Whether a renewal is overdue, every witness is promising, and the long time is more than 4 io
   * timeouts away.
   */
  boolean isSurviving() {
    Duration untilLimit = Duration.ofNanos(term.limit() - services.clock().bootNanos());
    return term.isOverdue()
        && !term.isFrozen()
        && untilLimit.compareTo(lockspace.timing().io().multipliedBy(4)) > 0
        && term.counted().stream()
            .anyMatch(
                terms -> witnessesOf(terms).stream().allMatch(OutageView.WitnessView::promises));
  }

  /**
   * Whether this host states outage terms, and every witness has promised within two io timeouts. A
   * witness promises only as a member of this lockspace, and no longer once it has found another
   * file at the lockspace's path.
   */
  boolean isPromised() {
    Duration within = lockspace.timing().renewal();
    return term.counted()
        .filter(terms ->
            terms.witnesses().stream()
                .map(hostId -> new OutageView.WitnessView(hostId, answerOf(hostId, within)))
                .allMatch(OutageView.WitnessView::promises))
        .isPresent();
  }

  /** See {@link RenewalAnswer#hasDoubts}. */
  private boolean hasDoubts() {
    return (isRunning.get() && !witness.knowsDoubts())
        || witness.doubted().stream()
            .flatMap(hostId -> viewOf(hostId).stream())
            .anyMatch(it -> it.state() == HostState.LIVE || it.state() == HostState.UNKNOWN);
  }

  private Optional<HostView> viewOf(long hostId) {
    return lockspace.seenHosts().map(hosts -> hosts.view(hostId, services.clock().bootNanos()));
  }

  /** See {@link Outages#lacksWitness}. */
  boolean lacksWitness(long hostId) {
    return seen(hostId)
        .flatMap(it -> it.record().outageTerms())
        .filter(terms -> terms.longTime() > terms.shortTime())
        .filter(
            terms -> terms.witnesses().stream().noneMatch(it -> usesShortTime(it, hostId, terms)))
        .isPresent();
  }

  /** A live witness that does not answer counts, because a site need not open the port. */
  private boolean usesShortTime(long witnessId, long ownerId, OutageTerms terms) {
    if (witnessId == lockspace.spec().hostId()) {
      return witness.isWitness(ownerId, terms);
    }
    Optional<HostView> live = viewOf(witnessId).filter(it -> it.state() == HostState.LIVE);
    return live.isPresent()
        && witness
            .renewals()
            .lastAnswerOf(live.get().member())
            .filter(RenewalAnswer::hasDoubts)
            .isEmpty();
  }

  /** See {@link OutageView#isCommon}. */
  private boolean isCommon() {
    if (policy().filter(OutagePolicy::isAnnounced).isPresent()) {
      return true;
    }
    // A host that had stopped renewing by the last read counts only if its promise is needed.
    Stream<Long> renewing =
        otherDaemons()
            .filter(
                it -> it.lastCheck() - it.lastLive() <= Timing.maxPause(it.ioTimeout()).toSeconds())
            .map(HostView::hostId);
    Stream<Long> witnesses = term.counted().stream().flatMap(it -> it.witnesses().stream());
    return Stream.concat(renewing, witnesses)
        .allMatch(hostId -> term.hasFarewellOf(hostId) || saysOverdue(hostId));
  }

  private boolean saysOverdue(long hostId) {
    LastQuestion last = lastQuestions.get(hostId);
    return last != null
        && services.clock().bootNanos() - last.at() < MISSED_ROUNDS * last.round().toNanos()
        && witness.hasSaidOverdue(hostId);
  }

  /**
   * Whether it is too early to know if the other hosts have lost the storage, too. Such a host may
   * have renewed up to 2 io timeouts after this one, is overdue 3 io timeouts later, and says so in
   * its next round of questions. A host that has renewed later than that settles the matter.
   */
  boolean isExtentUndecided() {
    Duration unrenewed = term.unrenewed();
    Duration sinceMissed = unrenewed.minus(lockspace.timing().renewal()).minus(CONFIRMATION_DELAY);
    return unrenewed.compareTo(lockspace.timing().io().multipliedBy(11).dividedBy(2)) < 0
        && !witness
            .renewals()
            .hasAnyRenewedSince(services.clock().bootNanos() - sinceMissed.toNanos())
        && !isCommon();
  }

  private List<OutageView.WitnessView> witnessesOf(OutageTerms terms) {
    return terms.witnesses().stream()
        .map(hostId -> new OutageView.WitnessView(hostId, answerOf(hostId)))
        .toList();
  }

  /** See {@link Outages#view}. */
  Optional<OutageView> view() {
    if (member.isEmpty()) {
      return Optional.empty();
    }
    long now = services.clock().bootNanos();
    Optional<OutageTerms> terms = term.counted();
    return Optional.of(
        new OutageView(
            hasLeaseholdFormat || terms.isPresent(),
            hasLeaseholdFormat ? unconverted : List.of(),
            terms,
            term.unrenewed(),
            term.isOverdue(),
            isSurviving(),
            isCommon(),
            !term.isOverdue() && witness.isReconnecting(now),
            lockspace.view().remaining(),
            Duration.ofNanos(terms.isEmpty() ? 0 : Math.max(0, term.limit() - now)),
            terms.map(this::witnessesOf).orElse(List.of()),
            fault));
  }
}
