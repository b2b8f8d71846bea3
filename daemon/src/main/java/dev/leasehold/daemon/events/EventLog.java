// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.daemon.log.SlowQueue;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.TakeOver;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ha.ports.GuestEvent;
import dev.leasehold.lease.Clock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import dev.leasehold.report.StoreText;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedSet;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Turns the notifications of the engine and the services into events, and logs, counts, remembers
 * and forwards those. A lasting condition goes through the {@link ProblemTracker}. Thread-safe;
 * never blocks.
 */
public final class EventLog implements LeaseListener {
  private static final int REMEMBERED = 30;
  private static final int MAX_REPEATABLE = 1000;

  private final Clock clock;
  private final BiConsumer<System.Logger.Level, String> log;
  private final ProblemTracker problems;
  private final Messenger incidents;
  private final HostAlarms hosts;
  private final Map<String, Long> counts = new HashMap<>();
  private final Deque<DaemonEvent> last = new ArrayDeque<>();

  /** The events that the engine repeats, since this host has last joined a lockspace. */
  private final SequencedSet<String> repeatable = new LinkedHashSet<>();

  private final List<SlowQueue<DaemonEvent>> queues = new CopyOnWriteArrayList<>();
  private volatile Optional<Notifier> notifier = Optional.empty();
  private volatile Optional<SlowQueue<DaemonEvent>> notifications = Optional.empty();
  private volatile Optional<SlowQueue<DaemonEvent>> marks = Optional.empty();
  private volatile Optional<LeaseManager> engine = Optional.empty();

  /**
   * Creates an empty event log.
   *
   * @param log takes one line for each event
   */
  public EventLog(Clock clock, BiConsumer<System.Logger.Level, String> log) {
    this.clock = clock;
    this.log = log;
    this.problems = new ProblemTracker(this, clock);
    this.incidents = new Messenger(this, clock);
    this.hosts =
        new HostAlarms(
            this,
            clock,
            space -> engine.map(it -> it.lockspaces().hostsIfKnown(space)).orElse(List.of()));
  }

  /** Returns the tracker that records the events of problems in this log. */
  public ProblemTracker problems() {
    return problems;
  }

  /** Returns the sender of the messages of incidents, which records them in this log. */
  public Messenger incidents() {
    return incidents;
  }

  /** Returns the alarms about other hosts. */
  public HostAlarms hosts() {
    return hosts;
  }

  /** Loads the events of the previous daemon, oldest first. */
  public void resume(List<DaemonEvent> before) {
    before.forEach(this::remember);
    before.forEach(hosts::resume);
    problems.resume(before);
    incidents.resume(before);
  }

  /** Forwards all further events to this queue, too. */
  public void handTo(SlowQueue<DaemonEvent> queue) {
    queues.add(queue);
  }

  /** Forwards further events to a notifier, with a queue of this capacity. */
  public void notifyBy(Notifier sender, int capacity) {
    notifier = Optional.of(sender);
    sender.onDelivery(incidents::note);
    notifications =
        Optional.of(new SlowQueue<>("leasehold-notify", capacity, Notifier::wants, sender));
    notifications.ifPresent(this::handTo);
  }

  /**
   * Sends the events that earlier daemons have not delivered. Call this after {@link #notifyBy} and
   * before {@link #resume}.
   *
   * @param mark takes each event up to which all are delivered; may block, and delays no alarm
   */
  public synchronized void redeliver(List<DaemonEvent> undelivered, Consumer<DaemonEvent> mark) {
    SlowQueue<DaemonEvent> queue =
        new SlowQueue<>("leasehold-delivered", 1, _ -> true, (event, _) -> mark.accept(event));
    marks = Optional.of(queue);
    notifier.orElseThrow().resume(queue::put);
    // If the disk has answered late, an old event must not follow a new one of the same subject.
    undelivered.stream()
        .filter(
            old -> last.stream().noneMatch(it -> it.notifies() && it.about().equals(old.about())))
        .forEach(notifications.orElseThrow()::put);
  }

  /** Returns the notifier; empty without {@code notify_mail} and {@code notify_command}. */
  public Optional<Notifier> notifier() {
    return notifier;
  }

