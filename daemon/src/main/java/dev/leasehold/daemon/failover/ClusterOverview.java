// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.daemon.events.HostAlarms;
import dev.leasehold.daemon.events.Messenger;
import dev.leasehold.daemon.failover.UnrecordedGuests.HostList;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.Homes;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.ports.RecordProblem;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.PublishedGuests;
import dev.leasehold.ha.record.PublishedGuests.Listed;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.Decision;
import dev.leasehold.ha.rules.GuestReason;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.report.GuestText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Absence;
import dev.leasehold.report.Report.Guest;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * Turns what the controllers know into the daemon's report: the states of all guests of the
 * cluster, and the hosts that are offline. A report never waits for the storage. Thread-safe.
 */
public final class ClusterOverview {

  /** For this long a snapshot proves that the guests of other hosts run. */
  private static final Duration RECENT = Duration.ofSeconds(30);

  private final LeaseManager manager;
  private final Ports ports;
  private final GuestScheduler scheduler;
  private final Optional<FailoverOutlook> outlook;

  private final UnrecordedGuests unrecorded =
      new UnrecordedGuests(pid -> Files.exists(ProcFile.of(pid)));

  /** What was wrong with the guest records at the last survey. */
  private volatile List<Problem> refusals = List.of();

  /** The survey of {@link #refusals}. Only the thread that calls {@link #take} uses this field. */
  private Optional<GuestStore.Survey> surveyed = Optional.empty();

  // Only the thread that calls reportUnresponsiveHosts() uses the following field.
  private long reportedAt;

  /**
   * Creates the overview of one daemon.
   *
   * @param outlook empty in the simulator, which has no failover check
   */
  public ClusterOverview(
      LeaseManager manager,
      Ports ports,
      GuestScheduler scheduler,
      Optional<FailoverOutlook> outlook) {
    this.manager = manager;
    this.ports = ports;
    this.scheduler = scheduler;
    this.outlook = outlook;
  }

  // ---- guests without records ----

  UnrecordedGuests unrecorded() {
    return unrecorded;
  }

  /** Returns the guests of this host that no record describes. */
  List<Listed> ownUnrecorded() {
    return ownUnrecorded(scheduler.status().stream().map(GuestScheduler.Status::record).toList());
  }

  private List<Listed> ownUnrecorded(List<GuestRecord> records) {
    boolean areRead = scheduler.decidedBy().filter(it -> !it.keys().isEmpty()).isPresent();
    return unrecorded.own(Optional.of(records).filter(_ -> areRead), ports.clock().wallTime());
  }

  /**
   * Returns the unrecorded guests of all hosts. A reinstalled host has left an older offer under
   * its name, and a host that has lost its key has left its last one. Neither offer counts.
   *
   * @param cluster empty if nothing current is known of the other hosts
   */
  private List<HostList> hostLists(List<GuestRecord> records, Optional<ClusterSnapshot> cluster) {
    Map<String, HostList> lists = new TreeMap<>();

    List<Offer> offers = scheduler.lastSnapshot().map(it -> it.facts().offers()).orElse(List.of());
    for (Offer offer : offers.stream().sorted(Comparator.comparing(Offer::at)).toList()) {
      if (isOfOtherHost(offer)) {
        Optional<Liveness> liveness = cluster.map(it -> it.hosts().liveness(offer.member()));
        lists.put(
            offer.host(),
            new HostList(offer.host(), /* isOwn= */ false, liveness, offer.bulletin().guests()));
      }
    }
    hostsWithoutRecords().forEach(lists::remove);
    String name = ports.settings().name();
    PublishedGuests own = new PublishedGuests(ownUnrecorded(records), 0);
    lists.put(name, new HostList(name, /* isOwn= */ true, Optional.of(Liveness.ALIVE), own));
    return List.copyOf(lists.values());
  }

