// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.daemon.events.ProblemTracker.Announced;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.ha.record.PublishedAlarms;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import dev.leasehold.lease.Clock;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.HostAbsence;
import dev.leasehold.report.status.Incident;
import dev.leasehold.report.status.Incidents;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Sends one message when an incident begins, one when it gets worse or has settled, and one when it
 * ends (docs/decisions/0125-one-incident-one-message.md). All hosts follow all incidents, and take
 * turns: a host sends a message unless another host has published by then that it was delivered.
 * Thread-safe; never blocks.
 */
public final class IncidentTracker {
  /** The steps of a host's absence, and the first step of any other incident. */
  private static final int BEGUN = 1;

  private static final int NEEDS_ACTION = 2;
  private static final int SETTLED = 3;

  /**
   * The step of an alarm in any other incident. Lower steps are warnings, which rise with the
   * number of guests that have lost their cover.
   */
  private static final int ALARM = 1000;

  private static final int LEASES_LOST = 1001;
  private static final int DATA_IN_DANGER = 1002;

  /** The consequences of a cause, and the bulletins of other hosts, arrive within this time. */
  private static final Duration GATHERING = Duration.ofSeconds(4);

  /** The time that a host has to deliver a message, before the next host sends it too. */
  private static final Duration TURN = Duration.ofSeconds(20);

  /** For how long a warning, and an alarm, may outlast its cause before it counts by itself. */
  private static final Duration WARNING_AFTERMATH = Duration.ofMinutes(3);

  private static final Duration ALARM_AFTERMATH = Duration.ofSeconds(30);

  /** The longest time for which the message of an end waits for the restarts of guests. */
  private static final Duration RESTARTS = Duration.ofMinutes(5);

  /** An incident that has been better for this long gets a message when it worsens again. */
  private static final Duration RECOVERY = Duration.ofMinutes(30);

  /** Hosts find the same end of an incident within this time. */
  private static final Duration SAME_END = Duration.ofMinutes(2);

  /** The texts of published problems are updated this often, because each update is a write. */
  private static final Duration REPUBLISH = Duration.ofMinutes(1);

  private static final Duration SHOWN_AFTER_END = Duration.ofDays(1);
  private static final int MAX_ENDED = 10;

  private final EventLog events;
  private final Clock clock;
  private final GuestOutages outages = new GuestOutages();
  private final Map<String, IncidentCourse> courses = new LinkedHashMap<>();
  private final List<Message> ended = new ArrayList<>();

  /** When each problem was last seen as the consequence of another, by its key. */
  private final Map<String, Long> consequences = new HashMap<>();

  private List<Problem> publishedProblems = List.of();
  private long publishedAt;

  // The following fields need no lock, because threads that hold other locks use them.
  private final Queue<String> hostsOfRestarts = new ConcurrentLinkedQueue<>();
  private final Queue<DaemonEvent> deliveries = new ConcurrentLinkedQueue<>();
  private volatile Optional<Report> report = Optional.empty();
  private volatile Incidents ofReport = new Incidents(List.of(), report);
  private volatile Optional<Peers> peers = Optional.empty();
  private volatile Set<String> toldIds = Set.of();
  private volatile PublishedAlarms published = PublishedAlarms.NONE;

  IncidentTracker(EventLog events, Clock clock) {
    this.events = events;
    this.clock = clock;
  }

  /** Continues the incidents of earlier daemons. The events are oldest first. */
  synchronized void resume(List<DaemonEvent> before) {
    for (DaemonEvent event : before) {
      messageOf(event).filter(Message::isEnd).ifPresent(this::addEnded);
    }
    List<DaemonEvent> open = DaemonEvent.unresolved(before);
    for (DaemonEvent event : open) {
      messageOf(event).ifPresent(message -> resume(event, message));
    }
    for (DaemonEvent event : open) {
      IncidentCourse course = courses.get(event.fact(DaemonEvent.INCIDENT));
      if (course != null && !event.isOfIncident()) {
        course.causes.add(event.about());
      }
    }
    republish(events.problems().announced());
  }