  /** Waits until all events are delivered, but no longer than {@code limit} for each queue. */
  public void flush(Duration limit) {
    incidents.update(); // A problem may have begun since the last poll.

    queues.forEach(queue -> queue.flush(limit));
    marks.ifPresent(queue -> queue.flush(limit));
  }

  /** Listens to the engine from now on, and uses it to name holders in events. */
  public void follow(LeaseManager manager) {
    engine = Optional.of(manager);
    manager.addListener(this);
  }

  /** Records an event that has happened now. */
  public void add(EventName name, Name lockspace, Map<String, Object> facts, String message) {
    Map<String, Object> all = new LinkedHashMap<>(facts);
    if (StoreAddress.isStore(lockspace.toString())) {
      incidents.incidentOf(name, facts).ifPresent(id -> all.put(DaemonEvent.INCIDENT, id));
    }
    add(name.text(), lockspace.toString(), all, message);
  }

  synchronized void add(String name, String lockspace, Map<String, Object> facts, String message) {
    Instant now = clock.wallTime().truncatedTo(ChronoUnit.MILLIS);
    DaemonEvent event = new DaemonEvent(now, name, lockspace, facts, StoreText.reworded(message));
    counts.merge(event.name(), 1L, Long::sum);
    log.accept(event.level(), event.line());
    remember(event);
    if (event.is(EventName.GUEST_RESTARTED)) {
      incidents.note(event);
    }
    queues.forEach(queue -> queue.put(event));
  }

  private synchronized void addUnlessRepeated(
      EventName name, Name lockspace, Map<String, Object> facts, String message) {
    if (repeatable.add(lockspace + " " + facts + " " + message)) {
      add(name, lockspace, facts, message);
    }
    if (repeatable.size() > MAX_REPEATABLE) {
      repeatable.removeFirst();
    }
  }

  private synchronized void remember(DaemonEvent event) {
    if (last.size() == REMEMBERED) {
      last.removeLast();
    }
    last.addFirst(event);
  }

  /** Returns the latest events, newest first, including those of the previous daemon. */
  public synchronized List<DaemonEvent> last() {
    return new ArrayList<>(last);
  }

  /** Returns the number of events with this name since this daemon was started. */
  public synchronized long count(String name) {
    return counts.getOrDefault(name, 0L);
  }

  /**
   * Whether a problem may last although it is not found, because this host does not renew its lease
   * in the problem's lockspace, or does not know yet what has become of the problem's host.
   */
  public boolean mayPersist(Problem problem) {
    if (!ProblemRules.needsStorage(problem.kind()) || isAbandoned(problem)) {
      return false;
    }
    Optional<Name> healthy =
        lockspaceOf(problem)
            .filter(view -> isHealthy(DaemonSpace.of(view, clock.monotonicSeconds())))
            .map(view -> view.spec().name())
            .findFirst();
    return healthy.isEmpty()
        || (!problem.get(Field.HOST).isEmpty()
            && problem.kind() != ProblemKind.GUEST_DOWN // The guest may run on another host now.
            && hosts.mayPersist(healthy.get(), problem));
  }

  private Stream<LockspaceView> lockspaceOf(Problem problem) {
    return engine.stream()
        .flatMap(manager -> manager.lockspaces().all().stream())
        .filter(view -> view.spec().name().toString().equals(ProblemRules.lockspace(problem)));
  }

  /**
   * A client may have given its lockspace up for good. That is assumed once a problem is a day old.
   */
  private boolean isAbandoned(Problem problem) {
    Instant yesterday = clock.wallTime().minus(Duration.ofDays(1));
    return !StoreAddress.isStore(ProblemRules.lockspace(problem))
        && !problems.isDaemonNew()
        && problem.time(Field.SINCE).filter(yesterday::isAfter).isPresent()
        && lockspaceOf(problem).findAny().isEmpty();
  }

  private static boolean isHealthy(DaemonSpace space) {
    return space.health() == DaemonSpace.Health.WELL && !space.isRenewalOverdue();
  }

  // ---- this host's lease ----

  @Override
  public void joined(LockspaceView lockspace) {
    LockspaceSpec spec = lockspace.spec();

    // Forget the stopped holders, so that they are reported again at the next loss.
    synchronized (this) {
      repeatable.clear();
    }
    add(
        EventName.LOCKSPACE_JOINED,
        spec.name(),
        Facts.host(spec.hostId(), lockspace.generation(), ""),
        "this host has joined %s as host id %d".formatted(Facts.store(spec), spec.hostId()));
  }