  private List<String> hostsWithoutRecords() {
    return outlook.stream()
        .flatMap(it -> it.problems().stream())
        .filter(it -> it.kind() == ProblemKind.HOST_WITHOUT_HA)
        .map(it -> it.get(Field.HOST))
        .toList();
  }

  // ---- other hosts ----

  /** Reports unresponsive hosts from the same snapshot that changes the states of their guests. */
  public void reportUnresponsiveHosts(HostAlarms alarms) {
    Optional<ClusterSnapshot> fresh =
        scheduler.lastSnapshot().filter(it -> it.readAt() != reportedAt && !it.keys().isEmpty());
    // Storage that refuses this host's renewal may refuse those of the others, too.
    Optional<LockspaceView> own = manager.lockspaces().find(DaemonContext.STORE);
    if (fresh.isEmpty()
        || own.filter(it -> it.survivesOutage() || it.lastResult().isPresent()).isPresent()) {
      return;
    }
    reportedAt = fresh.get().readAt();
    fresh.get().hosts().all().entrySet().stream()
        .filter(host -> host.getValue() == Liveness.UNRESPONSIVE)
        .map(Map.Entry::getKey)
        .filter(host -> !alarms.isUnresponsive(DaemonContext.STORE, host))
        .limit(HostAlarms.MAX_LISTED)
        .forEach(host -> alarms.foundUnresponsive(DaemonContext.STORE, host));
  }

  /** Returns the other hosts with their alarms; empty while this host cannot read their offers. */
  public Optional<List<Messenger.Peer>> peers() {
    return current()
        .filter(it -> !it.keys().isEmpty() && !ports.cluster().isUnavailable())
        .map(cluster ->
            cluster.facts().offers().stream()
                .filter(this::isOfOtherHost)
                .map(it ->
                    new Messenger.Peer(
                        it.host(),
                        it.member(),
                        cluster.hosts().liveness(it.member()),
                        it.bulletin().alarms()))
                .toList());
  }

  /**
   * Returns the snapshot from which the states of the guests were derived, if it is current.
   * Storage that refuses only writes can still be read, but its heartbeats then prove nothing.
   */
  private Optional<ClusterSnapshot> current() {
    return scheduler
        .decidedBy()
        .filter(it -> !ports.cluster().isInOutage() && scheduler.isCurrent(it));
  }

  private boolean isOfOtherHost(Offer offer) {
    return !offer.machine().equals(ports.settings().machine());
  }

  /** Whether a problem of the cluster may last although the report lacks it. */
  public boolean mayPersist(Problem problem, Report report) {
    boolean isOffline =
        report.offline().stream().anyMatch(it -> it.name().equals(problem.subject()));
    // These problems are found without records, and so also while failover does not work.
    if (problem.kind() == ProblemKind.HOST_SILENT || problem.kind() == ProblemKind.FENCE_FAILED) {
      return isOffline;
    }
    if (!problem.kind().isOfCluster()) {
      return false;
    }
    Optional<ClusterSnapshot> cluster =
        scheduler.decidedBy().filter(scheduler::isCurrent).filter(it -> !it.keys().isEmpty());
    return cluster.isEmpty()
        || switch (problem.kind()) {
          case GUEST_DOWN ->
              report.guests().stream()
                  .anyMatch(
                      it -> it.name().equals(problem.subject()) && mayBeDown(it, cluster.get()));
          // A host that is offline has not been repaired.
          case HOST_OFFLINE, HOST_UNFIT, HOST_UNPROTECTED, NO_CARRIER -> isOffline;
          default -> false;
        };
  }

  /** A new daemon takes a guest for running until it has watched the guest's host for a while. */
  private static boolean mayBeDown(Guest guest, ClusterSnapshot cluster) {
    if (guest.uuid().isEmpty()) {
      return guest.state() != GuestState.STOPPED
          && cluster.facts().offers().stream()
              .filter(it -> it.host().equals(guest.host()))
              .noneMatch(it -> cluster.hosts().liveness(it.member()) == Liveness.ALIVE);
    }
    if (runsOrIsPaused(guest.state())) {
      return cluster.facts().records().stream()
          .filter(it -> guest.uuid().equals(Optional.of(it.uuid())))
          .anyMatch(it -> cluster.hosts().liveness(it.run().member()) != Liveness.ALIVE);
    }
    return guest.state() != GuestState.STOPPED && guest.state() != GuestState.ACTIVE;
  }

