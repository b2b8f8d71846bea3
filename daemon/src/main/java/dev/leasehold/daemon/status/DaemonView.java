// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.daemon.journal.DaemonRecovery;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.RenewalRecord;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonHeld;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSighting;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.verdict.DaemonStanding;
import dev.leasehold.report.verdict.ProblemList;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.report.verdict.StopOutcomes;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The daemon as the metrics, the status page and the commands see it.
 *
 * @param lockspace the path of the lease store's lockspace
 * @param version the version of the program
 */
public record DaemonView(DaemonContext context, Path lockspace, String version) {
  /**
   * The most hosts that are listed outside the lease store. Each lockspace can have 2,000 forged
   * hosts.
   */
  private static final int MAX_HOSTS = 4000;

  /** Returns the engine. */
  public LeaseManager manager() {
    return context.manager();
  }

  /** Returns the daemon's clock. */
  public Clock clock() {
    return context.clock();
  }

  /**
   * The hosts of a lockspace. A host is listed as unresponsive as soon as the event for that is
   * recorded.
   */
  public List<SeenHost> hosts(LockspaceView view) {
    return SeenHost.all(manager(), view, clock()).stream()
        .map(host ->
            context.events().hosts().isUnresponsive(view.spec().name(), host.member())
                ? host.asUnresponsive()
                : host)
        .toList();
  }

  /**
   * Returns those hosts of a lockspace that the page and the metrics name one by one. If there are
   * too many, this host and the unresponsive hosts are preferred. The lease store is shown in full,
   * and the other lockspaces get equal shares of {@link #MAX_HOSTS}.
   *
   * @param lockspaces how many lockspaces this host has joined
   */
  public List<SeenHost> named(LockspaceView view, List<SeenHost> hosts, int lockspaces) {
    if (Path.of(view.spec().path()).equals(lockspace)) {
      return hosts;
    }
    return hosts.stream()
        .sorted(
            Comparator.comparing((SeenHost host) -> host.hostId() != view.spec().hostId())
                .thenComparing(host -> !host.isUnresponsive()))
        .limit(Math.max(1, MAX_HOSTS / lockspaces))
        .sorted(Comparator.comparingLong(SeenHost::hostId))
        .toList();
  }

  /** The last renewals of a lockspace, oldest first. */
  public List<RenewalRecord> renewals(LockspaceView view) {
    try {
      return manager().lockspaces().renewalHistory(view.spec().name());
    } catch (LeaseException e) {
      return List.of(); // the lockspace was left meanwhile
    }
  }

  /**
   * Returns the daemon's lockspaces and its watchdog, as for a query of the lease store. No I/O.
   */
  DaemonReport facts(EngineSnapshot state, Report own) {
    return facts(state, own, lockspace.toString());
  }

  private DaemonReport facts(EngineSnapshot state, Report own, String askedPath) {
    List<DaemonSpace> spaces =
        state.lockspaces().stream()
            .map(view -> DaemonSpace.of(view, clock().monotonicSeconds()))
            .toList();
    String resumed = context.recovery().resumed().map(DaemonView::describe).orElse("");
    return DaemonReport.of(
        manager().config().hostName().toString(),
        watchdog(state, spaces),
        spaces,
        resumed,
        askedPath,
        own);
  }

  /**
   * Returns the daemon's state for a command that asks about the lockspace at a path. That path
   * comes from a client, so it is only compared. No I/O.
   */
  DaemonReport stateFor(String path) {
    Report own = context.report().get();
    EngineSnapshot state = manager().state();
    long now = clock().bootNanos();
    DaemonReport facts = facts(state, own, path);
    List<Problem> problems =
        standing(state, facts, /* isReadStuck= */ false).problems(clock().wallTime());
    Optional<Name> joined = facts.here().map(it -> Name.of(it.name()));
    return joined.isEmpty()
        ? facts.with(problems, Map.of(), List.of(), now)
        : facts.with(problems, sightings(joined.get(), now), held(state, joined.get()), now);
  }

  private Map<Long, DaemonSighting> sightings(Name space, long bootNanos) {
    long seconds = Duration.ofNanos(bootNanos).toSeconds();
    try {
      return manager().lockspaces().hostStatus(space).stream()
          .filter(host -> host.lastCheck() != 0 && host.lastLive() != 0)
          .collect(Collectors.toMap(HostView::hostId, host -> DaemonSighting.of(host, seconds)));
    } catch (LeaseException e) {
      return Map.of(); // the lockspace was left meanwhile
    }
  }

