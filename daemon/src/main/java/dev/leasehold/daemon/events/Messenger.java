// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.events.ProblemTracker.Announced;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.PublishedAlarms;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import dev.leasehold.ha.record.PublishedAlarms.Restart;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Absence;
import dev.leasehold.report.status.HostAbsent;
import dev.leasehold.report.status.Incident;
import dev.leasehold.report.status.Incidents;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Sends the messages of incidents (docs/decisions/0137-incidents-and-their-messages.md). A message
 * is due while an incident has {@linkplain Incident#news news} that its last message lacks, and
 * when an incident is over whose last message was no end.
 *
 * <p>The first of the live hosts in a fixed order sends the message, and publishes it once it is
 * delivered, so that it is no longer due on the other hosts. Each further host waits one turn
 * longer. Thread-safe; never blocks.
 */
public final class Messenger {
  /** The consequences of a cause, and the bulletins of other hosts, arrive within this time. */
  private static final Duration GATHERING = Duration.ofSeconds(6);

  /** The time that a host has to deliver a message, before the next host sends it too. */
  private static final Duration TURN = Duration.ofSeconds(20);

  /** A host that is back needs this long to start its guests, and to give cover to the others. */
  private static final Duration RECOVERY = Duration.ofSeconds(60);

  /** The longest time for which a message waits for the restarts that it is to tell of. */
  private static final Duration RESTARTS = Duration.ofMinutes(5);

  /** A fact that has been untrue for this long is news again. */
  private static final Duration FORGOTTEN = Duration.ofMinutes(30);

  /** The texts of published problems are updated this often, because each update is a write. */
  private static final Duration REPUBLISH = Duration.ofMinutes(1);

  /** For this long, restarts and ended incidents are shown. */
  private static final Duration RECENT = Duration.ofDays(1);

  private static final int MAX_ENDED = 10;
  private static final int MAX_REMEMBERED = 1000;

  /** Another host of the cluster, with what it has published last. */
  public record Peer(String name, Member member, Liveness liveness, PublishedAlarms alarms) {}

  /**
   * A message with the facts from which its text was made.
   *
   * @param incident empty if the message tells of an end
   */
  public record Sent(Message message, Optional<Incident> incident, List<Restart> restarts) {}

  /**
   * When a message became due, and since when it has waited for its turn, by the boot-time clock.
   */
  private record Due(boolean isEnd, long first, long since) {}

  private final EventLog events;
  private final Clock clock;

  /** The last message of each incident, whether it was delivered or not. */
  private final Map<String, Message> last = new LinkedHashMap<>();

  private final Map<String, Message> delivered = new LinkedHashMap<>();
  private final Map<String, Due> due = new HashMap<>();

  /** When each fact of each open message was last true, by the boot-time clock. */
  private final Map<String, Map<String, Long>> trueAt = new HashMap<>();

  /**
   * The serial number under which two hosts have sent both an alarm and an end, by the id of the
   * incident. Either may have arrived last, so the next message says what is true.
   */
  private final Map<String, Long> contradicted = new HashMap<>();

  private final List<Restart> ownRestarts = new ArrayList<>();
  private List<Problem> publishedProblems = List.of();
  private long publishedAt;

  // The following fields need no lock, because threads that hold other locks use them.
  private final Queue<DaemonEvent> inbox = new ConcurrentLinkedQueue<>();
  private volatile Report report = new Report.Builder("this host").build();
  private volatile Incidents incidents = new Incidents(List.of(), Optional.empty());
  private volatile Optional<Supplier<Optional<List<Peer>>>> cluster = Optional.empty();
  private volatile List<Peer> lastPeers = List.of();
  private volatile Set<String> openMessages = Set.of();
  private volatile List<Report.EndedIncident> ended = List.of();
  private volatile PublishedAlarms published = PublishedAlarms.NONE;
  private volatile Optional<Consumer<Sent>> port = Optional.empty();

  Messenger(EventLog events, Clock clock) {
    this.events = events;
    this.clock = clock;
  }

  /** Continues the messages of earlier daemons. The events are oldest first. */
  synchronized void resume(List<DaemonEvent> before) {
    for (DaemonEvent event : before) {
      MessageEvents.messageIn(event).ifPresent(it -> remember(last, it));
      if (event.facts().containsKey(DaemonEvent.QUIET) || !event.isOfIncident()) {
        take(event);
      }
    }
    publish(events.problems().announced(), Set.of());
  }

  /** Sets the name that incidents have for this host until the first report gives it. */
  public void nameHost(String name) {
    report = new Report.Builder(name).build();
    incidents = new Incidents(List.of(), Optional.of(report));
  }

  /**
   * Makes this host take turns with the other members of its cluster.
   *
   * @param peers gives the other hosts; empty while nothing current is known of them. Must not
   *     block
   */
  public void takeTurnsWith(Supplier<Optional<List<Peer>>> peers) {
    cluster = Optional.of(peers);
  }

  /**
   * Hands each message of this host to a port in place of {@code notify_command}, as the simulator
   * does. The port calls {@link #delivered} when it has succeeded.
   */
  public void sendBy(Consumer<Sent> other) {
    port = Optional.of(other);
  }

  private boolean canNotify() {
    return port.isPresent() || events.notifier().isPresent();
  }

  /** Notes that a message has reached the administrator. */
  public synchronized void delivered(Message message) {
    remember(delivered, message);
  }

  /** Takes the event of a restart on this host, or of a message that was delivered. */
  void note(DaemonEvent event) {
    inbox.add(event);
  }

  private void take(DaemonEvent event) {
    MessageEvents.messageIn(event).ifPresent(this::delivered);
    MessageEvents.restartIn(event, ownName()).ifPresent(ownRestarts::addFirst);
  }

  private static void remember(Map<String, Message> messages, Message message) {
    messages.merge(message.id(), message, Message::merge);
    if (messages.size() > MAX_REMEMBERED) {
      messages
          .values()
          .remove(Collections.min(messages.values(), Comparator.comparing(Message::at)));
    }
  }

  /** Returns what this host publishes for the other hosts. */
  public PublishedAlarms published() {
    return published;
  }

  /** Adds the incidents that have ended in the last day to a report. */
  public void report(Report.Builder builder) {
    ended.forEach(builder::addEndedIncident);
  }

  private String ownName() {
    return report.host().name();
  }

  /** Returns the id of the incident to which a problem belongs now. */
  String idOf(Problem problem) {
    return incidents.idOf(problem);
  }

  /** Returns the incident whose messages tell of an event, which then needs no message itself. */
  Optional<String> incidentOf(EventName name, Map<String, Object> facts) {
    String guest = Incidents.ofGuest(String.valueOf(facts.get("guest")));
    return switch (name) {
      case HOST_DEAD, HOST_FENCED, LEASE_TAKEN_OVER ->
          lastPeers.stream()
              .filter(it -> Long.valueOf(it.member().hostId()).equals(facts.get("host_id")))
              .max(Comparator.comparingLong(it -> it.member().generation()))
              .map(it -> Incidents.ofHost(it.name()));
      case AUTOSTART_SKIPPED ->
          Optional.ofNullable(facts.get("host")).map(_ -> Incidents.ofHost(ownName()));
      case GUEST_CRASHED -> Optional.of(guest);
      case GUEST_RESTARTED ->
          Optional.ofNullable(facts.get("lost_with"))
              .map(host -> incidentOfRestart(guest, host.toString(), MessageEvents.endIn(facts)));
      default -> Optional.empty();
    };
  }

  private String incidentOfRestart(String ofGuest, String formerHost, GuestRecord.End end) {
    if (end == GuestRecord.End.CRASHED || openMessages.contains(ofGuest)) {
      return ofGuest;
    }
    String ofHost = Incidents.ofHost(formerHost);
    // The message that a host is back also ends the loss of its storage, and tells of its restarts.
    if (openMessages.contains(ofHost)) {
      return ofHost;
    }
    boolean isAfterOutage =
        formerHost.equals(ownName()) && openMessages.contains(Incidents.STORAGE);
    return isAfterOutage || end == GuestRecord.End.STORE_LOST ? Incidents.STORAGE : ofHost;
  }

  /** Takes the report of a poll, after {@link ProblemTracker#update}, and sends what is due. */
  public void update(Report polled) {
    report = polled;
    update();
  }

  /** Sends what is due by the last report, and by the problems that have begun since. */
  public void update() {
    // The tracker and the cluster are asked before this object's lock is taken.
    new Round(events.problems().announced(), cluster.flatMap(Supplier::get)).run();
  }

  /** One comparison of the incidents with their last messages. */
  private final class Round {
    private final List<Announced> own;
    private final Optional<List<Peer>> peers;
    private final Map<String, Announced> announced = new HashMap<>();
    private final Map<String, List<Restart>> restarts = new TreeMap<>();
    private final Set<String> waiting = new HashSet<>();

    Round(List<Announced> own, Optional<List<Peer>> peers) {
      this.own = own;
      this.peers = peers;
      own.forEach(it -> announced.put(ProblemRules.key(it.problem()), it));
    }

    void run() {
      synchronized (Messenger.this) {
        readNews();
        incidents = new Incidents(problems(), Optional.of(report));
        Set<String> open = new TreeSet<>();
        for (Incident incident : incidents.all()) {
          open.add(incident.id());
          tell(incident);
        }
        publish(own, open);
        Set<String> told = new TreeSet<>(openMessages);
        told.addAll(restarts.keySet());
        told.removeAll(open);
        told.forEach(this::end);
        due.keySet().retainAll(waiting);
        publish(own, open);
      }
    }

    private Stream<Peer> others() {
      return peers.orElse(List.of()).stream();
    }

    private Stream<Peer> live() {
      return others().filter(it -> it.liveness().isLive());
    }

    private void readNews() {
      for (DaemonEvent event = inbox.poll(); event != null; event = inbox.poll()) {
        take(event);
      }
      peers.ifPresent(it -> lastPeers = it);
      others().flatMap(it -> it.alarms().messages().stream()).forEach(this::adopt);
      ownRestarts.removeIf(it -> !isRecent(it.at()));
      Stream.concat(
              ownRestarts.stream(),
              lastPeers.stream().flatMap(it -> it.alarms().restarts().stream()))
          .filter(it -> isRecent(it.at()))
          .sorted(Comparator.comparing(Restart::at))
          .forEach(it -> restarts.computeIfAbsent(it.incident(), _ -> new ArrayList<>()).add(it));
    }

    /** The message of another host becomes an event here, from which the next daemon resumes. */
    private void adopt(Message message) {
      Message known = last.get(message.id());
      if ((known == null
          ? !message.isEnd() || isRecent(message.at())
          : known.serial() < message.serial())) {
        MessageEvents.record(
            events,
            message,
            message.isEnd() ? DaemonEvent.OVER : "begun",
            Optional.of("told by another host"));
      }
      if (known != null && known.serial() < message.serial()) {
        trueAt.remove(message.id());
      }
      if (known != null && known.serial() == message.serial() && known.isEnd() != message.isEnd()) {
        contradicted.put(message.id(), message.serial());
      }
      remember(last, message);
      remember(delivered, message);
    }

    /** Returns the problems that {@code status} shows, and those that have begun since the poll. */
    private List<Problem> problems() {
      Map<String, Problem> all = new LinkedHashMap<>();
      Stream.of(
              report.problems().stream(),
              report.problemsOfOthers().stream(),
              own.stream().map(Announced::problem).filter(Problem::needsAttention))
          .flatMap(it -> it)
          .forEach(it -> all.putIfAbsent(ProblemRules.key(it), it));
      return List.copyOf(all.values());
    }

    /** Another host publishes a problem only after its grace. */
    private Optional<Problem> asAnnounced(Problem problem) {
      Optional<Announced> known = Optional.ofNullable(announced.get(ProblemRules.key(problem)));
      return (problem.reporter().isPresent()
              ? Optional.of(problem)
              : known.map(Announced::asAnnounced))
          .filter(Problem::needsAttention);
    }

    private void tell(Incident incident) {
      String id = incident.id();
      Optional<Message> before = Optional.ofNullable(last.get(id)).filter(it -> !it.isEnd());
      List<Problem> lasting =
          incident.details().stream().flatMap(it -> asAnnounced(it).stream()).toList();
      Set<String> news = MessageEvents.checksums(incident.news(lasting).stream());
      Set<String> told =
          before
              .filter(it -> it.serial() != contradicted.getOrDefault(id, 0L))
              .map(it -> stillTold(it, incident, news))
              .orElseGet(TreeSet::new);
      boolean hasNews = told.addAll(news);
      List<Restart> untold = untoldRestarts(id, told);
      if (!hasNews && (untold.isEmpty() || !(incident instanceof HostAbsent))) {
        return;
      }
      Problem chief = incident.chief();
      Optional<String> finder = finderOf(incident);
      // A host that cannot renew its lease has only old findings about other hosts and guests.
      boolean isOfOthers = incident instanceof HostAbsent || incident instanceof Incident.GuestDown;
      if (isOfOthers && !finder.equals(Optional.of(ownName())) && !isAlive(ownName())) {
        return;
      }
      boolean awaitsRestarts = incident instanceof HostAbsent && before.isPresent();
      if (isTurn(
          id,
          /* isEnd= */ false,
          patienceFor(incident, finder, before.isPresent()),
          finder,
          awaitsRestarts)) {
        Message message =
            new Message(
                id,
                nextSerial(id),
                false,
                before
                    .map(Message::since)
                    .or(incident::since)
                    .orElseGet(clock::wallTime)
                    .truncatedTo(ChronoUnit.SECONDS),
                now(),
                Facts.identity(chief)
                    .withSeverity(
                        incident.level().isAlarming()
                            ? Problem.Severity.CRITICAL
                            : Problem.Severity.WARNING),
                finder.stream().toList(),
                withRestarts(id, told),
                MessageText.of(incident, untold, clock.wallTime()));
        String stage = before.isEmpty() ? "begun" : hasNews ? "worse" : "settled";
        send(new Sent(message, Optional.of(incident), untold), stage);
      }
    }

    /**
     * Returns the facts of an open message, without those that have been untrue meanwhile. Another
     * host may then have sent an end, and have died before it could publish that.
     */
    private Set<String> stillTold(Message message, Incident incident, Set<String> news) {
      Duration sinceWell = FORGOTTEN;
      if (incident instanceof HostAbsent it && it.host().lastHeartbeat().isPresent()) {
        Duration silence = Duration.between(it.host().lastHeartbeat().get(), clock.wallTime());
        sinceWell = Collections.min(List.of(FORGOTTEN, Collections.max(List.of(silence, TURN))));
      }
      Map<String, Long> seen = trueAt.computeIfAbsent(message.id(), _ -> new HashMap<>());
      Set<String> told = new TreeSet<>(message.told());
      for (String fact : news) {
        if (seen.containsKey(fact) && hasPassed(sinceWell, seen.get(fact))) {
          told.remove(fact);
        } else {
          seen.put(fact, clock.bootNanos());
        }
      }
      return told;
    }

    /** Returns the host that alone can see an incident; empty if all hosts can. */
    private Optional<String> finderOf(Incident incident) {
      Problem chief = incident.chief();
      boolean isSeenByAll =
          Incidents.isFoundByAll(chief.kind())
              || incident instanceof HostAbsent
              || chief.kind() == ProblemKind.STORAGE_SLOW;
      return isSeenByAll && cluster.isPresent() && chief.kind() != ProblemKind.STORAGE_SPLIT
          ? Optional.empty()
          : Optional.of(incidents.finderOf(chief));
    }

    /** A finder does not wait, because its problem may be over before the others learn of it. */
    private Duration patienceFor(Incident incident, Optional<String> finder, boolean wasTold) {
      return switch (incident) {
        case Incident.CoverLost _ -> RECOVERY;
        case HostAbsent it when it.host().kind() == Absence.Kind.REJOINED -> RECOVERY;
        case HostAbsent _ -> GATHERING;
        // When the storage comes back, one host renews first, and the others seem alone in their
        // outage.
        case Incident.StorageAway it when wasTold && it.chief().kind().stopsRenewals() -> TURN;
        default -> finder.equals(Optional.of(ownName())) ? Duration.ZERO : GATHERING;
      };
    }

    /** A planned restart is told only if a message has told of the absence of its former host. */
    private List<Restart> untoldRestarts(String id, Set<String> toldOfIncident) {
      List<String> told = last.containsKey(id) ? last.get(id).told() : List.of();
      List<Restart> all = restarts.getOrDefault(id, List.of());
      Map<Restart, String> checksums = MessageEvents.checksumsOf(all);
      return all.stream()
          .filter(it -> !it.end().isMaintenance() || isAfterToldAbsence(it, toldOfIncident))
          .filter(it -> !told.contains(checksums.get(it)))
          .toList();
    }

    private boolean isAfterToldAbsence(Restart restart, Collection<String> told) {
      return told.containsAll(
          MessageEvents.checksums(Stream.of(HostAbsent.absenceOf(restart.lost()))));
    }

    private List<String> withRestarts(String id, Set<String> told) {
      List<Restart> all = restarts.getOrDefault(id, List.of());
      return Stream.concat(MessageEvents.checksumsOf(all).values().stream(), told.stream())
          .distinct()
          .sorted()
          .toList();
    }

    private void end(String id) {
      Optional<Message> before = Optional.ofNullable(last.get(id)).filter(it -> !it.isEnd());
      Set<String> told = Set.copyOf(before.map(Message::told).orElse(List.of()));
      List<Restart> untold = untoldRestarts(id, told);
      if ((before.isEmpty() && untold.isEmpty()) || !isOver(id, before)) {
        return;
      }
      boolean isAlone = cluster.isEmpty() || (peers.isPresent() && live().findAny().isEmpty());
      // A guest is recorded as running a moment before its CPUs start, and that start may still
      // fail.
      Optional<Report.Guest> running =
          before.flatMap(it -> MessageText.guestOf(it, report)).filter(Report.Guest::hasProcess);
      Duration patience =
          isAlone && !isRestarting() && running.isEmpty() ? Duration.ZERO : GATHERING;
      // A guest's new host may have died since its last heartbeat, and shows that only later.
      boolean isOfGuest = running.filter(it -> !it.host().equals(ownName())).isPresent();
      if (!isTurn(id, /* isEnd= */ true, isOfGuest ? RECOVERY : patience, Optional.empty(), true)) {
        return;
      }
      List<Restart> listed =
          restarts.getOrDefault(id, List.of()).stream()
              .filter(it -> untold.contains(it) || isAfterToldAbsence(it, told))
              .toList();
      List<String> finders =
          before.map(Message::finders).orElse(List.of()).stream()
              .filter(this::hasAnswered)
              .toList();
      Problem cause =
          before
              .map(Message::cause)
              .orElseGet(() -> ProblemKind.GUEST_DOWN.ofGuest(untold.getFirst().guest()));
      String state =
          Incidents.hostOf(id)
              .filter(this::isAlive)
              .map(host -> host + " is back")
              .or(() -> before.map(it -> MessageText.end(it, finders, report, clock.wallTime())))
              .orElse("");
      Instant since = before.map(Message::since).orElseGet(() -> untold.getFirst().at());
      Message message =
          new Message(
              id,
              nextSerial(id),
              true,
              since,
              now(),
              cause,
              finders,
              withRestarts(id, Set.of()),
              MessageText.withRestarts(state, listed, clock.wallTime()));
      if (untold.isEmpty() && needsNoEnd(before.orElseThrow(), finders)) {
        Message silent =
            new Message(
                id, message.serial(), true, since, now(), cause, finders, message.told(), "");
        MessageEvents.record(events, silent, DaemonEvent.OVER, Optional.of("told otherwise"));
        remember(last, silent);
        remember(delivered, silent);
      } else {
        send(new Sent(message, Optional.empty(), listed), DaemonEvent.OVER);
      }
    }

    /** Whether there is evidence that an incident is over which this host no longer finds. */
    private boolean isOver(String id, Optional<Message> before) {
      // Slow storage makes a host late, whose problems last all the same.
      Stream<Peer> present =
          others().filter(it -> it.liveness().isLive() || it.liveness() == Liveness.LATE);
      if (published.open().contains(id)
          || present.anyMatch(it -> it.alarms().open().contains(id))) {
        return false;
      }
      List<String> finders = before.map(Message::finders).orElse(List.of());
      if (peers.isEmpty()) {
        return cluster.isEmpty() || finders.contains(ownName());
      }
      if (!finders.isEmpty()) {
        return finders.stream().anyMatch(this::hasAnswered)
            || finders.stream().noneMatch(this::isMember);
      }
      // A new daemon takes a dead host and its guests for alive, until it has watched that host.
      return Incidents.hostOf(id).stream().allMatch(host -> isAlive(host) || !isMember(host))
          && before.flatMap(it -> MessageText.guestOf(it, report)).stream()
              .allMatch(it ->
                  it.state() == GuestState.STOPPED || (it.hasProcess() && isAlive(it.host())));
    }

    /**
     * Whether the finders of an incident were retired, or were cut off from the storage, which the
     * other hosts have told as their absence.
     */
    private boolean needsNoEnd(Message before, List<String> liveFinders) {
      return !before.finders().isEmpty()
          && liveFinders.stream()
              .map(host -> last.get(Incidents.ofHost(host)))
              .allMatch(it ->
                  before.id().equals(Incidents.STORAGE)
                      && it != null
                      && (!it.isEnd() || it.at().isAfter(before.at())));
    }

    private boolean isAlive(String host) {
      if (host.equals(ownName())) {
        return report.problems().stream()
            .noneMatch(it ->
                ProblemRules.isOfHostLease(it.kind())
                    && it.kind() != ProblemKind.STORAGE_SLOW
                    && it.get(Field.LOCKSPACE).isEmpty());
      }
      return others()
          .anyMatch(
              it -> it.name().equals(host) && it.liveness() == Liveness.ALIVE && !isSilent(it));
    }

    /**
     * Whether this host has an alarm that the peer is unresponsive. That alarm can be newer than
     * the peer's liveness, which stays as it is while a read of the cluster's records hangs.
     */
    private boolean isSilent(Peer host) {
      return report.problemsOf(ProblemKind.HOST_SILENT).stream()
          .filter(it -> it.get(Field.LOCKSPACE).isEmpty())
          .anyMatch(it -> it.get(Field.HOST_ID).equals(Long.toString(host.member().hostId())));
    }

    /** Whether it is known which problems a host has now. */
    private boolean hasAnswered(String host) {
      return host.equals(ownName()) || isAlive(host);
    }

    private boolean isMember(String host) {
      return host.equals(ownName()) || others().anyMatch(it -> it.name().equals(host));
    }

    private boolean isRestarting() {
      return report.guests().stream()
          .anyMatch(it -> it.state() == GuestState.FAILING_OVER && it.failoverAt().isEmpty());
    }

    /**
     * Whether a message has been due for so long that this host is to send it. The hosts take their
     * turns in the order of their names, except that the finder comes first.
     */
    private boolean isTurn(
        String id,
        boolean isEnd,
        Duration patience,
        Optional<String> finder,
        boolean awaitsRestarts) {
      long now = clock.bootNanos();
      Due since = due.get(id);
      if (since == null || since.isEnd() != isEnd) {
        since = new Due(isEnd, now, now);
      }
      boolean isHeld = awaitsRestarts && isRestarting() && !hasPassed(RESTARTS, since.first());
      due.put(id, isHeld ? new Due(isEnd, since.first(), now) : since);
      waiting.add(id);
      Comparator<String> order =
          Comparator.comparing((String name) -> !finder.equals(Optional.of(name)))
              .thenComparing(Comparator.naturalOrder());
      long ahead =
          live()
              .filter(it ->
                  it.alarms().canNotify()
                      && (!canNotify() || order.compare(it.name(), ownName()) < 0))
              .count();
      // A member that cannot read the other hosts' messages gives them time, if they can see the
      // same.
      boolean isBlind =
          cluster.isPresent() && peers.isEmpty() && !finder.equals(Optional.of(ownName()));
      return !isHeld
          && hasPassed(patience.plus(isBlind ? TURN : TURN.multipliedBy(ahead)), since.since());
    }

    private long nextSerial(String id) {
      return last.containsKey(id) ? last.get(id).serial() + 1 : 1;
    }

    private void send(Sent sent, String stage) {
      Message message = sent.message();
      remember(last, message);
      trueAt.remove(message.id());
      waiting.remove(message.id());
      MessageEvents.record(events, message, stage, Optional.empty());
      port.ifPresent(it -> it.accept(sent));
    }
  }

  private Instant now() {
    return clock.wallTime().truncatedTo(ChronoUnit.SECONDS);
  }

  private boolean hasPassed(Duration time, long since) {
    return clock.bootNanos() - since >= time.toNanos();
  }

  private boolean isRecent(Instant time) {
    return time.isAfter(clock.wallTime().minus(RECENT));
  }

  /**
   * @param lasting the ids of the incidents that this host finds now
   */
  private void publish(List<Announced> own, Set<String> lasting) {
    List<Problem> problems =
        own.stream()
            .map(Announced::asAnnounced)
            .filter(it -> it.severity() != Problem.Severity.NOTICE && ProblemRules.isPublished(it))
            .sorted(Comparator.comparing(Problem::severity).reversed())
            .toList();
    if (!outline(problems).equals(outline(publishedProblems))
        || hasPassed(REPUBLISH, publishedAt)) {
      publishedProblems = problems;
      publishedAt = clock.bootNanos();
    }
    openMessages =
        last.values().stream()
            .filter(it -> !it.isEnd())
            .map(Message::id)
            .collect(Collectors.toSet());
    trueAt.keySet().retainAll(openMessages);
    contradicted.keySet().retainAll(openMessages);
    // A problem that is not found now may come back within its hold, so it keeps its incident open.
    Set<String> open = new TreeSet<>(lasting);
    own.forEach(it -> open.add(incidents.ownId(it.problem())));
    report.problems().forEach(it -> open.add(incidents.ownId(it)));
    // The other hosts take a guest for running by its record, although its start may hang or fail.
    report.guests().stream()
        .filter(it -> it.uuid().isPresent() && it.host().equals(ownName()))
        .filter(it -> it.state().runs() && it.runningSince().isEmpty())
        .forEach(it -> open.add(Incidents.ofGuest(it.name())));
    open.retainAll(openMessages);
    published =
        new PublishedAlarms(
            publishedProblems,
            List.copyOf(open),
            canNotify(),
            latestFirst(delivered).toList(),
            ownRestarts);
    ended =
        latestFirst(last)
            .filter(it -> it.isEnd() && isRecent(it.at()) && !it.text().isEmpty())
            .limit(MAX_ENDED)
            .map(it -> new Report.EndedIncident(it.id(), it.text(), it.since(), it.at()))
            .toList();
  }

  /** Old ends come last, because an offer has room for only the first messages. */
  private Stream<Message> latestFirst(Map<String, Message> messages) {
    return messages.values().stream()
        .sorted(
            Comparator.comparing((Message it) -> it.isEnd() && !isRecent(it.at()))
                .thenComparing(Message::at, Comparator.reverseOrder()));
  }

  private static List<String> outline(List<Problem> problems) {
    return problems.stream()
        .map(it -> ProblemRules.key(it) + it.severity() + it.isMuted())
        .toList();
  }
}