  private static boolean runsOrIsPaused(GuestState state) {
    return state.runs() || state == GuestState.PAUSED;
  }

  /** Turns the faults that a survey of all records has found into problems for the next reports. */
  void take(Optional<GuestStore.Survey> survey, GuestStore store) throws IOException {
    if (survey.isEmpty() || survey.equals(surveyed)) {
      return;
    }
    List<Problem> problems = new ArrayList<>();
    if (!survey.get().foreignKeys().isEmpty()) {
      problems.add(
          ProblemKind.FAILOVER_FAILS.problem().because(store.mismatch(survey.get().foreignKeys())));
    }
    for (String message : survey.get().keptPolicies()) {
      problems.add(ProblemKind.RECORD_FAILS.problem().because(message));
    }
    for (GuestStore.RefusedFile file : survey.get().refused()) {
      problems.add(
          ProblemKind.GUEST_RECORD_DAMAGED
              .problem()
              .with(Field.FILE, file.path())
              .because(file.cause()));
    }
    refusals = problems;
    surveyed = survey;
  }

  // ---- the report ----

  /** Adds the guests, the offline hosts and the problems of failover to a report. */
  public void report(Report.Builder report) {
    Optional<ClusterSnapshot> cluster = current();
    List<GuestScheduler.Status> all =
        scheduler.status().stream()
            .sorted(Comparator.comparing(it -> it.record().guest().name()))
            .toList();
    // The report lists an active guest by its leases.
    List<Guest> guests =
        all.stream()
            .map(it -> row(it, cluster))
            .filter(it -> it.state() != GuestState.ACTIVE && it.state() != GuestState.DELETED)
            .toList();
    for (GuestScheduler.Status guest : all) {
      if (guest.decision().state() == GuestState.DELETED) {
        report.addDeletedGuest(guest.record().guest().name());
      }
      if (guest.decision().isShutdownOverdue()) {
        report.addProblem(
            ProblemKind.GUEST_NOT_SHUT_DOWN
                .ofGuest(guest.record().guest().name())
                .with(Field.HOST, guest.record().run().host())
                .because(guest.decision().message(ports.daemon()::shown)));
      }
      if (guest.isDown(ports.clock().bootNanos(), ports.settings().rebootWait())) {
        Problem lost = down(guest.record(), guest.decision().message(ports.daemon()::shown));
        boolean isOfLiveHost =
            cluster.filter(it -> it.isAlive(guest.record().run().machine())).isPresent();
        // Nobody expects a guest without HA to be restarted at once.
        Problem down =
            guest.hasHa() || guest.decision().isDown() || !isOfLiveHost
                ? lost
                : lost.withSeverity(Problem.Severity.WARNING);
        report.addProblem(
            switch (guest.decision().reason()) {
              case HALTED -> down.with(Field.END, "halted");
              case CRASH_UNRECORDED -> down.with(Field.END, "unrecorded");
              default -> seemsToRunHere(guest) ? down.with(Field.END, "unrecorded") : down;
            });
      }
    }
    List<GuestRecord> records = all.stream().map(GuestScheduler.Status::record).toList();
    UnrecordedGuests.Rows rows =
        UnrecordedGuests.allRows(guests, records, hostLists(records, cluster));
    rows.guests().forEach(report::addGuest);
    rows.problems().forEach(report::addProblem);
    report.covered(
        scheduler.decidedBy().filter(this::provesStates).isPresent()
            && all.stream().noneMatch(it -> mayNotRun(it.decision()) || failsOverLate(it))
            && cluster.filter(it -> isCovered(guests, it)).isPresent());
    cluster.ifPresent(it -> reportHosts(it, rows.guests(), report));
    cluster.ifPresent(it -> reportAbsences(it, all, report));
    cluster.ifPresent(it -> it.forecast().brokenRules().forEach(report::addProblem));
    scheduler.problems().forEach(it -> report.addProblem(problemOf(it, ports.settings().store())));
    refusals.forEach(report::addProblem);
    outlook.stream()
        .flatMap(it -> forecasts(it, cluster, guests).stream())
        .filter(
            it -> !ports.cluster().isInOutage() || it.kind() != ProblemKind.HOST_LOSS_NOT_COVERED)
        .forEach(report::addProblem);
  }

