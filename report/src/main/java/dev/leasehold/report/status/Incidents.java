// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Absence;
import dev.leasehold.report.Report.Guest;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Derives the {@link Incident}s from the absent hosts, the states of the guests, and the problems
 * (docs/decisions/0137-incidents-and-their-messages.md). It keeps no history, so all hosts come to
 * the same incidents. Immutable.
 */
public final class Incidents {
  /** The id of the incident in which this host cannot use the storage of its lease store. */
  public static final String STORAGE = "storage";

  private static final String HOST = "host ";
  private static final String GUEST = "guest ";
  private static final String LIBVIRT = "libvirt on ";
  private static final String COVER = "cover";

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

  private final Optional<Report> report;
  private final List<Problem> problems;
  private final Map<String, Absence> absences = new LinkedHashMap<>();

  /** The guests that wait for each absent host or for their restart, by the id of its incident. */
  private final Map<String, List<Guest>> stranded = new HashMap<>();

  /** The ids of the incidents that need attention. */
  private final Set<String> faults = new HashSet<>();

  /** The id of each storage's incident that is an alarm, by the name of a guest that it halts. */
  private final Map<String, String> storageAlarms = new LinkedHashMap<>();

  /** Derives the incidents from what a host knows. */
  public Incidents(List<Problem> problems, Optional<Report> report) {
    this.report = report;
    this.problems = Headline.byUrgency(problems);
    for (Absence host : report.map(Report::absences).orElse(List.of())) {
      absences.put(ofHost(host.name()), host);
      stranded.put(ofHost(host.name()), guests().filter(it -> isStranded(it, host)).toList());
    }
    for (Problem problem : this.problems) {
      if (isInStore(problem) && problem.needsAttention()) {
        faults.add(ownId(problem));
        if (typeOf(problem) == IncidentType.STORAGE_AWAY && problem.isAlarming()) {
          storageAlarms.putIfAbsent(problem.get(Field.GUEST), ownId(problem));
        }
      }
    }
  }

  private Stream<Guest> guests() {
    return report.stream().flatMap(it -> it.guests().stream());
  }

  /** A guest that stays down although its host is back is an incident by itself. */
  private static boolean isStranded(Guest guest, Absence host) {
    return guest.host().equals(host.name())
        && !guest.hasProcess()
        && guest.state() != GuestState.STOPPED
        && (guest.state() != GuestState.FAILED || host.kind() != Absence.Kind.REJOINED);
  }

  /** Returns the id of the incident in which a host is absent. */
  public static String ofHost(String host) {
    return HOST + host;
  }

  /** Returns the id of the incident in which a guest is down. */
  public static String ofGuest(String guest) {
    return GUEST + guest;
  }

  /** Returns the host whose absence an incident is about; empty for any other incident. */
  public static Optional<String> hostOf(String id) {
    return id.startsWith(HOST) ? Optional.of(id.substring(HOST.length())) : Optional.empty();
  }

  private static IncidentType typeOf(Problem problem) {
    return switch (problem.kind()) {
      case HOST_SILENT, HOST_OFFLINE, FENCE_FAILED, GUESTS_DOWN -> IncidentType.HOST_ABSENT;
      case DISK_UNAVAILABLE, LATE_WRITES, HOLDER_STUCK -> IncidentType.STORAGE_AWAY;
      case GUEST_HALTED ->
          List.of("io_error", "no_space").contains(problem.get(Field.HALT))
              ? IncidentType.STORAGE_AWAY
              : IncidentType.GUEST_DOWN;
      case GUEST_DOWN, GUESTS_STOPPED -> IncidentType.GUEST_DOWN;
      case STORAGE_SPLIT,
          SPLIT_BRAIN,
          GUEST_WITHOUT_LEASES,
          DISK_WITHOUT_LEASE,
          GUEST_LACKS_LEASE,
          GUEST_LEASES_LIMITED,
          LIBVIRT_UNPROTECTED,
          HOST_UNPROTECTED,
          HOST_IGNORES_LEASE,
          IMAGE_DENIED,
          IMAGE_REMOVED,
          NAMESAKE_HAS_RUN,
          STORE_NOT_SHARED,
          LEASES_HIDDEN ->
          IncidentType.DATA_IN_DANGER;
      case HOST_LOSS_NOT_COVERED,
          OUTAGE_NOT_SURVIVED,
          HOST_UNFIT,
          HOST_WITHOUT_HA,
          HOST_DRAINED,
          FAILOVER_FAILS,
          DEFINITION_NOT_KEPT ->
          IncidentType.COVER_LOST;
      default ->
          OF_STORAGE.contains(problem.kind()) ? IncidentType.STORAGE_AWAY : IncidentType.FLAW;
    };
  }

