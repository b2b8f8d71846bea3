// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.ha.placement.HostLoad;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.Account;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.GuestText;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.StoreText;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.status.FullReport;
import dev.leasehold.report.status.GuestSource;
import dev.leasehold.report.status.Headline;
import dev.leasehold.report.status.HostStatus;
import dev.leasehold.report.status.StoreReport;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.report.verdict.StopOutcome;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What the status page shows at one moment, in Cockpit or at the HTTP listener. It has all hosts of
 * the cluster, as their delta leases and their host records show them.
 */
final class PageReport {
  /** The most holders on other hosts that are shown. A shared lease can have 2,000 holders. */
  private static final int MAX_HOLDERS = 4000;

  private final DaemonView daemon;
  private final List<HostRecord> records;
  private final Optional<GuestSource> guests;
  private final HostStatus status;
  private final EngineSnapshot state;
  private final Report report;
  private final DaemonWatchdog watchdog;
  private final Instant now;
  private final Map<Name, List<SeenHost>> hosts = new LinkedHashMap<>();

  private int hostsLeftOut;

  /** Who asks for the report (docs/reference/security.md). */
  enum Audience {
    /** A client of the HTTP listener, who gets the events of this host. */
    LISTENER,

    /** An unprivileged client of the daemon's socket, such as QEMU's user. It gets no events. */
    SOCKET_GROUP,

    /** Root at the daemon's socket, who also gets what the page needs for links and actions. */
    ROOT;

    static Audience atSocket(int uid) {
      return uid == Account.ROOT.uid() ? ROOT : SOCKET_GROUP;
    }
  }

  record Page(
      String host,
      String version,
      Instant time,
      String clock,
      Headline.AsJson verdict,
      List<Problem> problems,
      List<ProblemRow> problemLines,
      Optional<SealedHosts> cluster,
      String watchdog,
      boolean watchdogProtects,
      List<LockspaceRow> lockspaces,
      int hostsLeftOut,
      List<OfflineRow> offlineHosts,
      List<String> drainedHosts,
      List<String> notCurrent,
      List<GuestRow> guests,
      List<OwnLease> leases,
      List<OtherLease> leasesOfOthers,
      int leaseFilesLeftOut,
      List<StoppedRow> stopped,
      List<EventRow> events) {}

  /**
   * @param mute the operands of {@code leasehold mute}; empty if the problem cannot be muted
   */
  record ProblemRow(
      Headline.Level level,
      String words,
      Optional<String> remedy,
      boolean muted,
      Optional<List<String>> mute) {}

  record SealedHosts(List<HostLoad> hosts) {}

  record LockspaceRow(
      String name,
      String path,
      String store,
      long hostId,
      DaemonSpace.Health health,
      int ioTimeout,
      double remainingSeconds,
      long renewedSecondsAgo,
      List<HostRow> hosts,
      List<List<Number>> renewals) {}

  record HostRow(
      @JsonUnwrapped SeenHost.AsJson host,
      boolean own,
      boolean listed,
      boolean ofRun,
      List<String> former,
      Optional<String> silence,
      Optional<String> version,
      Optional<Boolean> watchdogProtects,
      Optional<Long> roomMib) {}

  record OfflineRow(String name, String since) {}

  record GuestRow(
      @JsonUnwrapped Report.Guest guest,
      List<String> recordedDisks,
      String stateWords,
      String disksWords,
      String haWords) {}

  record OwnLease(
      String lockspace,
      String lease,
      String disk,
      HoldMode mode,
      ResourceState state,
      long lver,
      List<OwnHolder> holders) {}

  record OwnHolder(int pid, String name, boolean beingStopped) {}

  record OtherLease(
      String lockspace,
      String lease,
      String disk,
      HoldMode mode,
      long hostId,
      String host,
      Liveness state,
      long pid,
      String name) {}

  record StoppedRow(String name, int pid, Instant time, String clock, StopOutcome fate) {}

  record EventRow(@JsonUnwrapped DaemonEvent.AsJson content, String clock) {}

  /**
   * @param records the host records of the lease store
   */
  PageReport(
      DaemonView daemon,
      HostStatus status,
      List<HostRecord> records,
      Optional<GuestSource> guests) {
    this.daemon = daemon;
    this.guests = guests;
    this.records = records;
    this.status = status;
    this.state = daemon.manager().state();
    this.report = status.report().orElseThrow();
    this.watchdog = daemon.standing(state, report).disks().watchdog();
    this.now = status.now();
    for (LockspaceView view : state.lockspaces()) {
      List<SeenHost> all = hostsOf(view);
      List<SeenHost> named = daemon.named(view, all, state.lockspaces().size());
      hosts.put(view.spec().name(), named);
      hostsLeftOut += all.size() - named.size();
    }
  }

  private List<SeenHost> hostsOf(LockspaceView view) {
    StoreReport store = status.store();
    if (store.address().lockspacePath().equals(view.spec().path())) {
      return store.notRetired();
    }
    return daemon.hosts(view);
  }