  /**
   * Whether a guest's record tells the other hosts that it runs here, although it has no process.
   * That is so after a failed start, until the earlier record has been put back.
   */
  private boolean seemsToRunHere(GuestScheduler.Status guest) {
    return isRecordedHere(guest) && !guest.hasProcess();
  }

  private boolean isRecordedHere(GuestScheduler.Status guest) {
    GuestRecord.Run run = guest.record().run();
    return run.end() == End.NONE && ports.cluster().member().equals(Optional.of(run.member()));
  }

  /** Whether a guest's record has a process, but does not show that the guest's CPUs run in it. */
  private static boolean mayNotRun(Decision decision) {
    return decision.reason() == GuestReason.RUNS_UNRECORDED
        || decision.reason() == GuestReason.STARTING
        || decision.state() == GuestState.MIGRATING
        || decision.state() == GuestState.MOVING_COLD;
  }

  /**
   * Returns the problems of the failover check, which is repeated less often than the policies are
   * read. If a drain or a pause has changed since that check, its warning about a host is kept only
   * if a guest of that host is still blocked. Missing cover is expected while another host is
   * drained or rebooted; that host gets a warning of its own if it stays away.
   */
  private List<Problem> forecasts(
      FailoverOutlook outlook, Optional<ClusterSnapshot> cluster, List<Guest> guests) {
    boolean isCurrent = cluster.map(it -> outlook.isBasedOn(it.facts().policies())).orElse(true);
    List<String> away = cluster.map(this::inMaintenance).orElse(List.of());
    List<Problem> problems = new ArrayList<>();
    for (Problem problem : outlook.problems()) {
      String host = problem.get(Field.HOST);
      if (problem.kind() != ProblemKind.HOST_LOSS_NOT_COVERED) {
        problems.add(problem);
      } else if (isCurrent
          || guests.stream()
              .anyMatch(it -> it.ha() == Guest.Ha.BLOCKED && it.host().equals(host))) {
        problems.add(problem.noticeIf(away.stream().anyMatch(it -> !it.equals(host))));
      }
    }
    return problems;
  }

  /** Names the hosts that are drained, or are being rebooted. */
  private List<String> inMaintenance(ClusterSnapshot cluster) {
    return cluster.facts().offers().stream()
        .filter(it -> cluster.facts().policyOf(it.machine()).drained() || isRebooting(it, cluster))
        .map(Offer::host)
        .toList();
  }

  private boolean isRebooting(Offer host, ClusterSnapshot cluster) {
    return isRebooting(
        cluster.hosts().liveness(host.member()),
        Duration.between(lastSeen(host), cluster.facts().now()),
        Duration.ofNanos(cluster.readAt() - cluster.joinedAt()),
        ports.settings().rebootWait());
  }

  /**
   * Whether a host was shut down in order or is joining again, and still has time to come back.
   * When a whole site boots, that time begins with this host's own join.
   *
   * @param liveness that of the generation which has made the host's last offer
   */
  static boolean isRebooting(
      Liveness liveness, Duration sinceSeen, Duration sinceOwnJoin, Duration rebootWait) {
    return (liveness == Liveness.LEFT || liveness == Liveness.REPLACED)
        && (sinceSeen.compareTo(rebootWait) < 0 || sinceOwnJoin.compareTo(rebootWait) < 0);
  }