  @Override
  public void resumed(LockspaceView lockspace, Duration away) {
    LockspaceSpec spec = lockspace.spec();
    add(
        EventName.LOCKSPACE_RESUMED,
        spec.name(),
        Facts.host(spec.hostId(), lockspace.generation(), ""),
        "the daemon was restarted and has recovered the leases of this host, "
            + away.toSeconds()
            + " s after the last renewal");
  }

  @Override
  public void joinFailed(LockspaceSpec lockspace, LeaseException why) {
    if (why.code() == ErrorCode.LEADER_VERSION) {
      addUnlessRepeated(
          EventName.UNKNOWN_LEASE_FORMAT,
          lockspace.name(),
          Map.of("file", Facts.place(lockspace.path(), lockspace.offset())),
          "this host cannot join lockspace " + lockspace.name() + ": " + why.getMessage());
    }
  }

  /**
   * Records that this host cannot join a store, and keeps trying. If a loss or a failed join is
   * already recorded, the reason is only logged.
   */
  public void cannotJoin(Name lockspace, String why) {
    Problem failed = problemIn(lockspace, ProblemKind.JOIN_FAILED).because(why);
    if (problems.isOpen(failed) || problems.isOpen(problemIn(lockspace, ProblemKind.LEASE_LOST))) {
      log.accept(System.Logger.Level.WARNING, why + "; retrying");
    } else {
      problems.begin(failed, "no guest can be started here: " + why);
    }
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    find(lockspace).ifPresent(hosts::renewed);
  }

  /** One failure is only a notice, because a failed renewal is repeated at once. */
  @Override
  public void renewalFailed(Name lockspace, LeaseException why, Duration remaining) {
    Problem failed = problemIn(lockspace, ProblemKind.RENEWAL_FAILED).withSeverity(Severity.NOTICE);
    if (!problems.isOpen(failed)) {
      problems.begin(
          failed,
          "a renewal failed, and is repeated; the leases of this host last at least until %s: %s"
              .formatted(time(remaining), why.getMessage()));
    }
  }

  /** The time of day after {@code left} from now, without a date. */
  private String time(Duration left) {
    Instant at = timeAfter(left);
    return ClockTime.of(at, at);
  }

  /** Returns the wall-clock time after {@code left} from now, in whole seconds. */
  public Instant timeAfter(Duration left) {
    return clock.wallTime().plus(left).truncatedTo(ChronoUnit.SECONDS);
  }

  /**
   * Follows the problems that a poll has found, and sends the messages that are due.
   *
   * @param mayPersist see {@link ProblemTracker#update}
   */
  public void poll(Report raw, List<Problem> found, Predicate<Problem> mayPersist) {
    problems.update(found, mayPersist);
    incidents.update(raw.with(raw.guests(), problems.shown(found)));
  }

  /** Names a process by its id, and by its label if it holds leases in this lockspace. */
  String processName(Name lockspace, int pid) {
    return engine.stream()
        .flatMap(manager -> manager.leases().snapshot().holdersIn(lockspace).stream())
        .filter(holder -> holder.process().pid() == pid && !holder.label().describe().isEmpty())
        .map(holder -> "process %d (%s)".formatted(pid, holder.label().describe()))
        .findFirst()
        .orElse("process " + pid);
  }

  @Override
  public void atRisk(Name lockspace, Duration remaining) {
    String cause =
        "this host cannot renew its leases%s; %s at %s unless it can by then"
            .formatted(inFileOf(lockspace), whoIsStopped(lockspace), time(remaining));
    problems.begin(problemIn(lockspace, ProblemKind.LEASE_AT_RISK).because(cause), cause);
  }

  private Optional<LockspaceView> find(Name lockspace) {
    return engine.flatMap(manager -> manager.lockspaces().find(lockspace));
  }

  private Problem problemIn(Name lockspace, ProblemKind kind) {
    Problem problem = Facts.in(lockspace, kind.problem());
    return find(lockspace)
        .map(view -> problem.with(Field.STORE, Facts.store(view.spec())))
        .orElse(problem);
  }

