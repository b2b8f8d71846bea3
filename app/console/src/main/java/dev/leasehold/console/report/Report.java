// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.report;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Obstacle;
import dev.leasehold.console.report.Problem.Field;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * What a daemon knows of its host and of the cluster at one moment (docs/report.md). The state of
 * its lockspaces and leases is not repeated here, because the sanlock protocol tells it.
 *
 * @param hosts the hosts that have published a record in the primary store
 * @param stores the lease stores that the daemon keeps joined, the primary store first
 * @param outages for each store in which this host has a delta lease
 * @param problems the worst first
 */
public record Report(
    ThisHost host,
    List<Host> hosts,
    List<StoreAddress> stores,
    List<Outage> outages,
    List<Guest> guests,
    List<Problem> problems) {

  /**
   * The host whose daemon has made the report.
   *
   * @param obstacle what keeps the host from starting guests that need the primary store
   * @param joinedBy when the primary store will be joined at the latest, while it is being joined
   * @param watchdogOff the setting that switches the watchdog off, as the user has written it
   */
  public record ThisHost(
      String name,
      Optional<Obstacle> obstacle,
      Optional<Instant> joinedBy,
      Optional<String> watchdogOff) {}

  /**
   * A host of the cluster, as it describes itself.
   *
   * @param hostId in the primary store
   * @param version of Leasehold
   * @param fireTimeout the longest time, in seconds, that its watchdog takes to reset it
   * @param room the memory that it has for further guests, in MiB
   */
  public record Host(
      long hostId,
      long generation,
      String name,
      String version,
      boolean hasWatchdog,
      int fireTimeout,
      long room) {}

  /**
   * How this host stands with regard to an outage of the storage of one store (docs/outages.md).
   *
   * @param store its path
   * @param obstacle why the guests would not outlive an outage, and what to do, in words for
   *     people; empty if they would
   * @param tolerance for how long after the last renewal the guests are kept at most
   * @param failoverTime for how long after it they are kept without any promise
   * @param witnesses the hosts whose promises this host needs
   * @param announcedUntil the end of the announced outage that runs, if there is one
   */
  public record Outage(
      String store,
      boolean hasLeaseholdFormat,
      Optional<String> obstacle,
      Duration tolerance,
      Duration failoverTime,
      List<Witness> witnesses,
      Optional<Instant> announcedUntil) {

    /**
     * A host whose promises this host needs.
     *
     * @param promises whether it has promised lately
     */
    public record Witness(String host, boolean promises) {}

    /** Copies the list. */
    public Outage {
      witnesses = List.copyOf(witnesses);
    }
  }

  /**
   * A guest that has leases on this host, or that is down.
   *
   * @param host the name of the host that has the guest, or with which the guest was lost
   */
  public record Guest(String name, State state, String host) {
    /** What is known of a guest. */
    public enum State {
      /** The guest holds leases on this host. It may be running or paused. */
      ACTIVE,
      /** The guest was lost with its host, and failover has not restarted it. */
      DOWN
    }
  }

  /** Copies the lists. */
  public Report {
    hosts = List.copyOf(hosts);
    stores = List.copyOf(stores);
    outages = List.copyOf(outages);
    guests = List.copyOf(guests);
    problems = List.copyOf(problems);
  }

  /** Returns the problems of one kind. */
  public List<Problem> problemsOf(ProblemKind kind) {
    return problems.stream().filter(problem -> problem.kind() == kind).toList();
  }

  /** Whether the primary store has the lockspace of this path. */
  public boolean isPrimary(String lockspacePath) {
    return !stores.isEmpty() && stores.getFirst().lockspacePath().equals(lockspacePath);
  }

  /** Collects the parts of a report from the services of a daemon. Not thread-safe. */
  public static final class Builder {
    private final String hostName;
    private final List<Host> hosts = new ArrayList<>();
    private final List<StoreAddress> stores = new ArrayList<>();
    private final List<Outage> outages = new ArrayList<>();
    private final List<Guest> guests = new ArrayList<>();
    private final List<Problem> problems = new ArrayList<>();
    private Optional<Obstacle> obstacle = Optional.empty();
    private Optional<Instant> joinedBy = Optional.empty();
    private Optional<String> watchdogOff = Optional.empty();

    /** Begins the report of the host that has this name. */
    public Builder(String hostName) {
      this.hostName = hostName;
    }

    /** Sets {@link ThisHost#obstacle}. */
    public void obstacle(Obstacle found) {
      obstacle = Optional.of(found);
    }

    /** Sets {@link ThisHost#joinedBy}. */
    public void joinedBy(Instant latest) {
      joinedBy = Optional.of(latest);
    }

    /** Sets {@link ThisHost#watchdogOff}. */
    public void watchdogOff(String setting) {
      watchdogOff = Optional.of(setting);
    }

    /** Adds a host of the cluster. */
    public void addHost(Host host) {
      hosts.add(host);
    }

    /** Adds a lease store. The first store that is added is the primary store. */
    public void addStore(StoreAddress store) {
      stores.add(store);
    }

    /** Adds how this host stands with regard to an outage of one store. */
    public void addOutage(Outage outage) {
      outages.add(outage);
    }

    /** Adds a guest that holds leases on this host. */
    public void addActiveGuest(String name) {
      guests.add(new Guest(name, Guest.State.ACTIVE, hostName));
    }

    /** Adds a problem. A guest that is down is added to the guests, too. */
    public void addProblem(Problem problem) {
      problems.add(problem);
      if (problem.kind() == ProblemKind.GUEST_DOWN) {
        guests.add(new Guest(problem.get(Field.GUEST), Guest.State.DOWN, problem.get(Field.HOST)));
      }
    }

    /** Returns the report, with the guests sorted by name and the worst problems first. */
    public Report build() {
      return new Report(
          new ThisHost(hostName, obstacle, joinedBy, watchdogOff),
          hosts,
          stores,
          outages,
          guests.stream().distinct().sorted(Comparator.comparing(Guest::name)).toList(),
          problems.stream().sorted(Comparator.comparing(Problem::severity).reversed()).toList());
    }
  }
}
