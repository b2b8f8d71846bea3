// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Groups problems by their causes (docs/decisions/0125-one-incident-one-message.md). A problem
 * counts as a consequence only if its kind can follow from the cause, and if it did not exist
 * before the cause. Every other problem is an incident by itself. This class keeps no state, so all
 * hosts come to the same incidents.
 */
public final class Incidents {
  /** The id of the incident in which this host cannot use the storage of its lease store. */
  public static final String STORAGE = "storage";

  private static final String HOST = "host ";
  private static final String DISKS = "disks on ";

  /** A consequence can be found this much earlier than its cause. */
  private static final Duration DETECTION = Duration.ofMinutes(1);

  /** A host name that is shorter than this was not cut to fit into a delta lease. */
  private static final int SHORTEST_CUT_NAME = 24;

  /** The problems of this host's delta lease. An earlier kind explains the later ones. */
  public static final List<ProblemKind> OF_STORAGE =
      List.of(
          ProblemKind.HOST_ID_CONFLICT,
          ProblemKind.STORAGE_FULL,
          ProblemKind.LEASE_LOST,
          ProblemKind.STORAGE_OUTAGE,
          ProblemKind.LEASE_AT_RISK,
          ProblemKind.STORE_MISSING,
          ProblemKind.JOIN_FAILED,
          ProblemKind.RENEWAL_FAILED,
          ProblemKind.STORAGE_SLOW);

  /** The problems that tell of an absent host. An earlier kind explains the later ones. */
  private static final List<ProblemKind> OF_ABSENT_HOST =
      List.of(
          ProblemKind.HOST_SILENT,
          ProblemKind.HOST_OFFLINE,
          ProblemKind.FAILOVER_COMING,
          ProblemKind.FENCING_NEEDED,
          ProblemKind.NO_FAILOVER,
          ProblemKind.GUESTS_DOWN,
          ProblemKind.FENCE_FAILED);

  private final Optional<Report> report;

  /** The problems that other problems can follow from, the most fundamental first. */
  private final List<Problem> causes;

  /** The {@link #causes} that are about no single guest. */
  private final List<Problem> causesOfMany;

  /** The other {@link #causes}, of which there may be thousands, by the names of their guests. */
  private final Map<String, List<Problem>> causesByGuest;

  /** Finds the causes among the problems of a host. The result is immutable. */
  public Incidents(List<Problem> problems, Optional<Report> report) {
    this.report = report;
    this.causes =
        problems.stream()
            .filter(it -> isInStore(it) && depth(it) < Integer.MAX_VALUE)
            .sorted(Comparator.comparingInt(Incidents::depth))
            .toList();
    this.causesOfMany = causes.stream().filter(it -> !isOfOneGuest(it)).toList();
    this.causesByGuest =
        causes.stream()
            .filter(Incidents::isOfOneGuest)
            .collect(Collectors.groupingBy(Problem::subject));
  }

  private static boolean isOfOneGuest(Problem cause) {
    return cause.kind() == ProblemKind.DISK_UNAVAILABLE || cause.kind() == ProblemKind.GUEST_HALTED;
  }

  /**
   * Returns the incidents that last, the most urgent first, and then those that have ended in the
   * last day, the latest first.
   *
   * @param report the daemon's report, which tells what happens to the guests
   */
  public static List<Incident> of(List<Problem> problems, Optional<Report> report) {
    List<Incident> all = new ArrayList<>(open(problems, report));
    for (Report.EndedIncident past : report.map(Report::endedIncidents).orElse(List.of())) {
      all.add(
          new Incident(
              past.id(),
              Headline.Level.OK,
              ProblemText.oneLine(past.summary()),
              Optional.empty(),
              Optional.of(past.since()),
              Optional.of(past.ended()),
              List.of()));
    }
    return all;
  }

  /** Returns the incidents that last, the most urgent first. */
  public static List<Incident> open(List<Problem> problems, Optional<Report> report) {
    Incidents incidents = new Incidents(problems, report);
    Map<String, List<Problem>> groups = new LinkedHashMap<>();
    for (Problem problem : Headline.byUrgency(problems)) {
      groups.computeIfAbsent(incidents.idOf(problem), _ -> new ArrayList<>()).add(problem);
    }
    return groups.entrySet().stream()
        .map(group -> incidents.describe(group.getKey(), group.getValue()))
        .toList();
  }

  /** Says what becomes of the guests of an incident's absent host, if records tell of them all. */
  public static Optional<HostAbsence> absenceOf(Incident incident, Optional<Report> report) {
    return absenceOf(incident.id(), incident.problems(), report);
  }

  private static Optional<HostAbsence> absenceOf(
      String id, List<Problem> problems, Optional<Report> report) {
    return hostOf(id)
        .flatMap(
            host ->
                report
                    .filter(Report::hasGuestRecords)
                    .map(it -> new HostAbsence(host, problems, it.guests())))
        .filter(HostAbsence::tellsAll);
  }

  /** Returns the id of the incident in which a host is unresponsive or down. */
  public static String ofHost(String host) {
    return HOST + host;
  }