  private static List<DaemonHeld> held(EngineSnapshot state, Name space) {
    Map<HolderId, HolderSnapshot> holders =
        state.resources().holders().stream()
            .collect(Collectors.toMap(HolderSnapshot::id, it -> it));
    List<DaemonHeld> held = new ArrayList<>();
    for (LeaseSnapshot lease : state.resources().leases()) {
      if (lease.granted() && lease.where().id().lockspace().sameName(space)) {
        String name = lease.where().id().resource().toString();
        boolean shared = lease.mode() == HoldMode.SHARED;
        lease.holders().stream()
            .flatMap(share -> Stream.ofNullable(holders.get(share.holder())))
            .map(it -> new DaemonHeld(name, shared, it.process().pid(), it.label().name()))
            .forEach(held::add);
      }
    }
    return held;
  }

  private static String describe(DaemonRecovery.Resumed restart) {
    return "restarted at %s, %s s after a renewal; all leases were kept"
        .formatted(ClockTime.withDate(restart.at()), restart.away().toSeconds());
  }

  /** The state of this host in all its lockspaces. No I/O. */
  public DaemonStanding standing(EngineSnapshot state, Report own) {
    return standing(state, facts(state, own), /* isReadStuck= */ false);
  }

  /**
   * Like {@link #standing(EngineSnapshot, Report)}.
   *
   * @param isReadStuck whether a read of the lease store has got no answer for some seconds
   */
  DaemonStanding standing(EngineSnapshot state, DaemonReport facts, boolean isReadStuck) {
    return DaemonStanding.of(
        facts,
        isReadStuck || facts.here().filter(DaemonSpace::isRenewalOverdue).isPresent(),
        facts.askedPath(),
        joined -> holders(state, joined),
        context.recovery().losses(),
        outcomes(state));
  }

  /**
   * Gathers all that is wrong now, the most urgent first: what the services report, and what
   * follows from the state of the lockspaces and the watchdog. No I/O.
   *
   * @param raw the report of the services, before its problems are tracked
   */
  public List<Problem> problems(Report raw) {
    EngineSnapshot state = manager().state();
    DaemonStanding standing = standing(state, raw);
    List<Problem> found = new ArrayList<>(standing.derived(clock().wallTime()));
    if (raw.stores().isEmpty()) {
      // The clients of such a daemon decide which lockspaces it joins, and when.
      found.removeIf(it -> it.kind() == ProblemKind.NOT_READY);
    }
    return ProblemList.merge(raw.problems(), found);
  }

  /** Returns the lockspace of the lease store, if the daemon has it. */
  Optional<LockspaceView> inStore(EngineSnapshot state) {
    return state.lockspaces().stream()
        .filter(view -> view.spec().path().equals(lockspace.toString()))
        .findFirst();
  }

  /** Finds out what became of the holders that were told to stop. */
  StopOutcomes outcomes(EngineSnapshot state) {
    return new StopOutcomes(
        context.ports().processes()::isAlive,
        id ->
            state.resources().holdersOf(LeaseSnapshot::granted).stream()
                .anyMatch(holder -> holder.process().equals(id)));
  }

  private DaemonWatchdog watchdog(EngineSnapshot state, List<DaemonSpace> spaces) {
    return new DaemonWatchdog(
        context.watchdogOff(),
        state.watchdogProtects(),
        Optional.of((long) state.watchdogArmed()),
        spaces.stream().filter(DaemonSpace::needsWatchdog).count(),
        context.watchdog().fireTimeout(),
        context.watchdog().resetComing().stream()
            .mapToObj(at -> Duration.ofSeconds(Math.max(0, at - clock().monotonicSeconds())))
            .findFirst());
  }

  /** Names the holders that have leases in the lockspace at a path. */
  private static HolderNames holders(EngineSnapshot state, String path) {
    for (LockspaceView view : state.lockspaces()) {
      if (view.spec().path().equals(path)) {
        Predicate<LeaseSnapshot> there =
            it -> it.where().id().lockspace().sameName(view.spec().name());
        return HolderNames.of(state.resources().holdersOf(there.and(LeaseSnapshot::granted)));
      }
    }
    return new HolderNames();
  }
}