  private static boolean isInStore(Problem problem) {
    String lockspace = problem.get(Field.LOCKSPACE);
    return lockspace.isEmpty() || StoreAddress.isStore(lockspace);
  }

  /** Returns the id of a problem's incident if no other incident explains that problem. */
  public String ownId(Problem problem) {
    ProblemKind kind = problem.kind();
    String subject = (kind.text() + " " + problem.subject()).strip();
    String id =
        switch (kind) {
          case DISK_UNAVAILABLE -> "disks on " + problem.get(Field.STORAGE);
          case GUEST_DOWN -> ofGuest(problem.subject());
          // A full or failing share halts many guests at once.
          case GUEST_HALTED ->
              typeOf(problem) == IncidentType.STORAGE_AWAY
                  ? "halted guests on " + finderOf(problem)
                  : ofGuest(problem.subject());
          case LIBVIRT_UNPROTECTED, HOST_UNPROTECTED -> LIBVIRT + hostOf(problem);
          case GUEST_WITHOUT_LEASES -> kind.text() + " on " + finderOf(problem);
          case HOST_LOSS_NOT_COVERED -> COVER;
          case SETTINGS_PENDING, STORAGE_NEARLY_FULL, STORAGE_SPLIT, NO_ROOM_FOR_LEASES ->
              kind.text();
          // Slow storage may last for weeks, and must not keep the incident of an outage open.
          case STORAGE_SLOW -> kind.text();
          default ->
              switch (typeOf(problem)) {
                case HOST_ABSENT -> ofHost(absentHostOf(problem));
                case STORAGE_AWAY -> STORAGE;
                default ->
                    isFoundByAll(kind) || !problem.get(Field.GUEST).isEmpty()
                        ? subject
                        : subject + " on " + finderOf(problem);
              };
        };
    return isInStore(problem) ? id : id + " in " + problem.get(Field.LOCKSPACE);
  }

  /** A delta lease has room only for the beginning of a long name, so its host id is compared. */
  private String absentHostOf(Problem problem) {
    String name = problem.get(Field.HOST);
    if (absences.containsKey(ofHost(name)) || !isInStore(problem)) {
      return name;
    }
    return absences.values().stream()
        .filter(it -> it.kind() != Absence.Kind.OFFLINE)
        .filter(it -> problem.get(Field.HOST_ID).equals(Long.toString(it.member().hostId())))
        .map(Absence::name)
        .findFirst()
        .orElse(name);
  }

  /** Returns the id of the incident of which a problem is a detail. */
  public String idOf(Problem problem) {
    return isInStore(problem)
        ? explanationOf(problem).orElseGet(() -> ownId(problem))
        : ownId(problem);
  }

  /** Returns the incident that leaves nothing else to expect than this problem. */
  private Optional<String> explanationOf(Problem problem) {
    String host = hostOf(problem);
    boolean isCutOff = host.equals(ownName()) && storageAlarms.containsValue(STORAGE);
    Optional<String> ownStorage = isCutOff ? Optional.of(STORAGE) : Optional.empty();
    Optional<String> anyStorage = storageAlarms.values().stream().findFirst();
    String guest = problem.get(Field.GUEST);
    return switch (problem.kind()) {
      case GUEST_DOWN, GUEST_HALTED, DISK_UNAVAILABLE ->
          stranded.getOrDefault(ofHost(host), List.of()).stream()
                  .anyMatch(it -> it.name().equals(guest))
              ? Optional.of(ofHost(host))
              : ownStorage.or(() -> Optional.ofNullable(storageAlarms.get(guest)));
      case RESET_COMING, GUESTS_STOPPED, NOT_READY, STORE_UNREADABLE -> ownStorage;
      case FAILOVER_FAILS, DEFINITION_NOT_KEPT, RECORD_FAILS -> anyStorage;
      case HOST_UNFIT, HOST_WITHOUT_HA, NO_CARRIER ->
          ownStorage.or(
              () -> Stream.of(ofHost(host), LIBVIRT + host).filter(faults::contains).findFirst());
      case HOST_LOSS_NOT_COVERED, OUTAGE_NOT_SURVIVED -> anyStorage.or(this::lossOfCapacity);
      default -> Optional.empty();
    };
  }

  /** Returns the most urgent incident that takes a host out of failover. */
  private Optional<String> lossOfCapacity() {
    return problems.stream()
        .filter(it -> isInStore(it) && it.needsAttention())
        .filter(it ->
            typeOf(it) == IncidentType.HOST_ABSENT
                || it.kind() == ProblemKind.HOST_UNFIT
                || it.kind() == ProblemKind.FAILOVER_FAILS)
        .findFirst()
        .map(this::idOf);
  }

