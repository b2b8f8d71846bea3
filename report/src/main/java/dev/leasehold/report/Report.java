// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Member;
import java.math.BigInteger;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What a daemon knows of its host and of the cluster at one moment (docs/reference/report.md). The
 * state of its lockspaces and leases is not repeated here, because the sanlock protocol tells it.
 *
 * @param hosts the hosts that have published a record in the lease store
 * @param stores the lease store, if the daemon keeps it joined; a list, as in the JSON form
 * @param outages one entry if this host has a delta lease in the store
 * @param deletedGuests the names of the guests that an administrator has forgotten or undefined
 * @param problems the problems, the worst first
 * @param problemsOfOthers the problems that other live hosts have found on themselves
 * @param endedIncidents the incidents that have ended in the last day, the latest first
 */
public record Report(
    ThisHost host,
    List<Host> hosts,
    List<Absence> absences,
    List<StoreAddress> stores,
    List<Outage> outages,
    List<Guest> guests,
    List<String> deletedGuests,
    List<Problem> problems,
    List<Problem> problemsOfOthers,
    List<EndedIncident> endedIncidents) {
  /** The version of the format. It rises only when a member is removed or changes its meaning. */
  public static final int VERSION = 1;

  /** Returns the version of the format. This method writes the member "version" of the JSON. */
  public int version() {
    return VERSION;
  }

  /** Returns this report with other guests and problems. */
  public Report with(List<Guest> otherGuests, List<Problem> otherProblems) {
    return new Report(
        host,
        hosts,
        absences,
        stores,
        outages,
        otherGuests,
        deletedGuests,
        otherProblems,
        problemsOfOthers,
        endedIncidents);
  }

  /**
   * An incident that is over.
   *
   * @param summary what has happened, to each guest and for how long, in words for people
   */
  public record EndedIncident(String id, String summary, Instant since, Instant ended) {}

  /**
   * The host whose daemon has made the report.
   *
   * @param obstacle what keeps the host from starting guests
   * @param joinedBy when the lease store will be joined at the latest, while it is being joined
   * @param watchdogOff the setting that switches the watchdog off, as the user has written it
   * @param covered whether the failover check has found another host for each running HA guest, and
   *     this host has lately seen that those guests' hosts are alive; empty on a host with only
   *     locks
   */
  public record ThisHost(
      String name,
      Optional<Obstacle> obstacle,
      Optional<Instant> joinedBy,
      Optional<String> watchdogOff,
      Optional<Boolean> covered) {}

  /** Why the lease store cannot be joined, and whether that is because its storage hangs. */
  public record Obstacle(String cause, boolean storageHangs) {}

  /**
   * A host of the cluster, as it describes itself.
   *
   * @param hostId its host id in the lease store
   * @param version its version of Leasehold
   * @param fireTimeout the longest time, in seconds, that its watchdog takes to reset it
   * @param roomMib the memory that it has for further guests, in MiB
   */
  public record Host(
      long hostId,
      BigInteger generation,
      String name,
      String version,
      boolean watchdog,
      int fireTimeout,
      long roomMib) {}

  /**
   * Whether and how the guests of this host would survive an outage of the storage of the store
   * (docs/guide/outages.md).
   *
   * @param store the path of the store
   * @param obstacle why the guests would not survive an outage, and what to do, in words for
   *     people; empty if they would
   * @param tolerance for how long after the last renewal the guests are kept at most
   * @param failoverTime for how long after the last renewal they are kept without any promise
   * @param witnesses the hosts that must promise this host to wait for it
   * @param announcedUntil the end of the announced outage that is in progress, if there is one
   * @param note a message that names the live hosts which do not answer over the network, and the
   *     lockspaces on other storage whose outage could have this host reset
   * @param leasesFreeAfter how long a failover from this host takes; empty if {@code
   *     isolation_tolerance} does not change that time
   */
  public record Outage(
      String store,
      boolean hasLeaseholdFormat,
      Optional<String> obstacle,
      Duration tolerance,
      Duration failoverTime,
      List<WitnessStatus> witnesses,
      Optional<Instant> announcedUntil,
      Optional<String> note,
      Optional<Duration> leasesFreeAfter) {
    /**
     * A host whose promises this host needs.
     *
     * @param promises whether it has promised lately
     */
    public record WitnessStatus(String host, boolean promises) {}

    /** Copies the list, and cuts the times to whole seconds, as the JSON promises them. */
    public Outage {
      witnesses = List.copyOf(witnesses);
      tolerance = tolerance.truncatedTo(ChronoUnit.SECONDS);
      failoverTime = failoverTime.truncatedTo(ChronoUnit.SECONDS);
      leasesFreeAfter = leasesFreeAfter.map(time -> time.truncatedTo(ChronoUnit.SECONDS));
    }
  }

  /**
   * A guest of the cluster. A host with only locks knows only its own guests.
   *
   * @param uuid tells guests of one name apart; empty for a guest that has no record
   * @param host the name of the host that has the guest, or that had it last
   * @param isProtected whether each of its writable disks has a lease, or is local and needs none
   * @param failoverAt when the guest is going to be started on another host, if that is known
   * @param cause explains the state, a fault of a disk, or why the guest cannot fail over; may be
   *     empty
   * @param home the name of the host where the guest belongs; empty if it is retired or not known
   * @param localDisk the path of a disk of the guest, if its disks are local and need no lease
   * @param memoryMib the memory that its definition declares, if that is known
   * @param runningSince since when the guest runs on its host; empty unless it is known to run
   * @param rules the site's rules on where the guest may run; empty if it has none
   */
  public record Guest(
      String name,
      Optional<UUID> uuid,
      GuestState state,
      String host,
      boolean isProtected,
      Ha ha,
      Optional<Instant> failoverAt,
      String cause,
      Optional<String> home,
      Optional<String> localDisk,
      Optional<Long> memoryMib,
      Optional<Instant> runningSince,
      Optional<PlacementRules> rules) {
    /** Creates a guest on shared storage whose home, memory, start and rules are not known. */
    public Guest(
        String name,
        Optional<UUID> uuid,
        GuestState state,
        String host,
        boolean isProtected,
        Ha ha,
        Optional<Instant> failoverAt,
        String cause) {
      this(
          name,
          uuid,
          state,
          host,
          isProtected,
          ha,
          failoverAt,
          cause,
          Optional.empty(),
          Optional.empty(),
          Optional.empty(),
          Optional.empty(),
          Optional.empty());
    }

    /** Whether the guest has a home, and is on another host. */
    public boolean isAway() {
      return home.filter(it -> !it.equals(host)).isPresent();
    }

    /** Whether a guest has high availability. */
    public enum Ha {
      /** The guest is not restarted. */
      OFF,
      /** The guest is restarted when it crashes, and fails over when its host dies. */
      ON,
      /** High availability is on, but no other host could start the guest now. */
      BLOCKED
    }

    /**
     * Whether the cluster knows the state of this guest. Otherwise that state has to be read from
     * this host's libvirt or from the guest's leases.
     */
    public boolean isKnownToCluster() {
      return switch (state) {
        case ACTIVE -> false;
        case STOPPED -> uuid.isPresent() || ha != Ha.OFF;
        default -> true;
      };
    }

    /** Returns this guest with another cause. */
    public Guest because(String other) {
      return with(isProtected, other);
    }

    /** Whether the guest is known to have a process on its host. */
    public boolean hasProcess() {
      return state.runs() || state == GuestState.PAUSED || state == GuestState.ACTIVE;
    }

    private Guest with(boolean nowProtected, String newCause) {
      return new Guest(
          name,
          uuid,
          state,
          host,
          nowProtected,
          ha,
          failoverAt,
          newCause,
          home,
          localDisk,
          memoryMib,
          runningSince,
          rules);
    }
  }

  /**
   * A host that has taken part in failover, and is gone without having been retired.
   *
   * @param since about when it was last known to run
   */
  public record OfflineHost(String name, Instant since) {}

  /**
   * A host of the cluster that does not renew the delta lease under which it has run its guests.
   *
   * @param name the host's full name, from a sealed record
   * @param member that delta lease; its generation is 0 if it is not known
   * @param lastSeen a time at which the host still had that delta lease
   * @param lastHeartbeat when this daemon has last seen the host renew; empty if it never has
   * @param hasLostLeases whether the host has had to stop its guests by now
   * @param destinations the hosts to which a failover would bring its guests now
   */
  public record Absence(
      String name,
      Member member,
      Absence.Kind kind,
      Instant lastSeen,
      Optional<Instant> lastHeartbeat,
      boolean hasLostLeases,
      List<String> destinations) {
    /** What the delta lease proves. */
    public enum Kind {
      /** The host has missed its renewals, and other hosts may not take its leases yet. */
      UNRESPONSIVE,
      /** The host's leases have expired, or it is fenced. */
      DOWN,
      /** The host has released its host id, or that id has a later generation. */
      OFFLINE,
      /** The host has joined anew, and guests of its former delta lease wait for their restart. */
      REJOINED
    }
  }

  /** Returns the absent hosts that are gone. */
  public List<OfflineHost> offline() {
    return absences.stream()
        .filter(it -> it.kind() == Absence.Kind.DOWN || it.kind() == Absence.Kind.OFFLINE)
        .map(it -> new OfflineHost(it.name(), it.lastSeen()))
        .toList();
  }

  /** Copies the lists. */
  public Report {
    hosts = List.copyOf(hosts);
    absences = List.copyOf(absences);
    stores = List.copyOf(stores);
    outages = List.copyOf(outages);
    guests = List.copyOf(guests);
    deletedGuests = List.copyOf(deletedGuests);
    problems = List.copyOf(problems);
    problemsOfOthers = List.copyOf(problemsOfOthers);
    endedIncidents = List.copyOf(endedIncidents);
  }

  /** Returns the problems of one kind. */
  public List<Problem> problemsOf(ProblemKind kind) {
    return problems.stream().filter(problem -> problem.kind() == kind).toList();
  }

  /**
   * Whether this host knows the guests of the cluster. A host with only locks knows only which of
   * its own guests have a process.
   */
  public boolean hasGuestRecords() {
    return guests.stream().anyMatch(Guest::isKnownToCluster);
  }

  /** Whether the lease store has the lockspace of this path. */
  public boolean hasStoreAt(String lockspacePath) {
    return !stores.isEmpty() && stores.getFirst().lockspacePath().equals(lockspacePath);
  }

  /** Collects the parts of a report from the services of a daemon. Not thread-safe. */
  public static final class Builder {
    private String hostName;
    private final List<Absence> absences = new ArrayList<>();
    private final Set<String> active = new HashSet<>();
    private final List<Host> hosts = new ArrayList<>();
    private final List<StoreAddress> stores = new ArrayList<>();
    private final List<Outage> outages = new ArrayList<>();
    private final List<Guest> guests = new ArrayList<>();
    private final List<String> deletedGuests = new ArrayList<>();
    private final List<Problem> problems = new ArrayList<>();
    private final List<Problem> problemsOfOthers = new ArrayList<>();
    private final List<EndedIncident> endedIncidents = new ArrayList<>();
    private Optional<Obstacle> obstacle = Optional.empty();
    private Optional<Instant> joinedBy = Optional.empty();
    private Optional<String> watchdogOff = Optional.empty();
    private Optional<Boolean> covered = Optional.empty();

    /** Begins the report of the host that has this name. */
    public Builder(String hostName) {
      this.hostName = hostName;
    }

    /**
     * Replaces the kernel's name of this host by {@code host_name}, because the records of guests
     * name their host by that setting.
     */
    public void hostName(String configured) {
      hostName = configured;
    }

    /** Sets {@link ThisHost#obstacle}. */
    public void obstacle(Problem found) {
      obstacle = Optional.of(new Obstacle(found.get(Field.CAUSE), found.isUnreachable()));
    }

    /** Sets {@link ThisHost#joinedBy}. */
    public void joinedBy(Instant latest) {
      joinedBy = Optional.of(latest);
    }

    /** Sets {@link ThisHost#watchdogOff}. */
    public void watchdogOff(String setting) {
      watchdogOff = Optional.of(setting);
    }

    /** Sets {@link ThisHost#covered}. */
    public void covered(boolean isCovered) {
      covered = Optional.of(isCovered);
    }

    /** Adds a host of the cluster. */
    public void addHost(Host host) {
      hosts.add(host);
    }

    /** Adds the lease store. */
    public void addStore(StoreAddress store) {
      stores.add(store);
    }

    /** Adds the outlook for an outage of the store. */
    public void addOutage(Outage outage) {
      outages.add(outage);
    }

    /** Adds a guest that holds leases on this host. */
    public void addActiveGuest(String name) {
      active.add(name);
    }

    /** Adds a guest that has a record, or that libvirt lists on some host. */
    public void addGuest(Guest guest) {
      guests.add(guest);
    }

    /** Adds a guest that is not listed, and whose absence is no alarm. */
    public void addDeletedGuest(String name) {
      deletedGuests.add(name);
    }

    /** Adds a host that is absent. */
    public void addAbsence(Absence host) {
      absences.add(host);
    }

    /** Adds a problem that this host or another host has found. */
    public void addProblem(Problem problem) {
      (problem.reporter().isPresent() ? problemsOfOthers : problems).add(problem);
    }

    /** Adds an incident that is over. */
    public void addEndedIncident(EndedIncident incident) {
      endedIncidents.add(incident);
    }

    /** Combines the guests that have records with what this host knows of its own guests. */
    private List<Guest> allGuests() {
      Set<String> unprotected =
          problems.stream().flatMap(this::guestsLeftUnprotectedBy).collect(Collectors.toSet());
      Set<String> unrecorded = new HashSet<>(active);
      unrecorded.addAll(unprotected);
      // A stopped guest may have left its name to a new one.
      namesOfGuestsNotStopped().forEach(unrecorded::remove);
      // The definition of a guest that is just starting is no second guest.
      Stream<Guest> listed =
          guests.stream().filter(it -> it.uuid().isPresent() || !unrecorded.contains(it.name()));
      return Stream.concat(listed, unrecorded.stream().map(this::withoutRecord))
          .map(it -> unprotected.contains(it.name()) ? it.with(false, it.cause()) : it)
          .map(this::withFaultOfDisks)
          .sorted(Comparator.comparing(Guest::name))
          .toList();
    }

    /** Makes a disk that hangs or fails the cause in a guest's row. The guest's state stays. */
    private Guest withFaultOfDisks(Guest guest) {
      return Stream.concat(problems.stream(), problemsOfOthers.stream())
          .filter(it -> it.kind() == ProblemKind.DISK_UNAVAILABLE && guest.hasProcess())
          .filter(it -> it.subject().equals(guest.name()))
          .filter(it -> it.reporter().orElse(hostName).equals(guest.host()))
          .findFirst()
          .map(it -> guest.because("DISK UNAVAILABLE: " + it.cause()))
          .orElse(guest);
    }

    /** Returns the names of the guests that are not protected while a problem lasts. */
    private Stream<String> guestsLeftUnprotectedBy(Problem problem) {
      boolean isCritical = problem.severity() == Problem.Severity.CRITICAL;
      return switch (problem.kind()) {
        case GUEST_WITHOUT_LEASES,
            DISK_WITHOUT_LEASE,
            HOST_IGNORES_LEASE,
            SPLIT_BRAIN,
            GUEST_LACKS_LEASE ->
            Stream.of(problem.get(Field.GUEST));
        case GUEST_LEASES_LIMITED ->
            isCritical ? Stream.of(problem.get(Field.GUEST)) : Stream.empty();
        case LEASES_HIDDEN -> active.stream();
        case STORAGE_UNSUITABLE -> isCritical ? active.stream() : Stream.empty();
        case STORAGE_SPLIT -> Stream.concat(active.stream(), namesOfGuestsNotStopped());
        default -> Stream.empty();
      };
    }

    private Stream<String> namesOfGuestsNotStopped() {
      return guests.stream().filter(guest -> guest.state() != GuestState.STOPPED).map(Guest::name);
    }

    private Guest withoutRecord(String name) {
      return new Guest(
          name,
          Optional.empty(),
          GuestState.ACTIVE,
          hostName,
          true,
          Guest.Ha.OFF,
          Optional.empty(),
          "");
    }

    /** Returns the report, with the guests sorted by name and the worst problems first. */
    public Report build() {
      return new Report(
          new ThisHost(hostName, obstacle, joinedBy, watchdogOff, covered),
          hosts,
          absences,
          stores,
          outages,
          allGuests(),
          deletedGuests,
          problems.stream().sorted(Comparator.comparing(Problem::severity).reversed()).toList(),
          problemsOfOthers,
          endedIncidents);
    }
  }
}
