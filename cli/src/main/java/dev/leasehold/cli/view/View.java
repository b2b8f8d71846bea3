// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cli.local.LocalLeaseLines;
import dev.leasehold.cli.local.OwnRuns;
import dev.leasehold.cli.local.Reports;
import dev.leasehold.cli.local.WatchedRead;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.status.StoreReport;
import dev.leasehold.report.verdict.RecordedGuests;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.run.local.RunRecord;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A {@link StatusDocument}, together with the {@code leasehold run} processes of this machine. */
public final class View {
  private static final long POLL_MILLIS = 500;

  private final Reports reports;
  private final Terminal terminal;
  private final LeaseDirectory directory;
  private final StatusDocument report;
  private final boolean hasStore;
  private final StoreReport store;
  private final OwnRuns runs;
  private final List<LeaseLine> leases = new ArrayList<>();

  /** The store as {@link #observe} has seen it last. Only its hosts are used. */
  private StoreReport observed;

  /** The hosts of {@link #observed} by their ids, because each lease looks its host up. */
  private Map<Long, SeenHost> hostsById = new HashMap<>();

  View(Reports reports, Reports.Reported reported, OwnRuns runs, Terminal terminal) {
    this.reports = reports;
    this.terminal = terminal;
    this.directory = reported.directory();
    this.report = reported.report();
    this.hasStore = reported.hasStore();
    this.store = reported.store();
    this.observed = store;
    this.runs = runs;
    store.hosts().forEach(host -> hostsById.put(host.hostId(), host));
    // The lease of a "leasehold run" names no disk at first, so the run's record supplies it.
    store.leases().forEach(lease -> leases.add(runs.withDisk(lease)));
  }

  /** Gets a report on a directory. A directory that cannot be read has a {@link #fault}. */
  public static View of(LeaseDirectory directory, Detail detail, Terminal terminal) throws Failure {
    return of(Reports.of(directory), detail, LeaseQuery.NOTHING, terminal);
  }

  /** Gets the next of these reports. */
  public static View of(Reports reports, Detail detail, LeaseQuery query, Terminal terminal)
      throws Failure {
    Reports.Reported reported = reports.ask(detail, query);
    View view = new View(reports, reported, OwnRuns.in(reported.directory()), terminal);
    if (view.directory.origin() != LeaseDirectory.Origin.NAMED) {
      view.leases.addAll(0, LocalLeaseLines.ofRuns());
    }
    return view;
  }

  /** Gets a new report on this store, which builds on what was seen of the hosts so far. */
  public View again(Detail detail, LeaseQuery query) throws Failure {
    return of(reports, detail, query, terminal);
  }

  public LeaseDirectory directory() {
    return directory;
  }

  public StatusDocument report() {
    return report;
  }

  public StoreReport store() {
    return store;
  }

  /** False if the report says only why this host's daemon gives none. */
  boolean hasStore() {
    return hasStore;
  }

  /** The guests and the problems of the cluster, if this view is that of its lease store. */
  Optional<Report> clusterReport() {
    return report.report().filter(it -> it.hasStoreAt(directory.lockspacePath()));
  }

  RecordedGuests recordedGuests() {
    return new RecordedGuests(report.report());
  }

  // ---- faults ----

  /** Says why the store cannot be read. The view then has only the last known state. */
  public Optional<Failure> fault() {
    return store.fault().map(StoreReport.Fault::failure);
  }

  /** Says why the store cannot be read, and how old the last known state is. */
  public Optional<String> staleness() {
    return store.staleness(store.readAt(), HostPorts.clock().wallTime());
  }

  /** Returns this view, or fails if it has only the last known state. */
  public View requireCurrent() throws Failure {
    if (fault().isPresent()) {
      throw fault().get();
    }
    return this;
  }

  /** Fails if the store cannot be read for another reason than an outage of its storage. */
  void requireNoError() throws Failure {
    if (store.fault().isPresent() && !store.hangs()) {
      throw store.fault().get().failure();
    }
  }

  /**
   * Reads something from the store that no report has, and fails if the storage does not answer.
   */
  public <E extends Exception> void read(WatchedRead.Read<E> read) throws Failure, E {
    Optional<String> outage = store.hangs() ? staleness() : WatchedRead.begin(directory, read);
    if (outage.isPresent()) {
      throw new Failure(ExitCode.IO_ERROR, outage.get() + "\nCheck that storage.");
    }
  }

  // ---- hosts ----

  /** Every host id that was ever used. */
  public List<SeenHost> hosts() {
    return observed.hosts();
  }