  /** Returns the host whose absence an incident is about; empty for any other incident. */
  public static Optional<String> hostOf(String id) {
    return id.startsWith(HOST) ? Optional.of(id.substring(HOST.length())) : Optional.empty();
  }

  /** Orders the kinds of causes, and gives the greatest number to a problem that is no cause. */
  private static int depth(Problem problem) {
    ProblemKind kind = problem.kind();
    if (OF_STORAGE.contains(kind)) {
      return OF_STORAGE.indexOf(kind);
    }
    if (OF_ABSENT_HOST.contains(kind)) {
      return OF_STORAGE.size() + OF_ABSENT_HOST.indexOf(kind);
    }
    return switch (kind) {
      case DISK_UNAVAILABLE, LIBVIRT_UNPROTECTED -> 100;
      case HOST_UNPROTECTED, GUEST_HALTED -> 101;
      case HOST_UNFIT, HOST_DRAINED, FAILOVER_FAILS -> 102;
      default -> Integer.MAX_VALUE;
    };
  }

  private static boolean isInStore(Problem problem) {
    String lockspace = problem.get(Field.LOCKSPACE);
    return lockspace.isEmpty() || StoreAddress.isStore(lockspace);
  }

  /** Returns the id of the incident to which a problem belongs, given the other problems. */
  public String idOf(Problem problem) {
    if (!isInStore(problem)) {
      boolean isOfLease = OF_STORAGE.contains(problem.kind()) || followsLoss(problem.kind());
      return (isOfLease ? STORAGE : ownId(problem)) + " in " + problem.get(Field.LOCKSPACE);
    }
    // Only the loss of cover can follow from a problem of another guest.
    Stream<Problem> candidates =
        problem.kind() == ProblemKind.HOST_LOSS_NOT_COVERED
            ? causes.stream()
            : Stream.concat(
                causesOfMany.stream(),
                causesByGuest.getOrDefault(problem.subject(), List.of()).stream());
    return candidates
        .filter(cause -> depth(cause) < depth(problem) && follows(problem, cause))
        // A muted cause or a notice must not hide an alarm.
        .filter(cause -> cause.needsAttention() || !problem.needsAttention())
        .filter(cause -> !isOlder(problem, cause))
        .findFirst()
        .map(this::idOf)
        .orElseGet(() -> ownId(problem));
  }

  /** Returns the id of a problem's incident if no other problem has caused it. */
  private String ownId(Problem problem) {
    ProblemKind kind = problem.kind();
    if (OF_STORAGE.contains(kind) || followsLoss(kind)) {
      return STORAGE;
    }
    if (OF_ABSENT_HOST.contains(kind) || isLostWithHost(problem)) {
      return ofHost(hostOf(problem));
    }
    String id = (kind.text() + " " + problem.subject()).strip();
    return switch (kind) {
      case DISK_UNAVAILABLE -> DISKS + problem.get(Field.STORAGE);
      case GUEST_DOWN -> "guest " + problem.subject();
      // A full or failing share halts many guests at once.
      case GUEST_HALTED ->
          List.of("io_error", "no_space").contains(problem.get(Field.HALT))
              ? "halted guests on " + finder(problem)
              : "guest " + problem.subject();
      case LIBVIRT_UNPROTECTED, HOST_UNPROTECTED -> "libvirt on " + hostOf(problem);
      case GUEST_WITHOUT_LEASES -> kind.text() + " on " + hostOf(problem);
      case SETTINGS_PENDING, STORAGE_NEARLY_FULL, STORAGE_SPLIT, NO_ROOM_FOR_LEASES -> kind.text();
      default ->
          isFoundByAll(kind) || !problem.get(Field.GUEST).isEmpty()
              ? id
              : (id + " on " + finder(problem)).strip();
    };
  }

  /** Whether several hosts may find the same incident with a cause of this kind. */
  public static boolean isFoundByAll(ProblemKind kind) {
    return switch (kind) {
      case SETTINGS_PENDING, STORAGE_NEARLY_FULL, STORAGE_SPLIT, NO_ROOM_FOR_LEASES -> true;
      case OUTAGE_NOT_SURVIVED, STORAGE_UNSUITABLE, DISK_UNAVAILABLE -> true;
      default -> kind.isOfCluster();
    };
  }

  /** Whether a problem of this kind exists only after this host has lost its leases. */
  private static boolean followsLoss(ProblemKind kind) {
    return kind == ProblemKind.LATE_WRITES || kind == ProblemKind.HOLDER_STUCK;
  }

  private static boolean isLostWithHost(Problem problem) {
    return problem.kind() == ProblemKind.GUEST_DOWN
        && !List.of("crashed", "exited", "halted").contains(problem.get(Field.END));
  }