  private void resume(DaemonEvent event, Message message) {
    IncidentCourse course = courseOf(message.id(), message.since());
    course.last = Optional.of(message);
    course.worstStep = message.step();
    course.isResumed = true;
    course.toldCause = Facts.problem(event);
    course.cause = course.toldCause.orElse(course.cause);
    course.causes.add(ProblemRules.key(course.cause));
  }

  /** A message of an earlier daemon counts as delivered, because this daemon would repeat it. */
  private Optional<Message> messageOf(DaemonEvent event) {
    if (!event.isOfIncident() || !(event.facts().get("step") instanceof Number step)) {
      return Optional.empty();
    }
    Instant since = Facts.problem(event).flatMap(it -> it.time(Field.SINCE)).orElse(event.at());
    return Optional.of(
        new Message(
            event.fact(DaemonEvent.INCIDENT),
            step.intValue(),
            since,
            event.at(),
            events.notifier().isPresent() || event.facts().containsKey(DaemonEvent.QUIET),
            event.isEnd() ? event.message() : ""));
  }

  /** Sets the name that incidents have for this host until the first report gives it. */
  public void nameHost(String name) {
    setReport(new Report.Builder(name).build());
  }

  /** Takes what the other hosts have published. */
  public void setPeers(Peers others) {
    peers = Optional.of(others);
  }

  /** Returns what this host publishes for the other hosts. */
  public PublishedAlarms published() {
    return published;
  }

  /** Notes that {@code notify_command} has taken an event. */
  void delivered(DaemonEvent event) {
    if (event.isOfIncident()) {
      deliveries.add(event);
    }
  }

  /** Returns the id of the incident to which a problem belongs now. */
  String idOf(Problem problem) {
    return ofReport.idOf(problem);
  }

  /** Returns the incident whose messages tell of an event, which then needs no message itself. */
  Optional<String> incidentOf(EventName name, Name lockspace, Map<String, Object> facts) {
    if (!StoreAddress.isStore(lockspace.toString())) {
      return Optional.empty();
    }
    Optional<String> host = Optional.ofNullable(facts.get("host")).map(Object::toString);
    Optional<String> lostWith = Optional.ofNullable(facts.get("lost_with")).map(Object::toString);
    return switch (name) {
      case HOST_DEAD, HOST_FENCED, LEASE_TAKEN_OVER ->
          host.filter(it -> peers().all().stream().anyMatch(peer -> peer.name().startsWith(it)))
              .map(Incidents::ofHost);
      case AUTOSTART_SKIPPED -> host.map(_ -> Incidents.ofHost(peers().ownName()));
      case GUEST_RESTARTED -> {
        if (facts.containsKey("crashed")) {
          yield Optional.empty();
        }
        if (toldIds.contains(Incidents.STORAGE)
            && lostWith.stream().allMatch(peers().ownName()::equals)) {
          yield Optional.of(Incidents.STORAGE);
        }
        lostWith.ifPresent(hostsOfRestarts::add);
        yield lostWith.map(Incidents::ofHost);
      }
      default -> Optional.empty();
    };
  }

  private Peers peers() {
    return peers.orElseGet(
        () -> new Peers(report.map(it -> it.host().name()).orElse("this host"), List.of()));
  }

  /** Takes the report of a poll, after {@link ProblemTracker#update}, and records what is due. */
  public void update(Report polled) {
    setReport(polled);
    update();
  }

  private void setReport(Report latest) {
    report = Optional.of(latest);
    ofReport = new Incidents(latest.problems(), report);
  }

  /**
   * Records the messages that are due by the last report and the problems that have begun since.
   */
  public void update() {
    advance(events.problems().announced());
  }

