// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.area.LeaseReader;
import dev.leasehold.console.area.LockspaceAreaReader;
import dev.leasehold.console.area.LockspaceImage;
import dev.leasehold.console.area.LockspaceImage.Slot;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonAnswer;
import dev.leasehold.console.hostdaemon.DaemonInquiry;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.report.Report;
import dev.leasehold.daemon.status.Detail;
import dev.leasehold.daemon.status.LeaseQuery;
import dev.leasehold.daemon.status.StoreReport;
import dev.leasehold.daemon.verdict.HostWatch;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.lease.Member;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.run.local.RunRecord;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A lease directory, together with what is known of this host. The hosts and the leases come from
 * the daemon's report if there is one, and else from the storage.
 */
public final class View implements AutoCloseable {
  private static final long POLL_MILLIS = 500;

  /**
   * How long the creation lease of a device must be held to count as stuck. Creating or removing a
   * lease on the device holds it only for milliseconds.
   */
  private static final Duration GUARD_STUCK = Duration.ofSeconds(2);

  private final LocalHost host;
  private final Terminal terminal;
  private final List<String> files;

  /** The {@code leasehold run} records of this boot of this machine. */
  private final List<RunRecord> runs;

  private final Optional<LockspaceAreaReader> lockspace;
  private final LeaseReader leases;
  private final HostWatch watch;
  private final List<LeaseLine> locals;
  private Optional<String> description = Optional.empty();
  private Optional<Duration> readTime = Optional.empty();
  private List<SeenHost> hosts = List.of();

  /** The host ids that do not belong to retired hosts. */
  private Set<Long> shownIds = Set.of();

  private List<LeaseLine> all = List.of();

  /**
   * @param files the names of the directory's files; none if it is not read
   * @param locals the leases that have no file
   */
  private View(
      LocalHost host,
      Terminal terminal,
      List<LeaseLine> locals,
      List<String> files,
      List<RunRecord> runs,
      HostWatch watch)
      throws Failure {
    this.host = host;
    this.terminal = terminal;
    this.locals = locals;
    this.files = files;
    String boot = HostPorts.processes().bootId();
    this.runs = runs.stream().filter(run -> run.origin().bootId().equals(boot)).toList();
    this.watch = watch;
    Map<String, String> disks = new HashMap<>();
    runs.forEach(run -> run.disks().forEach(disk -> disks.put(disk.leaseName(), disk.path())));
    this.leases = new LeaseReader(host.directory(), HostPorts.storage(), disks);
    this.lockspace =
        files.contains(LeaseDirectory.LOCKSPACE)
            ? Optional.of(LockspaceAreaReader.open(host.directory(), HostPorts.storage()))
            : Optional.empty();
  }

  /**
   * Returns the view of the daemon's report, without touching the storage. Only if there is no such
   * report, this {@linkplain #open opens} the directory.
   */
  static View of(LocalHost host, Terminal terminal) throws Failure {
    if (host.reported().isEmpty()) {
      return open(host, terminal);
    }
    StoreReport store = host.reported().get();
    List<LeaseLine> leases = new ArrayList<>(runsBeside(host.directory()));
    leases.addAll(store.leases());
    View view =
        new View(
            host,
            terminal,
            leases,
            List.of(),
            LocalRuns.HERE.own(),
            new HostWatch(HostPorts.clock()));
    view.take(store);
    return view;
  }

  /**
   * Like {@link #of}, but fails instead of showing stale data if the daemon cannot read the store.
   */
  static View current(LocalHost host, Terminal terminal) throws Failure {
    Optional<StoreReport.Fault> fault = host.reported().flatMap(StoreReport::fault);
    if (fault.isPresent()) {
      throw fault.get().failure();
    }
    return of(host, terminal);
  }

  private static List<LeaseLine> runsBeside(LeaseDirectory directory) throws Failure {
    return directory.origin() == LeaseDirectory.Origin.NAMED ? List.of() : LeasesHere.ofRuns();
  }

  private void take(StoreReport store) {
    description = store.lockspace();
    readTime = store.readTime();
    hosts = store.hosts();
    shownIds =
        hosts.stream()
            .map(SeenHost::hostId)
            .filter(id -> !store.retired().contains(id))
            .collect(Collectors.toSet());
  }

  /**
   * Builds a view from the daemon's answers at the sanlock socket, for a lease directory that
   * cannot be read.
   */
  static View ofDaemon(LocalHost host, Terminal terminal) throws Failure {
    HostWatch nobody = new HostWatch(HostPorts.clock());
    View view = new View(host, terminal, LeasesHere.ofDaemon(host), List.of(), List.of(), nobody);
    view.hosts =
        host.daemon().joined().map(facts -> SeenHost.ofDaemon(facts, HostPorts.clock())).stream()
            .toList();
    view.shownIds = view.hosts.stream().map(SeenHost::hostId).collect(Collectors.toSet());
    return view;
  }