  /** The hosts that have not left; with {@code all}, every host that is not retired. */
  public List<SeenHost> hosts(boolean all) {
    return observed.notRetired().stream()
        .filter(seen -> all || seen.liveness() != Liveness.LEFT)
        .toList();
  }

  /**
   * The record of the {@code leasehold run} that has this host id, if it is this user's on this
   * machine.
   */
  public Optional<RunRecord> run(SeenHost seen) {
    return runs.named(seen.signed());
  }

  /** Whether this host's daemon renews this record now. */
  public boolean belongsToDaemon(SeenHost seen) {
    return store.isHere(seen);
  }

  /** Whether this record is, or was in this boot, that of this host's daemon. */
  boolean wasDaemons(SeenHost seen) {
    return observed.own().contains(seen.hostId()) && run(seen).isEmpty();
  }

  /** Whether the state of a host is unknown, and watching its heartbeat would reveal it. */
  static boolean needsWatch(SeenHost seen) {
    return seen.liveness() == Liveness.UNKNOWN && !seen.isDamaged();
  }

  /** Watches the hosts that these leases name. */
  void observeHostsOf(Stream<LeaseLine> named) throws Failure {
    Set<Long> ids =
        named
            .flatMap(one -> one.holders().stream())
            .map(HolderLine::hostId)
            .collect(Collectors.toSet());
    observe(seen -> ids.contains(seen.hostId()));
  }

  /**
   * Watches hosts until it is known whether they are alive, or until the storage has an outage.
   *
   * @return whether any host had to be watched
   * @throws Failure if the store cannot be read any more
   */
  public boolean observe(Predicate<SeenHost> which) throws Failure {
    for (boolean hasWatched = false; ; hasWatched = true) {
      OptionalLong left =
          hosts().stream()
              .filter(it -> needsWatch(it) && which.test(it))
              .mapToLong(seen -> seen.age().unresponsiveAfter() + 1 - seen.age().age())
              .max();
      if (left.isEmpty() || store.fault().isPresent()) {
        terminal.endProgress();
        return hasWatched;
      }
      terminal.progress(
          "at most %d s left: watching whether the hosts renew their leases"
              .formatted(Math.max(1, left.getAsLong())));
      HostPorts.pause().sleep(Duration.ofMillis(POLL_MILLIS));
      View polled = new View(reports, reports.pollHosts(), runs, terminal);
      polled.requireNoError();
      if (polled.store.hangs()) {
        terminal.endProgress();
        return true; // That report may lack hosts, whose leases would then seem free.
      }
      observed = polled.store;
      hostsById = polled.hostsById;
    }
  }

  // ---- leases ----

  /** The lease with this name; empty if the report does not have it. */
  Optional<LeaseLine> lease(String name) {
    return leases.stream().filter(line -> line.name().equals(name)).findFirst();
  }

  /**
   * The leases of the report, sorted by the names of their disks. The leases of a disk's identity
   * are left out if they only repeat what the lease of its path says.
   *
   * @param withFree whether the leases that nobody holds are included
   */
  List<LeaseLine> leases(boolean withFree) {
    Map<String, LeaseState> byPath = new HashMap<>();
    leases.stream()
        .filter(line -> line.identityOf().isEmpty())
        .forEach(line -> line.disk().ifPresent(path -> byPath.put(path, state(line))));
    return leases.stream()
        .filter(line -> withFree || state(line) != LeaseState.FREE)
        .filter(line -> line.identityOf().filter(it -> byPath.get(it) == state(line)).isEmpty())
        .sorted(Comparator.comparing(LeaseLine::title))
        .toList();
  }

  /** Pairs a holder with the state of its host. */
  Holding holding(HolderLine holder) {
    Optional<SeenHost> seen = Optional.ofNullable(hostsById.get(holder.hostId()));
    // A current lease of the daemon does not count, because a child may have taken it over.
    boolean hasEnded =
        report.daemon().answers()
            && seen.filter(it -> wasDaemons(it) && !belongsToDaemon(it)).isPresent()
            && holder.note().filter(View::hasExited).isPresent();
    return new Holding(holder, seen, hasEnded, HostPorts.clock().wallTime());
  }

  private static boolean hasExited(HolderNote note) {
    return note.pid() != 0
        && note.pidStart() != 0
        && !HostPorts.processes().isAlive(new ProcessId((int) note.pid(), note.pidStart()));
  }

  LeaseState state(LeaseLine lease) {
    return LeaseState.of(lease, this);
  }

  /** The current holders of a lease. */
  List<Holding> holders(LeaseLine lease) {
    return lease.holders().stream().map(this::holding).filter(Holding::holds).toList();
  }
}