  /** Whether the first problem can be a consequence of the second. */
  private boolean follows(Problem problem, Problem cause) {
    ProblemKind kind = problem.kind();
    boolean isOfSameHost = hostOf(problem).equals(hostOf(cause));
    if (OF_STORAGE.contains(cause.kind())) {
      return switch (kind) {
        case STORE_UNREADABLE, RECORD_FAILS, FAILOVER_FAILS, DEFINITION_NOT_KEPT -> true;
        case OUTAGE_NOT_SURVIVED -> true;
        case RESET_COMING, GUESTS_STOPPED, GUEST_DOWN, GUEST_HALTED, DISK_UNAVAILABLE ->
            cause.isAlarming() && isOfSameHost;
        case NOT_READY, HOST_LOSS_NOT_COVERED, HOST_UNFIT -> cause.isAlarming();
        default -> false;
      };
    }
    if (OF_ABSENT_HOST.contains(cause.kind())) {
      return switch (kind) {
        case HOST_LOSS_NOT_COVERED, OUTAGE_NOT_SURVIVED -> true;
        case HOST_UNFIT, HOST_WITHOUT_HA, NO_CARRIER, DISK_UNAVAILABLE -> isOfSameHost;
        default -> false;
      };
    }
    return switch (cause.kind()) {
      // A host that cannot reach a share can take no guest that has a disk there.
      case DISK_UNAVAILABLE ->
          kind == ProblemKind.HOST_LOSS_NOT_COVERED || isDowntimeOf(problem, cause);
      case GUEST_HALTED -> isDowntimeOf(problem, cause);
      // A missing cluster key prevents both a failover and the survival of a storage outage.
      case FAILOVER_FAILS ->
          kind == ProblemKind.OUTAGE_NOT_SURVIVED
              && problem.get(Field.CAUSE).equals(cause.get(Field.CAUSE));
      case LIBVIRT_UNPROTECTED, HOST_UNPROTECTED ->
          isOfSameHost
              && (kind == ProblemKind.HOST_UNFIT || kind == ProblemKind.GUEST_WITHOUT_LEASES);
      default -> !isOfSameHost && kind == ProblemKind.HOST_LOSS_NOT_COVERED;
    };
  }

  private static boolean isDowntimeOf(Problem problem, Problem cause) {
    return problem.kind().isDowntime() && problem.subject().equals(cause.subject());
  }

  private static boolean isOlder(Problem problem, Problem cause) {
    if (OF_STORAGE.contains(cause.kind()) && cause.isAlarming() && !problem.isAlarming()) {
      return false; // The loss of the leases comes long after the beginning of an outage.
    }
    Optional<Instant> earliest = cause.time(Field.SINCE).map(it -> it.minus(DETECTION));
    return earliest.isPresent()
        && problem.time(Field.SINCE).filter(earliest.get()::isAfter).isPresent();
  }

  /** Returns the host whose daemon has found a problem. */
  private String finder(Problem problem) {
    return problem.reporter().or(() -> report.map(it -> it.host().name())).orElse("this host");
  }

  /** Returns the full name of the host that a problem is about. */
  private String hostOf(Problem problem) {
    String name = problem.get(Field.HOST);
    if (name.length() < SHORTEST_CUT_NAME) {
      return name.isEmpty() ? finder(problem) : name;
    }
    return report.stream()
        .flatMap(
            it ->
                Stream.concat(
                    it.guests().stream().map(Report.Guest::host),
                    it.offline().stream().map(Report.OfflineHost::name)))
        .filter(full -> full.startsWith(name))
        .min(Comparator.comparingInt(String::length))
        .orElse(name);
  }

  /**
   * @param urgentFirst the problems of one incident, the most urgent first
   */
  private Incident describe(String id, List<Problem> urgentFirst) {
    List<Problem> problems =
        urgentFirst.stream()
            .filter(it -> !isEcho(it, urgentFirst))
            .sorted(Comparator.comparingInt(Incidents::depth))
            .toList();
    Optional<HostAbsence> absence = absenceOf(id, problems, report);
    // Writes that nothing stops are worse than the outage that has caused them.
    Problem chief =
        problems.stream()
            .filter(it -> Headline.levelOf(it) == Headline.levelOf(urgentFirst.getFirst()))
            .min(Comparator.comparing(it -> !isUnstoppedWrite(it)))
            .orElseThrow();
    List<Problem> alike =
        Stream.concat(Stream.of(chief), problems.stream().filter(it -> it.kind() == chief.kind()))
            .distinct()
            .toList();
    return new Incident(
        id,
        Headline.levelOf(urgentFirst.getFirst()),
        absence.map(HostAbsence::summary).orElseGet(() -> ProblemText.summary(alike)),
        absence.isPresent() ? absence.get().action() : ProblemText.action(chief),
        problems.stream().flatMap(it -> it.time(Field.SINCE).stream()).min(Instant::compareTo),
        Optional.empty(),
        problems);
  }

  /** Whether another host reports a problem that this host has found too. */
  private static boolean isEcho(Problem problem, List<Problem> all) {
    return problem.reporter().isPresent()
        && all.stream()
            .anyMatch(
                it ->
                    it.reporter().isEmpty()
                        && it.kind() == problem.kind()
                        && it.subject().equals(problem.subject()));
  }

  /** Whether a stopped guest may still write, and no watchdog ends that. */
  public static boolean isUnstoppedWrite(Problem problem) {
    return problem.kind() == ProblemKind.LATE_WRITES && problem.get(Field.UNTIL).isEmpty();
  }
}