  private synchronized void advance(List<Announced> own) {
    report.ifPresent(it -> outages.observe(it.guests(), clock.wallTime()));
    takeDeliveries();
    Map<String, Problem> found = new LinkedHashMap<>();
    Map<String, Announced> announced = new HashMap<>();
    report.stream()
        .flatMap(it -> it.problems().stream())
        .forEach(it -> found.putIfAbsent(ProblemRules.key(it), it));
    Stream<Announced> ofOthers =
        peers().problems().stream().map(it -> new Announced(it, it, Optional.empty()));
    for (Announced it : Stream.concat(own.stream(), ofOthers).toList()) {
      announced.put(ProblemRules.key(it.problem()), it);
      if (it.problem().severity() != Problem.Severity.NOTICE) {
        found.putIfAbsent(ProblemRules.key(it.problem()), it.problem());
      }
    }
    Set<String> lasting = new HashSet<>();
    for (Incident incident : Incidents.open(List.copyOf(found.values()), report)) {
      lasting.add(incident.id());
      follow(incident, announced);
    }
    for (String host = hostsOfRestarts.poll(); host != null; host = hostsOfRestarts.poll()) {
      courseOf(Incidents.ofHost(host), clock.wallTime()).hasRestarts = true;
    }
    for (IncidentCourse course : List.copyOf(courses.values())) {
      if (!lasting.contains(course.id)) {
        course.follow(outages);
        boolean isHeld = course.causes.stream().anyMatch(announced::containsKey);
        if (isHeld || isFinderAway(course)) {
          course.pendingStep = 0;
        } else {
          end(course);
        }
      }
    }
    consequences.values().removeIf(at -> hasPassed(WARNING_AFTERMATH, at));
    republish(own);
  }

  private IncidentCourse courseOf(String id, Instant since) {
    return courses.computeIfAbsent(id, _ -> new IncidentCourse(id, since, clock));
  }

  /** Only the host that has found a problem on itself can find that the problem has ended. */
  private boolean isFinderAway(IncidentCourse course) {
    Optional<String> finder = course.cause.reporter();
    return finder.isPresent()
        && (peers.isEmpty()
            || finder.flatMap(peers()::named).filter(Peers.Peer::isGone).isPresent());
  }

  private void follow(Incident incident, Map<String, Announced> announced) {
    IncidentCourse course = courseOf(incident.id(), clock.wallTime());
    course.follow(incident);
    if (course.toldStep() >= SETTLED) {
      course.followNewAbsence(clock.wallTime());
    }
    course.follow(outages);
    String causeKey = ProblemRules.key(course.cause);
    courses.values().stream().filter(it -> it != course).forEach(it -> it.causes.remove(causeKey));
    List<Problem> due = new ArrayList<>();
    for (Problem problem : incident.problems()) {
      String key = ProblemRules.key(problem);
      if (problem.kind() != course.cause.kind() && course.last.isPresent()) {
        consequences.put(key, clock.bootNanos());
      }
      Optional.ofNullable(announced.get(key))
          .map(Announced::asAnnounced)
          .filter(it -> it.needsAttention() && (course.last.isPresent() || !isAftermath(it)))
          .ifPresent(due::add);
    }
    Optional<HostAbsence> absence = Incidents.absenceOf(incident, report);
    int step =
        due.isEmpty()
            ? 0
            : absence.map(it -> stepOf(it, incident, course)).orElseGet(() -> stepOf(due));
    if (step >= course.toldStep()) {
      course.confirmedAt = clock.bootNanos();
    } else if (course.cause.isMuted() || hasPassed(RECOVERY, course.confirmedAt)) {
      course.last =
          course.last.map(
              it -> new Message(it.id(), step, it.since(), it.at(), it.isDelivered(), ""));
    }
    if (step <= course.toldStep()) {
      course.pendingStep = 0;
      return;
    }
    boolean isSettled = absence.isPresent() && step == SETTLED;
    String summary = isSettled ? course.withGuests(absence.get().state()) : incident.summary();
    String action =
        incident.action().map("What to do: "::concat).orElse("Nothing needs to be done at present");
    String text =
        Optional.ofNullable(announced.get(causeKey))
            .flatMap(Announced::message)
            .filter(_ -> absence.isEmpty() && incident.problems().size() == 1)
            .orElse(summary + ". " + action);
    boolean isAlarming = absence.isPresent() ? incident.level().isAlarming() : step >= ALARM;
    String stage = isSettled ? "settled" : course.last.isEmpty() ? "begun" : "worse";
    send(course, step, stage, isAlarming, text);
  }