  /** Returns " in PATH" for a lockspace, so that a message shows which storage it is about. */
  private String inFileOf(Name lockspace) {
    return find(lockspace).map(view -> " in " + Facts.store(view.spec())).orElse("");
  }

  private String whoIsStopped(Name lockspace) {
    return engine
        .map(manager -> HolderNames.of(manager.leases().snapshot().holdersIn(lockspace)))
        .filter(holders -> !holders.isEmpty())
        .map(holders -> holders.describe("is stopped", "are stopped"))
        .orElse("they are lost");
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String message) {
    String lost =
        "the leases of this host"
            + inFileOf(lockspace)
            + " are lost, and guests that have them are stopped: ";
    switch (reason) {
      case EXPIRED, REPLACED, CORRUPT ->
          problems.begin(
              problemIn(lockspace, ProblemKind.LEASE_LOST).because(lost + message), lost + message);
      case REMOVED, SHUTDOWN ->
          add(
              EventName.LOCKSPACE_LEFT,
              lockspace,
              Map.of(),
              "this host leaves lockspace " + lockspace + ": " + message);
    }
  }

  // ---- this host's guests ----

  @Override
  public void holderStopped(Name lockspace, HolderSnapshot holder, String action) {
    Map<String, Object> who = Facts.holder(holder.process().pid(), holder.label());
    Problem lost = problemIn(lockspace, ProblemKind.LEASE_LOST);
    if (problems.isOpen(lost)) {
      who.put(DaemonEvent.INCIDENT, incidents.idOf(lost));
    }
    addUnlessRepeated(EventName.HOLDER_KILLED, lockspace, who, Facts.message(holder, action));
  }

  @Override
  public void leaseTakenOver(TakeOver takeOver) {
    Name lockspace = takeOver.lease().where().id().lockspace();
    add(EventName.LEASE_TAKEN_OVER, lockspace, Facts.takeOver(takeOver), Facts.message(takeOver));
  }

  @Override
  public void acquireEnded(AcquireRequest request, Optional<Refusal> refusal, Duration took) {
    Optional<LeaseRequest> lease =
        refusal.filter(why -> why.code() == ErrorCode.LEADER_VERSION).flatMap(Refusal::lease);
    if (lease.isPresent()) {
      Name lockspace = lease.get().where().id().lockspace();
      String message = "a lease was refused: " + refusal.orElseThrow().message();
      addUnlessRepeated(
          EventName.UNKNOWN_LEASE_FORMAT, lockspace, Facts.lease(lease.get()), message);
    }
  }

  // ---- this host's watchdog ----

  /** Reports whether this host has a watchdog. Each daemon logs that at its start. */
  public void watchdog(boolean protects, String message) {
    Problem missing = ProblemKind.NO_WATCHDOG.problem();
    if (protects || problems.isOpen(missing)) {
      log.accept(protects ? System.Logger.Level.INFO : System.Logger.Level.WARNING, message);
    } else {
      problems.begin(missing, message);
    }
  }

  // ---- other hosts ----

  @Override
  public void hostChanged(Name lockspace, HostView host) {
    hosts.changed(lockspace, host);
  }

  @Override
  public void gone(Name lockspace) {
    hosts.left(lockspace);
  }

  /**
   * Records that a running guest has got a lease. A set-up does that to every guest, so only a
   * later case is notified.
   */
  public void guestProtected(String guest, String message) {
    Map<String, Object> facts = new LinkedHashMap<>(Map.of("guest", guest));
    if (problems.isDaemonNew()) {
      facts.put(DaemonEvent.QUIET, "set-up");
    }
    ofCluster(EventName.GUEST_PROTECTED, facts, message);
  }

  /** Records what has happened to a guest. */
  public void add(GuestEvent event) {
    EventName name =
        switch (event.kind()) {
          case CRASHED -> EventName.GUEST_CRASHED;
          case RESTARTED -> EventName.GUEST_RESTARTED;
          case MOVED -> EventName.GUEST_MOVED;
          case AUTOSTART_SKIPPED -> EventName.AUTOSTART_SKIPPED;
        };
    ofCluster(name, event.facts(), event.message());
  }

  /** Records an event about the lease store's cluster, or about a guest of it. */
  public void ofCluster(EventName name, Map<String, Object> facts, String message) {
    add(name, Name.of(LeaseholdConfig.LOCKSPACE), facts, message);
  }
}