  /**
   * Returns a guest's entry in the report, with the state and the reason that its controller has.
   */
  private Guest row(GuestScheduler.Status status, Optional<ClusterSnapshot> cluster) {
    GuestRecord record = status.record();
    Decision decision = status.decision();
    Optional<String> obstacle = cluster.flatMap(it -> it.forecast().obstacle(record.uuid()));
    Guest.Ha ha =
        !status.hasHa() ? Guest.Ha.OFF : obstacle.isPresent() ? Guest.Ha.BLOCKED : Guest.Ha.ON;
    boolean seemsToRun = runsOrIsPaused(decision.state());
    // A run is recorded before its CPUs start. Only its own host knows whether they have.
    boolean isKnownToRun =
        seemsToRun && (!isRecordedHere(status) || (status.hasProcess() && !status.isStarting()));
    String reason = decision.message(ports.daemon()::shown);
    Optional<String> move =
        cluster
            .flatMap(it -> it.facts().destinationOf(record))
            .filter(host -> seemsToRun && !host.equalsIgnoreCase(record.run().host()))
            .map("it is being moved to host "::concat);
    return new Guest(
        record.guest().name(),
        Optional.of(record.uuid()),
        decision.state(),
        record.run().host(),
        record.isProtected(),
        ha,
        decision.failoverAt(),
        reason.isEmpty() ? move.or(() -> obstacle).orElse("") : reason,
        cluster.flatMap(it -> new Homes(it.facts()).of(record)),
        Optional.empty(),
        Optional.of(record.guest().memory()).filter(it -> it > 0),
        Optional.of(record.run().since().truncatedTo(ChronoUnit.SECONDS)).filter(_ -> isKnownToRun),
        scheduler
            .decidedBy()
            .map(it -> it.facts().policyOf(record).rules())
            .filter(it -> !it.equals(PlacementRules.NONE)));
  }

  /**
   * Whether the guests that a snapshot shows as running are known to run. The controllers also
   * decide by a snapshot that slow storage has made old, and take the guests of a late or unwatched
   * host for running. Neither must make the headline green.
   */
  private boolean provesStates(ClusterSnapshot cluster) {
    MembershipView hosts = cluster.hosts();
    Set<Member> live = new HashSet<>(ports.cluster().liveMembers());
    live.removeIf(ports.cluster()::wasJustFoundDead);
    live.add(hosts.me());
    return ports.clock().bootNanos() - cluster.readAt() <= RECENT.toNanos()
        && cluster.facts().records().stream()
            .filter(it -> it.run().end() == End.NONE)
            .map(it -> it.run().member())
            .filter(it -> !hosts.liveness(it).isGone())
            .allMatch(it -> hosts.liveness(it) == Liveness.ALIVE && live.contains(it));
  }

  /** Whether a guest's failover would take the whole tolerated outage, as just after a reboot. */
  private boolean failsOverLate(GuestScheduler.Status guest) {
    long hostId = guest.record().run().member().hostId();
    return guest.hasHa()
        && guest.record().run().end() == End.NONE
        && manager.outages().lacksWitness(DaemonContext.STORE, hostId);
  }

  private static boolean isCovered(List<Guest> guests, ClusterSnapshot cluster) {
    return guests.stream()
        .filter(guest -> guest.state().runs() && guest.ha() != Guest.Ha.OFF)
        .allMatch(guest -> guest.uuid().filter(cluster.forecast()::hasTarget).isPresent());
  }