  private boolean isAftermath(Problem problem) {
    Long seenAt = consequences.get(ProblemRules.key(problem));
    return seenAt != null
        && !hasPassed(problem.isAlarming() ? ALARM_AFTERMATH : WARNING_AFTERMATH, seenAt);
  }

  private static int stepOf(HostAbsence absence, Incident incident, IncidentCourse course) {
    if (!course.hasGuests()) {
      return incident.level().isAlarming() ? NEEDS_ACTION : BEGUN;
    }
    if (absence.isUndecided() || absence.isFailoverUnderWay()) {
      return absence.needsAction() ? NEEDS_ACTION : BEGUN;
    }
    return SETTLED;
  }

  private static int stepOf(List<Problem> problems) {
    return problems.stream().mapToInt(IncidentTracker::stepOf).max().orElseThrow();
  }

  private static int stepOf(Problem problem) {
    if (Incidents.isUnstoppedWrite(problem) || problem.kind() == ProblemKind.HOST_ID_CONFLICT) {
      return DATA_IN_DANGER;
    }
    if (problem.kind() == ProblemKind.LEASE_LOST) {
      return LEASES_LOST;
    }
    return problem.isAlarming() ? ALARM : Math.min(ALARM - 1, BEGUN + ProblemRules.extent(problem));
  }

  private void end(IncidentCourse course) {
    boolean isFinderRetired =
        course.cause.reporter().filter(it -> peers().named(it).isEmpty()).isPresent();
    if ((course.last.isEmpty() && !course.hasRestarts) || isFinderRetired) {
      courses.remove(course.id);
    } else if (course.awaitsGuests() && !hasPassed(RESTARTS, course.confirmedAt)) {
      course.pendingStep = 0;
    } else {
      send(course, Message.OVER, DaemonEvent.OVER, false, course.withGuests(endOf(course)));
    }
  }

  private String endOf(IncidentCourse course) {
    String at = " at " + ClockTime.of(course.since, clock.wallTime());
    Optional<String> host = Incidents.hostOf(course.id);
    boolean isBack =
        host.equals(Optional.of(peers().ownName()))
            || host.flatMap(peers()::named).filter(peer -> !peer.isGone()).isPresent();
    if (isBack) {
      return host.get() + " is back from its failure" + at;
    }
    if (host.isPresent() && course.last.isEmpty()) {
      return host.get() + " has lost its guests";
    }
    if (course.id.equals(Incidents.STORAGE)) {
      String again = "the storage works again for " + peers().ownName() + ", after its fault" + at;
      return course.worstStep < LEASES_LOST
          ? again + (course.isResumed ? "" : "; that host did not stop its guests")
          : again
              + "; that host had lost its leases, and guests that are not restarted automatically"
              + " stay stopped until you start them";
    }
    boolean isOfSeveral =
        course.cause.kind() == ProblemKind.GUEST_HALTED && course.subjects.size() > 1;
    return ProblemText.end(course.cause) + (isOfSeveral ? ", nor are the others" : "");
  }

  // ---- whose turn it is ----