  Page shownTo(Audience audience) {
    List<OtherLease> others = leasesOfOthers();
    List<String> notCurrent = notCurrent();
    List<Problem> problems = status.problems();
    // Leases are read only on demand, so only the guests' records name the disks in an outage.
    Map<UUID, List<String>> disks =
        guests.filter(_ -> !notCurrent.isEmpty()).map(GuestSource::recordedDisks).orElse(Map.of());
    List<DaemonEvent> events =
        audience == Audience.SOCKET_GROUP ? List.of() : daemon.context().events().last();
    return new Page(
        daemon.manager().config().shownHostName(),
        daemon.version(),
        now,
        ClockTime.of(now, now),
        status.headline(problems).json(),
        problems,
        ProblemText.lines(problems).stream().map(PageReport::problemRow).toList(),
        guests
            .filter(_ -> audience == Audience.ROOT)
            .map(GuestSource::hostLoads)
            .filter(loads -> !loads.isEmpty())
            .map(SealedHosts::new),
        watchdog.description(),
        watchdog.isEffective(),
        state.lockspaces().stream().map(this::lockspace).toList(),
        hostsLeftOut,
        report.offline().stream().map(this::offlineHost).toList(),
        drainedHosts(),
        notCurrent,
        report.guests().stream().map(guest -> guest(guest, disks)).toList(),
        leases(),
        others.stream().limit(MAX_HOLDERS).toList(),
        status.leftOut() + Math.max(0, others.size() - MAX_HOLDERS),
        stopped(),
        events.stream().map(it -> new EventRow(it.json(), ClockTime.of(it.at(), now))).toList());
  }

  static ProblemRow problemRow(ProblemText.Line line) {
    Problem problem = line.problem();

    boolean hasMute =
        problem.kind().canBeMuted() && (problem.needsAttention() || problem.isMuted());
    return new ProblemRow(
        Headline.levelOf(problem),
        ProblemText.message(problem),
        ProblemText.action(problem),
        problem.isMuted(),
        Optional.of(List.of(problem.kind().text(), problem.subject())).filter(_ -> hasMute));
  }

  private OfflineRow offlineHost(Report.OfflineHost host) {
    return new OfflineRow(host.name(), ClockTime.of(host.since(), now));
  }

  private List<String> drainedHosts() {
    return report.problemsOf(ProblemKind.HOST_DRAINED).stream()
        .map(problem -> problem.get(Problem.Field.HOST))
        .toList();
  }

  /**
   * Returns a line if the store cannot be read, with the cause and the age of the data that the
   * page shows instead.
   */
  private List<String> notCurrent() {
    Optional<Instant> recordsReadAt =
        guests
            .flatMap(GuestSource::guestsReadAt)
            .map(at -> now.minusNanos(daemon.clock().bootNanos() - at));
    StoreReport store = status.store();
    return store.staleness(recordsReadAt.or(store::readAt), now).stream().toList();
  }

  private GuestRow guest(Report.Guest guest, Map<UUID, List<String>> recordedDisks) {
    return new GuestRow(
        guest,
        guest.uuid().map(recordedDisks::get).orElse(List.of()),
        GuestText.state(guest, now),
        GuestText.disks(guest),
        GuestText.ha(guest));
  }

  /**
   * What a host has published in the lease store. A record counts only if it has the generation of
   * the host's delta lease. In other lockspaces, a host is recognized by its owner name.
   */
  private Optional<HostFacts> published(LockspaceView view, SeenHost host) {
    Stream<SeenHost> inStore =
        isLeaseStore(view)
            ? Stream.of(host)
            : state.lockspaces().stream()
                .filter(this::isLeaseStore)
                .flatMap(store -> hosts.getOrDefault(store.spec().name(), List.of()).stream())
                .filter(other -> other.signed().equals(host.signed()));
    return inStore
        .filter(seen -> seen.liveness() != Liveness.LEFT)
        .flatMap(seen -> records.stream().filter(record -> record.member().equals(seen.member())))
        .map(HostRecord::facts)
        .findFirst();
  }

  private boolean isLeaseStore(LockspaceView view) {
    return Path.of(view.spec().path()).equals(daemon.lockspace());
  }

  private LockspaceRow lockspace(LockspaceView view) {
    DaemonSpace space = DaemonSpace.of(view, daemon.clock().monotonicSeconds());
    List<SeenHost> all = hosts.getOrDefault(view.spec().name(), List.of());
    Map<SeenHost, List<SeenHost>> rows = SeenHost.byHost(all);
    return new LockspaceRow(
        space.name(),
        space.path(),
        StoreText.path(space.name(), space.path()),
        space.hostId(),
        space.health(),
        space.ioTimeout(),
        view.remaining().toMillis() / 1000.0,
        space.unrenewed().toSeconds(),
        all.stream().map(host -> host(view, host, rows)).toList(),
        renewals(view));
  }