  /** Whether several hosts may find the same incident with a cause of this kind. */
  public static boolean isFoundByAll(ProblemKind kind) {
    return switch (kind) {
      case SETTINGS_PENDING, STORAGE_NEARLY_FULL, STORAGE_SPLIT, NO_ROOM_FOR_LEASES -> true;
      case OUTAGE_NOT_SURVIVED, STORAGE_UNSUITABLE, DISK_UNAVAILABLE -> true;
      default -> kind.isOfCluster();
    };
  }

  private String ownName() {
    return report.map(it -> it.host().name()).orElse("this host");
  }

  /** Returns the host whose daemon has found a problem. */
  public String finderOf(Problem problem) {
    return problem.reporter().orElseGet(this::ownName);
  }

  /** Returns the host that a problem is about. */
  private String hostOf(Problem problem) {
    return problem.fields().getOrDefault(Field.HOST, finderOf(problem));
  }

  /** Returns the incidents, the most urgent first. */
  public List<Incident> all() {
    Map<String, List<Problem>> groups = new LinkedHashMap<>();
    Set<String> foundHere = new HashSet<>();
    for (Problem problem : problems) {
      String id = idOf(problem);
      String key = id + problem.kind() + problem.subject();
      // What this host has found itself is left out of what other hosts report, unless that is
      // worse.
      if (problem.reporter().isEmpty()) {
        foundHere.add(key);
      }
      if (problem.reporter().isEmpty() || !foundHere.contains(key)) {
        groups.computeIfAbsent(id, _ -> new ArrayList<>()).add(problem);
      }
    }
    absences.forEach((id, host) -> {
      // A drained host that is shut down in order is no incident.
      if (host.kind() != Absence.Kind.OFFLINE || !stranded.getOrDefault(id, List.of()).isEmpty()) {
        groups.putIfAbsent(id, List.of());
      }
    });
    return groups.entrySet().stream()
        .map(it -> incident(it.getKey(), it.getValue()))
        .sorted(
            Comparator.comparing(Incident::level)
                .thenComparing(it -> it.details().stream().anyMatch(Headline::raisesDoubt))
                .thenComparing(HostAbsent.class::isInstance)
                .reversed())
        .toList();
  }

  private HostAbsent hostAbsent(
      String id, Absence host, List<Guest> guests, List<Problem> details) {
    Stream<String> names =
        report.stream().flatMap(it -> it.hosts().stream()).map(Report.Host::name);
    String operand = ShellWord.ofHost(host.name(), host.member().hostId(), names);
    return new HostAbsent(id, host, guests, details, operand);
  }

  private Incident incident(String id, List<Problem> urgentFirst) {
    List<Problem> details =
        urgentFirst.stream().sorted(Comparator.comparingInt(it -> depthOf(it, id))).toList();
    if (absences.containsKey(id)) {
      return hostAbsent(id, absences.get(id), stranded.getOrDefault(id, List.of()), details);
    }
    Problem cause = details.getFirst();
    return switch (typeOf(cause)) {
      case HOST_ABSENT -> hostAbsent(id, absenceIn(cause), List.of(), details);
      case STORAGE_AWAY ->
          new Incident.StorageAway(
              id,
              finderOf(cause),
              report.filter(it -> it.hasGuestRecords() && it.hosts().size() > 1).isPresent(),
              details);
      case GUEST_DOWN -> new Incident.GuestDown(id, cause.get(Field.GUEST), details);
      case DATA_IN_DANGER -> new Incident.DataInDanger(id, details);
      case COVER_LOST ->
          new Incident.CoverLost(
              id,
              guests()
                  .filter(it -> id.equals(COVER) && it.ha() == Guest.Ha.BLOCKED)
                  .map(Guest::name)
                  .toList(),
              details);
      case FLAW -> new Incident.Flaw(id, details);
    };
  }

  /** Orders the details of an incident: its causes come first, and what they explain comes last. */
  private int depthOf(Problem problem, String id) {
    if (!ownId(problem).equals(id)) {
      return OF_STORAGE.size() + 1;
    }
    return switch (problem.kind()) {
      case HOST_SILENT, HOST_OFFLINE, LIBVIRT_UNPROTECTED -> 0;
      default ->
          OF_STORAGE.contains(problem.kind())
              ? OF_STORAGE.indexOf(problem.kind())
              : OF_STORAGE.size();
    };
  }

  /** Describes a host of which no sealed record tells, such as one that has only locks. */
  private static Absence absenceIn(Problem problem) {
    String hostId = problem.get(Field.HOST_ID);
    return new Absence(
        problem.get(Field.HOST),
        new Member(hostId.matches("[1-9][0-9]{0,8}") ? Long.parseLong(hostId) : 1, 0),
        problem.kind() == ProblemKind.HOST_OFFLINE
            ? Absence.Kind.OFFLINE
            : Absence.Kind.UNRESPONSIVE,
        problem.time(Field.SINCE).orElse(Instant.EPOCH),
        Optional.empty(),
        false,
        List.of());
  }
}
