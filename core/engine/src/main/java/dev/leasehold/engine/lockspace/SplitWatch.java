// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.PeerView;
import dev.leasehold.engine.outage.PeerView.Reachability;
import dev.leasehold.engine.outage.PromiseMessage.RenewalAnswer;
import dev.leasehold.engine.outage.PromiseMessage.RenewalQuestion;
import dev.leasehold.engine.outage.SplitNotes;
import dev.leasehold.engine.outage.SplitNotes.StaleRecord;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.HostSighting;
import dev.leasehold.lease.Pause;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import java.io.IOException;
import java.time.Duration;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.stream.Stream;

/**
 * Connects the {@link ConfirmedRenewals} of one lockspace to the {@link OutagePort} and the {@link
 * SplitNotes}. Its task asks the other hosts for their last renewals, and saves a detected split on
 * the local disk. The task never touches the shared storage, and also runs during a join. Its
 * questions and their answers are also the heartbeats of the {@link FailureDetector}. Thread-safe.
 */
final class SplitWatch {
  /** The pause between two rounds of questions. */
  private static final Duration ROUND = Duration.ofSeconds(1);

  /** The number of most recent rounds to which answers are accepted. */
  private static final int OPEN_ROUNDS = 10;

  /** The most hosts that are asked, because whoever can write to the lockspace can fill it. */
  private static final int MAX_PEERS = 64;

  private final Lockspace lockspace;
  private final Services services;
  private final ConfirmedRenewals renewals;
  private final FailureDetector detector;
  private final Pause life;

  /** Raised when the saved records are loaded, and when the stale records have changed. */
  private final Tasks.Signal changed;

  private final Deque<Long> nonces = new ConcurrentLinkedDeque<>();
  private volatile boolean isStarted;
  private volatile boolean hasRecalled;

  // Only the task uses these fields.
  private Set<StaleRecord> saved = Set.of();
  private Optional<Set<StaleRecord>> reported = Optional.empty();
  private boolean savingFails;

  /**
   * @param life is cancelled when the membership has ended
   */
  SplitWatch(
      Lockspace lockspace, ConfirmedRenewals renewals, FailureDetector detector, Pause life) {
    this.lockspace = lockspace;
    this.services = lockspace.services();
    this.renewals = renewals;
    this.detector = detector;
    this.life = life;
    this.changed = services.tasks().newSignal();
  }

  /** Starts the task if the lockspace is to be watched. Call this once, before the first read. */
  void start() {
    Optional<SplitNotes> notes = services.outagePorts().splitNotesOf(lockspace.spec());
    if (notes.isPresent()) {
      isStarted = true;
      renewals.awaitRecall();
      services.tasks().startVital("splits of " + lockspace.spec().name(), () -> run(notes.get()));
    }
  }

  /** Called when the table of hosts has evaluated a read of the area. */
  void scanned() {
    Set<StaleRecord> before = renewals.stale();
    lockspace.seenHosts().ifPresent(this::check);
    if (!renewals.stale().equals(before)) {
      changed.raise();
    }
  }

  /** Synchronized, so that an older record is never checked after a newer one. */
  private synchronized void check(HostStatusTable hosts) {
    if (lacksOwnRenewal(hosts)) {
      return;
    }
    hosts
        .lastScanStarted()
        .ifPresent(started -> {
          for (long hostId : renewals.toCheck()) {
            hosts.sighting(hostId).ifPresent(seen -> renewals.check(hostId, seen, started));
          }
        });
  }

  /**
   * Whether the storage lacks this host's last renewal. It was then rolled back and has not split,
   * because each half of split storage has the renewals of its own hosts.
   */
  private boolean lacksOwnRenewal(HostStatusTable hosts) {
    Optional<DeltaHold> own = lockspace.membership().map(it -> it.lease().hold());
    return own.flatMap(it -> hosts.sighting(it.member().hostId()))
        .map(HostSighting::record)
        .filter(it ->
            it.ownerGeneration() < own.orElseThrow().member().generation()
                || it.timestamp() < own.orElseThrow().timestamp())
        .isPresent();
  }

  /** See {@link dev.leasehold.engine.spi.MemberLockspace#ensureNotSplit}. */
  void ensureNotSplit() throws LeaseException {
    long seen = changed.version();
    if (isStarted && !hasRecalled && !changed.await(seen, lockspace.timing().io())) {
      throw ErrorCode.AIO_TIMEOUT.fault(
          "this host's own disk does not say whether the storage of %s has split; check that disk"
              .formatted(lockspace.spec().path()));
    }
    if (renewals.isSplit()) {
      throw ErrorCode.ENOSPC.fault(
          ("the storage of %s has split, so this host does not see which leases other hosts hold;"
                  + " \"leasehold status\" says what to do")
              .formatted(lockspace.spec().path()));
    }
  }

  // ---- the task ----