  private void reportHosts(ClusterSnapshot cluster, List<Guest> guests, Report.Builder report) {
    FailoverFacts facts = cluster.facts();
    List<String> away = inMaintenance(cluster);
    for (Offer host : facts.liveOffers()) {
      // A dead host has left its problems on the storage, so they count only after a heartbeat.
      if (isOfOtherHost(host) && ports.cluster().lastHeartbeat(host.member()).isPresent()) {
        host.bulletin().alarms().problemsOf(host.host()).stream()
            .filter(it -> it.severity() != Problem.Severity.NOTICE)
            .forEach(report::addProblem);
      }
      for (String link : host.verdicts().deadLinks()) {
        report.addProblem(
            ProblemKind.NO_CARRIER
                .ofHost(host.host())
                .because(link)
                .noticeIf(away.contains(host.host())));
      }
    }
    for (Offer host : facts.offers()) {
      if (facts.policyOf(host.machine()).drained()) {
        report.addProblem(drain(host.host(), guests));
      }
    }
    Optional<FailoverObstacle> own =
        ports.daemon().obstacle().or(() -> outlook.flatMap(FailoverOutlook::diskFault));
    unfitHosts(facts.liveOffers(), ports.settings().machine(), own)
        .forEach(it -> report.addProblem(it.noticeIf(away.contains(it.get(Field.HOST)))));
  }

  /**
   * Reports each absent host. Of a host that was reinstalled, only the last installation counts.
   */
  private void reportAbsences(
      ClusterSnapshot cluster, List<GuestScheduler.Status> all, Report.Builder report) {
    MembershipView hosts = cluster.hosts();
    Map<String, Offer> offers = new TreeMap<>();
    cluster.facts().offers().stream()
        .sorted(
            Comparator.comparing((Offer it) -> !hosts.liveness(it.member()).isGone())
                .thenComparing(it -> hosts.liveness(it.member()).isLive())
                .thenComparing(Offer::at))
        .forEach(it -> offers.put(it.host(), it));
    // A host that has lost its key is back without a new offer.
    Set<String> present = new HashSet<>(hostsWithoutRecords());
    present.add(ports.settings().name());
    Set<String> absent = new HashSet<>();
    for (Offer host : offers.values()) {
      Optional<Absence.Kind> kind = absenceBy(hosts.liveness(host.member()));
      if (kind.isPresent() && !present.contains(host.host())) {
        absent.add(host.host());
        report.addAbsence(
            absence(host.host(), host.member(), kind.get(), lastSeen(host), cluster, all));
        if (kind.get() != Absence.Kind.UNRESPONSIVE
            && !cluster.facts().policyOf(host.machine()).drained()) {
          report.addProblem(
              ProblemKind.HOST_OFFLINE
                  .ofHost(host.host())
                  .with(Field.SINCE, lastSeen(host))
                  .noticeIf(isRebooting(host, cluster)));
        }
      }
    }
    for (GuestScheduler.Status guest : all) {
      GuestRecord.Run run = guest.record().run();
      Optional<Absence.Kind> kind = absenceBy(hosts.liveness(run.member()));
      boolean waits =
          guest.decision().reason() == GuestReason.HOST_WAS_RESET
              || (kind.isPresent()
                  && Set.of(GuestState.FAILING_OVER, GuestState.WAITING_FOR_FENCING)
                      .contains(guest.decision().state()));
      if (run.end() == End.NONE && waits && absent.add(run.host())) {
        boolean isBack = offers.containsKey(run.host()) || present.contains(run.host());
        report.addAbsence(
            absence(
                run.host(),
                run.member(),
                isBack ? Absence.Kind.REJOINED : kind.orElse(Absence.Kind.UNRESPONSIVE),
                run.since(),
                cluster,
                all));
      }
    }
  }

  private Optional<Absence.Kind> absenceBy(Liveness liveness) {
    return switch (liveness) {
      case ALIVE, UNKNOWN, LATE -> Optional.empty();
      case UNRESPONSIVE ->
          ports.cluster().doubtsHeartbeats()
              ? Optional.empty()
              : Optional.of(Absence.Kind.UNRESPONSIVE);
      case DEAD, FENCED -> Optional.of(Absence.Kind.DOWN);
      case LEFT, REPLACED -> Optional.of(Absence.Kind.OFFLINE);
    };
  }