  /**
   * @param rows the result of {@link SeenHost#byHost} for the lockspace
   */
  private HostRow host(LockspaceView view, SeenHost host, Map<SeenHost, List<SeenHost>> rows) {
    boolean own = host.hostId() == view.spec().hostId();
    Optional<HostFacts> facts = published(view, host);
    return new HostRow(
        host.json(own ? daemon.manager().config().shownHostName() : host.name()),
        own,
        own || rows.containsKey(host),
        HostNames.isRun(host.signed()),
        rows.getOrDefault(host, List.of()).stream()
            .filter(former -> former.hostId() != view.spec().hostId())
            .map(former -> former.asFormer(now))
            .toList(),
        Optional.of(host)
            .filter(SeenHost::isUnresponsive)
            .map(
                unresponsive -> unresponsive.age().describeUnresponsive("its disks are free", now)),
        own ? Optional.of(daemon.version()) : facts.map(HostFacts::version),
        own ? Optional.of(watchdog.isEffective()) : facts.map(HostFacts::hasWatchdog),
        facts.map(it -> Math.max(0, it.room())));
  }

  /**
   * For each renewal: its age in seconds, its read and write times in milliseconds, and the
   * failures after it.
   */
  private List<List<Number>> renewals(LockspaceView view) {
    long seconds = daemon.clock().monotonicSeconds();
    return daemon.renewals(view).stream()
        .map(
            record ->
                List.<Number>of(
                    seconds - record.timestamp(),
                    record.readTime().toNanos() / 1e6,
                    record.writeTime().toNanos() / 1e6,
                    record.nextTimeouts() + record.nextErrors()))
        .toList();
  }

  /** Guests that lost their leases here, and that nobody has started since. */
  private List<StoppedRow> stopped() {
    List<StoppedRow> stopped = new ArrayList<>();
    for (FullReport.Loss loss : status.missing()) {
      for (FullReport.StoppedHolder holder : loss.holders()) {
        stopped.add(
            new StoppedRow(
                holder.label().describe(),
                holder.pid(),
                loss.at(),
                ClockTime.of(loss.at(), now),
                holder.outcome()));
      }
    }
    return stopped;
  }

  private List<OwnLease> leases() {
    Map<Long, HolderSnapshot> holders =
        state.resources().holders().stream()
            .collect(Collectors.toMap(holder -> holder.id().number(), holder -> holder));
    return state.resources().leases().stream()
        .map(
            lease ->
                new OwnLease(
                    lease.where().id().lockspace().toString(),
                    lease.where().id().resource().toString(),
                    lease.diskPath().orElse(""),
                    lease.mode(),
                    lease.state(),
                    lease.lver(),
                    lease.holders().stream().map(share -> holder(share, holders)).toList()))
        .toList();
  }

  private static OwnHolder holder(LeaseSnapshot.Share share, Map<Long, HolderSnapshot> holders) {
    Optional<HolderSnapshot> holder = Optional.ofNullable(holders.get(share.holder().number()));
    return new OwnHolder(
        share.pid(),
        holder.map(one -> one.label().describe()).orElse(""),
        holder.filter(one -> one.killAttempts() > 0).isPresent());
  }

  /** The leases that other hosts hold, or have never released. */
  private List<OtherLease> leasesOfOthers() {
    List<OtherLease> others = new ArrayList<>();
    StoreReport store = status.store();
    Set<Long> own =
        state.lockspaces().stream()
            .filter(view -> view.spec().path().equals(store.address().lockspacePath()))
            .map(view -> view.spec().hostId())
            .collect(Collectors.toSet());
    for (LeaseLine lease : store.leases()) {
      for (HolderLine holder : lease.holders()) {
        store
            .content()
            .hostOf(holder)
            .filter(host -> !own.contains(host.hostId()))
            // A host that is gone leaves its shared-mode flag in the lease
            // (docs/decisions/0031-dead-sharers-sectors-stay.md).
            .filter(host -> !holder.shared() || host.liveness() != Liveness.DEAD)
            .ifPresent(host -> others.add(other(lease, holder, host)));
      }
    }
    return others;
  }

  private static OtherLease other(LeaseLine lease, HolderLine holder, SeenHost host) {
    // An unresponsive host keeps its leases as a live one does.
    Liveness state = host.liveness() == Liveness.UNRESPONSIVE ? Liveness.ALIVE : host.liveness();
    return new OtherLease(
        LeaseholdConfig.LOCKSPACE,
        lease.name(),
        lease.disk().orElse(""),
        holder.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE,
        holder.hostId(),
        HostNames.best(Optional.of(host.signed()), holder.note().map(HolderNote::hostName))
            .orElse(""),
        state,
        holder.note().map(HolderNote::pid).orElse(0L),
        holder.label().map(HolderLabel::describe).orElse(""));
  }
}