  private void run(SplitNotes notes) {
    saved = notes.load();
    renewals.recall(saved);
    lockspace.seenHosts().ifPresent(this::check);
    hasRecalled = true;
    changed.raise();
    while (!life.isCancelled()) {
      long seen = changed.version();
      try {
        Set<StaleRecord> stale = renewals.stale();
        save(notes, stale);
        Optional<OutagePort> port = services.outagePorts().of(lockspace.spec());
        if (port.isPresent()) {
          ask(port.get());
          report(stale);
        }
      } catch (RuntimeException e) {
        services.note("internal error in the watch of " + lockspace.spec().name() + ": " + e);
      }
      boolean _ = changed.await(seen, ROUND);
    }
  }

  private void ask(OutagePort port) {
    if (nonces.isEmpty()) {
      renewals.awaitFirstAnswers(); // A restarted daemon provides the port some seconds late.
    }
    List<Long> asked = asked().toList();
    detector.beginRound(port, asked);
    if (detector.isHurried()) {
      lockspace.stop().wake();
    }
    long nonce = services.ports().random().nextLong();
    nonces.addLast(nonce);
    if (nonces.size() > OPEN_ROUNDS) {
      nonces.removeFirst();
    }
    long own = lockspace.spec().hostId();
    asked.forEach(hostId -> port.sendRenewalQuestion(new RenewalQuestion(own, hostId, nonce)));
  }

  private Stream<Long> asked() {
    long now = services.clock().bootNanos();
    return lockspace.seenHosts().stream()
        .filter(_ -> isStarted)
        .flatMap(hosts -> hosts.firstViews(now, this::shouldAsk, MAX_PEERS).stream())
        .map(HostView::hostId);
  }

  /** Whether another host may hold leases. A {@code leasehold run} never answers. */
  private boolean shouldAsk(HostView host) {
    return host.hostId() != lockspace.spec().hostId()
        && host.state() != HostState.FREE
        && !host.declaredDead()
        && !HostNames.isRun(host.ownerName().toString());
  }

  private void save(SplitNotes notes, Set<StaleRecord> stale) {
    if (savingFails || !stale.equals(saved)) {
      try {
        notes.save(stale);
        saved = stale;
        savingFails = false;
      } catch (IOException e) {
        if (!savingFails) {
          services.note(
              "the next daemon may not know whether the storage has split: " + e.getMessage());
        }
        savingFails = true;
      }
    }
  }

  private void report(Set<StaleRecord> stale) {
    if (lockspace.membership().isPresent() && !reported.equals(Optional.of(stale))) {
      reported = Optional.of(stale);
      services.notifyListeners(listener -> listener.splitChanged(lockspace.spec().name()));
    }
  }

  // ---- messages ----

  /** Confirms the last renewal of this host, unless its record is known to be overwritten. */
  Optional<RenewalAnswer> answer(RenewalQuestion question, boolean hasDoubts) {
    detector.heard(question.asker());
    return lockspace
        .membership()
        .filter(_ -> question.witness() == lockspace.spec().hostId() && !life.isCancelled())
        .map(Membership::lease)
        .filter(lease -> lease.corrupted().isEmpty())
        .map(HostLease::hold)
        .map(hold ->
            new RenewalAnswer(
                hold.member(),
                services.config().hostName(),
                question.nonce(),
                hold.timestamp(),
                hasDoubts,
                detector.isPreparedFor(question.asker())));
  }

  /** Takes an answer, unless it is old or replayed. */
  void onAnswer(RenewalAnswer answer) {
    if (nonces.contains(answer.nonce())) {
      renewals.onAnswer(answer);
    }
    if (Long.valueOf(answer.nonce()).equals(nonces.peekLast())) {
      detector.answered(answer);
    } else {
      detector.heard(answer.witness().hostId());
    }
  }

  /** See {@link dev.leasehold.engine.outage.Outages#peers}. */
  List<PeerView> peers() {
    List<Long> split = renewals.stale().stream().map(StaleRecord::hostId).toList();
    return Stream.concat(asked(), split.stream())
        .distinct()
        .sorted()
        .map(id -> new PeerView(id, reachOf(id), split.contains(id)))
        .toList();
  }

  private Reachability reachOf(long hostId) {
    long now = services.clock().bootNanos();
    if (renewals.hasAnsweredSince(hostId, now - OPEN_ROUNDS * ROUND.toNanos())) {
      return Reachability.ANSWERS;
    }
    return lockspace
        .seenHosts()
        .filter(hosts -> hosts.sighting(hostId).filter(it -> !it.record().isClaim()).isPresent())
        .map(hosts -> hosts.view(hostId, now))
        .filter(host -> host.state() == HostState.LIVE)
        .map(this::reachOfSilent)
        .orElse(Reachability.UNDECIDED);
  }

  /**
   * Judges a host that renews but does not answer. A dead host stops answering too, so only a
   * renewal long after the last answer proves a fault of the network. Both times are by that host's
   * clock.
   */
  private Reachability reachOfSilent(HostView host) {
    long pause =
        Timing.maxPause(host.ioTimeout()).plus(ROUND.multipliedBy(OPEN_ROUNDS)).toSeconds();
    return renewals
        .lastAnswerOf(host.member())
        .map(last ->
            host.timestamp() - last.timestamp() > pause
                ? Reachability.STOPPED_ANSWERING
                : Reachability.UNDECIDED)
        .orElse(Reachability.NEVER_ANSWERED);
  }
}