  /**
   * Opens the lease directory and reads the hosts once.
   *
   * @param host what is known of this host without the daemon's full report
   * @throws Failure if the directory or its lockspace cannot be read
   */
  public static View open(LocalHost host, Terminal terminal) throws Failure {
    return open(host, terminal, new HostWatch(HostPorts.clock()));
  }

  /** Like {@link #open(LocalHost, Terminal)}, with a watch that remembers earlier polls. */
  static View open(LocalHost host, Terminal terminal, HostWatch watch) throws Failure {
    LeaseDirectory directory = host.directory();
    if (!host.storageAnswers()) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "the storage of "
              + directory.shown()
              + " does not answer\n"
              + "Check that storage. \"leasehold status\" shows what this host's daemon knows"
              + " without it.");
    }
    List<LeaseLine> locals = runsBeside(directory);
    List<String> files =
        directory.isDefault() ? List.of() : LeaseDirectories.list(directory, HostPorts.storage());
    List<RunRecord> runs = directory.isDefault() ? List.of() : LocalRuns.HERE.own();
    View view = new View(host, terminal, locals, files, runs, watch);
    try {
      view.scan();
      return view;
    } catch (Failure e) {
      view.close();
      throw e;
    }
  }

  /**
   * Returns the view of an additional store, and fails instead of waiting if its storage answers
   * late.
   */
  static View ofStore(LocalHost host, Terminal terminal) throws Failure {
    LeaseDirectory store = host.directory();
    if (host.storage() != DaemonInquiry.Answering.SOON) {
      throw new Failure(ExitCode.IO_ERROR, "the storage of " + store.shown() + " does not answer");
    }
    View view = current(host, terminal);
    if (view.description.isEmpty()) {
      throw LeaseDirectories.notMounted(store);
    }
    return view;
  }

  private void scan() throws Failure {
    if (lockspace.isPresent()) {
      long start = HostPorts.clock().bootNanos();
      LockspaceImage image = lockspace.get().read();
      readTime = Optional.of(Duration.ofNanos(HostPorts.clock().bootNanos() - start));
      List<Slot> shown = image.notRetired(directory().store().records());
      description = Optional.of(image.describe(shown, HostPorts.clock().wallTime()));
      shownIds = shown.stream().map(Slot::hostId).collect(Collectors.toSet());
      hosts = image.used().stream().map(this::scan).toList();
    }
  }

  private SeenHost scan(Slot slot) {
    boolean isOwn =
        run(slot.record().resourceName().toString(), runs).isPresent()
            || host.hasWritten(new Member(slot.hostId(), slot.record().ownerGeneration()));
    return watch.judge(slot, isOwn, daemon().joined(), daemon().fireTimeout());
  }

  /** Finds the {@code leasehold run} whose delta lease has the owner name {@code signed}. */
  static Optional<RunRecord> run(String signed, List<RunRecord> runs) {
    return runs.stream().filter(run -> run.owner().equals(signed)).findFirst();
  }

  /**
   * The record of the {@code leasehold run} that has this host id, if it is this user's on this
   * machine.
   */
  public Optional<RunRecord> run(SeenHost seen) {
    return run(seen.signed(), runs);
  }

  /** This user's {@code leasehold run} records since the boot. */
  List<RunRecord> runs() {
    return runs;
  }

  public LeaseDirectory directory() {
    return host.directory();
  }

  /** What is known of this host without asking the storage. */
  public LocalHost host() {
    return host;
  }

  /** The answer of this host's daemon. */
  public DaemonAnswer daemon() {
    return host.daemon();
  }

  /**
   * The reader of the lockspace; empty if there is no lockspace, or if the hosts come from the
   * daemon's report.
   */
  public Optional<LockspaceAreaReader> lockspace() {
    return lockspace;
  }

  /** Describes the lockspace for people; empty if no lockspace was created yet. */
  Optional<String> description() {
    return description;
  }

  /** How long the last read of the lockspace took. */
  Optional<Duration> readTime() {
    return readTime;
  }

  /** The names of the directory's lease files; none if the view is that of the daemon's report. */
  List<String> leaseNames() {
    return files.stream().filter(LeaseName::is).toList();
  }

  /** How many leases the directory has, whether they were read or not. */
  int leaseCount() {
    return host.reported().map(StoreReport::leaseCount).orElseGet(() -> leaseNames().size());
  }

  /** Reads the lease in a file of the directory. */
  LeaseLine read(String file) {
    return leases.read(file);
  }

  /** Every host id that was ever used. */
  public List<SeenHost> hosts() {
    return hosts;
  }

  /** The hosts that have not left; with {@code all}, every host that is not retired. */
  public List<SeenHost> hosts(boolean all) {
    return hosts.stream()
        .filter(seen -> shownIds.contains(seen.hostId()))
        .filter(seen -> all || seen.liveness() != Liveness.LEFT)
        .toList();
  }

  /**
   * One record for each host that has not left, with the former records of that host that may still
   * have leases ({@link SeenHost#byHost}). With {@code all}, each record gets a row of its own.
   */
  SequencedMap<SeenHost, List<SeenHost>> rows(boolean all) {
    SequencedMap<SeenHost, List<SeenHost>> rows =
        new TreeMap<>(Comparator.comparingLong(SeenHost::hostId));
    Map<SeenHost, List<SeenHost>> byHost = SeenHost.byHost(hosts(true));
    for (SeenHost seen : hosts(all)) {
      if (all || byHost.containsKey(seen) || host.isDaemons(seen.member())) {
        rows.put(seen, all ? List.of() : byHost.getOrDefault(seen, List.of()));
      }
    }
    return rows;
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
   * Watches hosts until it is known whether they are alive.
   *
   * @return whether any host had to be watched
   */
  public boolean observe(Predicate<SeenHost> which) throws Failure {
    Optional<StoreReport> reported = host.reported();
    for (boolean hasWatched = false; ; hasWatched = true) {
      LongSummaryStatistics left =
          hosts.stream()
              .filter(
                  seen ->
                      seen.liveness() == Liveness.UNKNOWN && !seen.isDamaged() && which.test(seen))
              .mapToLong(seen -> seen.age().unresponsiveAfter() + 1 - seen.age().age())
              .summaryStatistics();
      boolean isUnreadable =
          host.reported().isPresent() && reported.filter(it -> it.fault().isEmpty()).isEmpty();
      if (left.getCount() == 0 || isUnreadable) {
        terminal.endProgress();
        return hasWatched;
      }
      terminal.progress(
          "at most "
              + Math.max(1, left.getMax())
              + " s left: watching whether the hosts renew their leases");
      HostPorts.pause().sleep(Duration.ofMillis(POLL_MILLIS));
      if (reported.isPresent()) {
        reported = LocalHost.ask(directory(), Detail.HOSTS).reported();
        reported.ifPresent(this::take);
      }
      scan();
    }
  }

  /** The lease with this name; empty if it has no file. */
  Optional<LeaseLine> lease(String name) {
    return locals.stream()
        .filter(line -> line.name().equals(name))
        .findFirst()
        .or(() -> files.contains(name) ? Optional.of(leases.read(name)) : Optional.empty());
  }

  /**
   * The leases in the directory, sorted by the names of their disks. They are read only once.
   *
   * @param withFree whether the leases that nobody holds are included
   */
  List<LeaseLine> leases(boolean withFree) {
    if (all.isEmpty()) {
      all =
          Stream.concat(locals.stream(), files.stream().filter(LeaseName::is).map(leases::read))
              .filter(line -> !line.forwarded())
              .sorted((one, other) -> one.title().compareTo(other.title()))
              .toList();
    }
    return withFree ? all : all.stream().filter(line -> state(line) != LeaseState.FREE).toList();
  }

  LeaseState state(LeaseLine lease) {
    return LeaseState.of(lease, this::holding);
  }

  /** Pairs a holder with the state of its host. */
  Holding holding(HolderLine holder) {
    Optional<SeenHost> seen = hostWithId(holder.hostId());
    boolean hasEnded = seen.isPresent() && host.hasEnded(holder, seen.get().member());
    return new Holding(holder, seen, hasEnded, HostPorts.clock().wallTime());
  }

  private Optional<SeenHost> hostWithId(long hostId) {
    for (SeenHost seen : hosts) {
      if (seen.hostId() == hostId) {
        return Optional.of(seen);
      }
    }
    return Optional.empty();
  }

  /** The current holders of a lease. */
  List<Holding> holders(LeaseLine lease) {
    return lease.holders().stream().map(this::holding).filter(Holding::holds).toList();
  }

  /**
   * The holders that are stuck on the creation lease of a device, and so block the creation of
   * other leases. A dead host does not count, because its lease can be taken over. This may wait
   * for {@link #GUARD_STUCK}.
   */
  List<Holding> stuckGuard() {
    String guard = directory().store().creationLease().orElse("");
    List<Holding> before = guard.isEmpty() ? List.of() : holdersNow(guard);
    if (before.isEmpty() || !HostPorts.pause().sleep(GUARD_STUCK)) {
      return List.of();
    }
    return holdersNow(guard).stream()
        .filter(one -> before.getFirst().holder().acquired() == one.holder().acquired())
        .filter(one -> one.host().filter(seen -> seen.liveness() == Liveness.DEAD).isEmpty())
        .toList();
  }

  /** Reads a lease anew, through the daemon if this view is that of its report. */
  private List<Holding> holdersNow(String name) {
    if (host.reported().isEmpty()) {
      return holders(read(name));
    }
    return LocalHost.ask(directory(), new LeaseQuery(List.of(name), Optional.empty()))
        .reported()
        .stream()
        .flatMap(store -> store.leases().stream())
        .filter(line -> line.name().equals(name))
        .flatMap(line -> holders(line).stream())
        .toList();
  }

  /** The report of this host's daemon, if this view is that of its primary store. */
  Optional<Report> clusterReport() {
    return daemon()
        .said()
        .flatMap(DaemonReport::report)
        .filter(report -> report.isPrimary(directory().lockspacePath()));
  }

  @Override
  public void close() {
    lockspace.ifPresent(LockspaceAreaReader::close);
  }
}