  /** Records a message once it is this host's turn, or once another host has delivered it. */
  private void send(
      IncidentCourse course, int step, String stage, boolean isAlarming, String text) {
    if (course.pendingStep != step) {
      course.pendingStep = step;
      course.pendingSince = clock.bootNanos();
    }
    boolean isCovered = isCovered(course, step);
    if (!isCovered && !hasPassed(waitOf(course, step), course.pendingSince)) {
      return;
    }
    long waited = clock.bootNanos() - course.pendingSince;
    Instant at = clock.wallTime().minusNanos(waited).truncatedTo(ChronoUnit.SECONDS);
    Message message =
        new Message(course.id, step, course.since, at, isCovered, step == Message.OVER ? text : "");
    Problem cause = course.toldCause.filter(_ -> message.isEnd()).orElse(course.cause);
    Map<String, Object> facts =
        new LinkedHashMap<>(Map.of(DaemonEvent.PROBLEM, cause.kind().text()));
    facts.put(DaemonEvent.INCIDENT, course.id);
    facts.put(DaemonEvent.STAGE, stage);
    facts.put("step", step);
    facts.putAll(Facts.of(cause.with(Field.SINCE, course.since)));
    if (message.isEnd()) {
      courses.remove(course.id);
      addEnded(message);
    } else {
      course.last = Optional.of(message);
      course.worstStep = Math.max(course.worstStep, step);
      course.toldCause = Optional.of(cause);
      facts.put(DaemonEvent.SEVERITY, isAlarming ? "critical" : "warning");
    }
    if (isCovered) {
      facts.put(DaemonEvent.QUIET, "told by another host");
    }
    events.add(DaemonEvent.INCIDENT, ProblemRules.lockspace(course.cause), facts, text);
  }

  private Duration waitOf(IncidentCourse course, int step) {
    Optional<String> absent = Incidents.hostOf(course.id);
    // A host without its storage cannot learn what the other hosts have sent.
    boolean isCutOff = course.isOfOwnStorage() && step != Message.OVER;
    Optional<String> finder = course.finder(peers().ownName());
    // The finder does not wait, because its problem may be over at the next poll.
    boolean isFinder = finder.equals(Optional.of(peers().ownName()));
    if (isCutOff || isFinder || !peers().canNotify() || events.notifier().isEmpty()) {
      return absent.isPresent() ? GATHERING : Duration.ZERO;
    }
    return GATHERING.plus(TURN.multipliedBy(peers().countAhead(finder, absent)));
  }

  /** Whether other hosts have told, or are going to tell, all that a message would say. */
  private boolean isCovered(IncidentCourse course, int step) {
    Instant now = clock.wallTime();
    boolean isOwnStorage = course.id.equals(Incidents.STORAGE);
    if (step == Message.OVER) {
      // An incident that only an earlier daemon has found may have ended while this host was away.
      Instant earliest =
          course
              .last
              .filter(_ -> !course.wasFound && !course.hasRestarts)
              .map(Message::at)
              .filter(now.minus(SAME_END)::isAfter)
              .orElse(now.minus(SAME_END));
      Predicate<Message> isSameEnd =
          it -> it.isEnd() && it.at().isAfter(course.since) && it.at().isAfter(earliest);
      return peers().delivered(course.id).anyMatch(isSameEnd)
          || (isOwnStorage
              && peers()
                  .delivered(Incidents.ofHost(peers().ownName()))
                  .anyMatch(it -> !it.isEnd() || isSameEnd.test(it)));
    }
    if (course.isOfOwnStorage()) {
      // The first message has announced this loss, and the other hosts tell of the failover.
      return isOwnStorage
          && step == LEASES_LOST
          && peers().canNotify()
          && course
              .last
              .filter(it -> it.step() == ALARM && it.at().plus(RESTARTS).isAfter(now))
              .isPresent();
    }
    Instant lastEnd =
        ended.stream()
            .filter(it -> it.id().equals(course.id))
            .map(Message::at)
            .findFirst()
            .orElse(Instant.MIN);
    return peers()
        .delivered(course.id)
        .filter(it -> it.at().isAfter(course.toldAfter))
        .anyMatch(it -> !it.isEnd() && it.step() >= step && it.at().isAfter(lastEnd));
  }

  private boolean hasPassed(Duration time, long since) {
    return clock.bootNanos() - since >= time.toNanos();
  }

  // ---- what the other hosts and the report learn ----