  private Absence absence(
      String host,
      Member member,
      Absence.Kind kind,
      Instant lastSeen,
      ClusterSnapshot cluster,
      List<GuestScheduler.Status> all) {
    long resetTakes = Duration.ofSeconds(ports.daemon().fireTimeout()).toNanos();
    Long freeAt = cluster.freeAt().get(member);
    boolean hasLostLeases =
        cluster.hosts().liveness(member).isGone()
            || (freeAt != null && ports.nanos() - (freeAt - resetTakes) >= 0);
    List<GuestRecord> leaving =
        all.stream()
            .filter(it ->
                it.decision().failoverAt().isPresent() && it.record().run().host().equals(host))
            .map(GuestScheduler.Status::record)
            .toList();
    // A host that is back has the first right to its guests, which the placement does not know.
    List<String> targets =
        leaving.isEmpty() || kind == Absence.Kind.REJOINED
            ? List.of()
            : new Placement(cluster.facts())
                .of(leaving).stream().flatMap(it -> it.target().stream()).map(Offer::host).toList();
    return new Absence(
        host,
        member,
        kind,
        lastSeen,
        ports.cluster().lastHeartbeat(member).map(it -> it.truncatedTo(ChronoUnit.SECONDS)),
        hasLostLeases,
        targets.size() < leaving.size()
            ? List.of()
            : targets.stream().distinct().sorted().toList());
  }

  /** Returns the notice of a drain, which names the guests that still run on that host. */
  static Problem drain(String host, List<Guest> guests) {
    HolderNames staying =
        GuestText.names(
            guests.stream().filter(it -> it.host().equals(host) && it.hasProcess()).toList());
    Problem drain = ProblemKind.HOST_DRAINED.ofHost(host);
    return staying.isEmpty()
        ? drain
        : drain.because(staying.describe("still runs", "still run") + " there");
  }

  private Instant lastSeen(Offer host) {
    Instant seen = ports.cluster().lastHeartbeat(host.member()).orElse(host.at());
    return seen.truncatedTo(ChronoUnit.SECONDS);
  }

  /**
   * Returns a warning for each host that can start no guest. This host's own offer does not decide,
   * because it comes back from the storage late, and may advise a restart of libvirt that has been
   * made since.
   */
  static List<Problem> unfitHosts(
      List<Offer> offers, String ownMachine, Optional<FailoverObstacle> ownObstacle) {
    List<Problem> problems = new ArrayList<>();
    for (Offer offer : offers) {
      Optional<FailoverObstacle> obstacle =
          offer.machine().equals(ownMachine) ? ownObstacle : offer.obstacle();
      Problem unfit = ProblemKind.HOST_UNFIT.ofHost(offer.host());
      obstacle.ifPresent(it -> problems.add(unfit.because(it.message())));
    }
    return problems;
  }

  /** Returns the problem of a guest that should run, and is down. */
  public static Problem down(GuestRecord lost, String cause) {
    End end = lost.run().end();
    Problem problem =
        ProblemKind.GUEST_DOWN
            .ofGuest(lost.guest().name())
            .with(Field.HOST, lost.run().host())
            .because(cause);
    if (end == End.ON_PURPOSE || end == End.MIGRATED || end == End.UNKNOWN) {
      return problem.with(Field.END, "exited");
    }
    return end.isUnintended()
        ? problem.with(Field.END, end.name().toLowerCase(Locale.ROOT))
        : problem;
  }

  /** Returns the problem of a guest whose record in this store is missing or incomplete. */
  static Problem problemOf(RecordProblem recordProblem, String store) {
    Problem problem =
        switch (recordProblem.kind()) {
          case NOT_KEPT -> ProblemKind.DEFINITION_NOT_KEPT.ofStore(store);
          case COPY -> ProblemKind.DUPLICATE_UUID.problem();
          case INCOMPLETE -> ProblemKind.RECORD_INCOMPLETE.problem();
        };
    return problem.with(Field.GUEST, recordProblem.guest()).because(recordProblem.cause());
  }
}