  private void takeDeliveries() {
    for (DaemonEvent event = deliveries.poll(); event != null; event = deliveries.poll()) {
      Message sent = messageOf(event).orElseThrow();
      IncidentCourse course = courses.get(sent.id());
      if (sent.isEnd()) {
        ended.replaceAll(
            it ->
                it.id().equals(sent.id()) && it.since().equals(sent.since()) ? it.delivered() : it);
      } else if (course != null && course.toldStep() == sent.step()) {
        course.last = course.last.map(Message::delivered);
      }
    }
  }

  private void addEnded(Message end) {
    ended.addFirst(end);
    if (ended.size() > MAX_ENDED) {
      ended.removeLast();
    }
  }

  private void republish(List<Announced> own) {
    List<Problem> problems =
        own.stream()
            .map(Announced::problem)
            .filter(ProblemRules::isPublished)
            .sorted(Comparator.comparing(Problem::severity).reversed())
            .toList();
    if (!outline(problems).equals(outline(publishedProblems))
        || hasPassed(REPUBLISH, publishedAt)) {
      publishedProblems = problems;
      publishedAt = clock.bootNanos();
    }
    publish();
  }

  private static List<String> outline(List<Problem> problems) {
    return problems.stream()
        .map(it -> ProblemRules.key(it) + it.severity() + it.isMuted())
        .toList();
  }

  private void publish() {
    ended.removeIf(it -> !isRecent(it));
    List<Message> messages = new ArrayList<>(ended);
    courses.values().forEach(course -> course.last.ifPresent(messages::add));
    published = new PublishedAlarms(publishedProblems, events.notifier().isPresent(), messages);
    toldIds =
        courses.values().stream()
            .filter(it -> it.last.isPresent())
            .map(it -> it.id)
            .collect(Collectors.toSet());
  }

  private boolean isRecent(Message end) {
    return end.at().isAfter(clock.wallTime().minus(SHOWN_AFTER_END));
  }

  /**
   * Adds the incidents that have ended in the last day to a report, including those that only other
   * hosts have seen. Of several accounts of one incident, the report gets the fullest.
   */
  public void report(Report.Builder builder) {
    Map<String, List<Message>> byHost =
        new HashMap<>(Map.of(peers().ownName(), published.messages()));
    peers().all().forEach(peer -> byHost.put(peer.name(), peer.alarms().messages()));
    List<Message> all =
        byHost.values().stream()
            .flatMap(List::stream)
            .filter(it -> it.isEnd() && isRecent(it))
            .toList();
    List<Message> accounts = new ArrayList<>(all);
    // When one host loses its storage, the other hosts record that fault as the absence of that
    // host. Only their account is shown, so that the fault is listed once.
    for (Map.Entry<String, List<Message>> host : byHost.entrySet()) {
      String absence = Incidents.ofHost(host.getKey());
      host.getValue().stream()
          .filter(it -> it.id().equals(Incidents.STORAGE) && isToldBy(all, absence, it))
          .forEach(accounts::remove);
    }
    accounts.sort(
        Comparator.comparingInt((Message it) -> -it.summary().length())
            .thenComparing(Message::summary)
            .thenComparing(Message::at));
    List<Message> shown = new ArrayList<>();
    for (Message account : accounts) {
      if (!isToldBy(shown, account.id(), account)) {
        shown.add(account);
      }
    }
    shown.stream()
        .sorted(Comparator.comparing(Message::at).reversed())
        .limit(MAX_ENDED)
        .map(it -> new Report.EndedIncident(it.id(), it.summary(), it.since(), it.at()))
        .forEach(builder::addEndedIncident);
  }

  /** Whether one of the accounts tells of the incident with this id at the time of a message. */
  private static boolean isToldBy(List<Message> accounts, String id, Message message) {
    return accounts.stream()
        .filter(it -> it.id().equals(id))
        .anyMatch(it -> !it.since().isAfter(message.at()) && !message.since().isAfter(it.at()));
  }
}
