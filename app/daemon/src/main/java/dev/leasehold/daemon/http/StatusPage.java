// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.hostdaemon.DaemonSpace;
import dev.leasehold.console.json.Json;
import dev.leasehold.console.json.JsonWriter;
import dev.leasehold.console.report.GuestText;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.Report;
import dev.leasehold.console.report.ReportJson;
import dev.leasehold.console.report.StoreText;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.daemon.status.DaemonView;
import dev.leasehold.daemon.status.GuestSource;
import dev.leasehold.daemon.status.HostStatus;
import dev.leasehold.daemon.status.StoreReport;
import dev.leasehold.daemon.verdict.DaemonStanding;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.Name;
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
 * What the status page shows at one moment. The JSON is described in docs/reference/metrics.md. It
 * has all hosts of the cluster, as their delta leases and their host records show them.
 */
final class StatusPage {
  /** The most holders on other hosts that are shown. A shared lease can have 2,000 holders. */
  private static final int MOST_HOLDERS = 4000;

  private final DaemonView daemon;
  private final List<HostRecord> records;
  private final Optional<GuestSource> guests;
  private final HostStatus status;
  private final EngineSnapshot state;
  private final Report report;
  private final DaemonStanding standing;
  private final Instant now;
  private final Map<Name, List<SeenHost>> hosts = new LinkedHashMap<>();

  private int hostsLeftOut;

  /**
   * @param records the host records of the primary store
   */
  StatusPage(
      DaemonView daemon,
      HostStatus status,
      List<HostRecord> records,
      Optional<GuestSource> guests) {
    this.daemon = daemon;
    this.guests = guests;
    this.records = records;
    this.status = status;
    this.state = status.state();
    this.report = status.report();
    this.standing = status.standing();
    this.now = status.now();
    for (LockspaceView view : state.lockspaces()) {
      List<SeenHost> all = status.hosts(view);
      List<SeenHost> named = daemon.named(view, all, state.lockspaces().size());
      hosts.put(view.spec().name(), named);
      hostsLeftOut += all.size() - named.size();
    }
  }

  String text() {
    List<Json> others = leasesOfOthers();
    List<String> notCurrent = notCurrent();
    // Leases are read only on demand, so only the guests' records name the disks in an outage.
    Map<UUID, List<String>> disks =
        guests.filter(_ -> !notCurrent.isEmpty()).map(GuestSource::recordedDisks).orElse(Map.of());
    return JsonWriter.line(
        new Json()
            .put("host", daemon.manager().config().shownHostName())
            .put("version", daemon.version())
            .put("time", now.toString())
            .put("clock", ClockTime.of(now, now))
            .put("verdict", status.verdict().json())
            .put("watchdog", standing.disks().watchdog().words())
            .put("watchdog_protects", standing.disks().watchdog().isSound())
            .put("lockspaces", state.lockspaces(), this::lockspace)
            .put("hosts_left_out", hostsLeftOut)
            .put("offline_hosts", report.offline(), this::offlineHost)
            .put("drained_hosts", drainedHosts())
            .put("not_current", notCurrent)
            .put("guests", report.guests(), guest -> guest(guest, disks))
            .put("leases", leases())
            .put("leases_of_others", others.stream().limit(MOST_HOLDERS).toList())
            .put(
                "lease_files_left_out",
                status.leftOut() + Math.max(0, others.size() - MOST_HOLDERS))
            .put("stopped", stopped())
            .put(
                "events",
                daemon.context().events().last(),
                event -> event.json().put("clock", ClockTime.of(event.at(), now))));
  }

  private Json offlineHost(Report.OfflineHost host) {
    return new Json().put("name", host.name()).put("since", ClockTime.of(host.since(), now));
  }

  private List<String> drainedHosts() {
    return report.problemsOf(ProblemKind.HOST_DRAINED).stream()
        .map(problem -> problem.get(Problem.Field.HOST))
        .toList();
  }

  /**
   * Returns a line for each store that cannot be read, with the cause and the age of the data that
   * the page shows instead.
   */
  private List<String> notCurrent() {
    Optional<Instant> recordsReadAt =
        guests
            .flatMap(GuestSource::guestsReadAt)
            .map(at -> now.minusNanos(daemon.clock().bootNanos() - at));
    List<String> lines = new ArrayList<>();
    for (StoreReport store : status.stores()) {
      boolean hasRecords = Path.of(store.address().lockspacePath()).equals(daemon.lockspace());
      store
          .staleness(recordsReadAt.filter(_ -> hasRecords).or(store::readAt), now)
          .ifPresent(lines::add);
    }
    return lines;
  }

  private Json guest(Report.Guest guest, Map<UUID, List<String>> recordedDisks) {
    return ReportJson.encodeGuest(guest)
        .put("recorded_disks", guest.uuid().map(recordedDisks::get).orElse(List.of()))
        .put("state_words", GuestText.state(guest, now))
        .put("disks_words", GuestText.disks(guest))
        .put("ha_words", GuestText.ha(guest));
  }

  /**
   * What a host has published in the primary store. A record counts only if it has the generation
   * of the host's delta lease. In other lockspaces, a host is recognized by its owner name.
   */
  private Optional<HostFacts> published(LockspaceView view, SeenHost host) {
    Stream<SeenHost> inPrimary =
        isPrimary(view)
            ? Stream.of(host)
            : state.lockspaces().stream()
                .filter(this::isPrimary)
                .flatMap(primary -> hosts.getOrDefault(primary.spec().name(), List.of()).stream())
                .filter(other -> other.signed().equals(host.signed()));
    return inPrimary
        .filter(seen -> seen.liveness() != Liveness.LEFT)
        .flatMap(seen -> records.stream().filter(record -> record.member().equals(seen.member())))
        .map(HostRecord::facts)
        .findFirst();
  }

  private boolean isPrimary(LockspaceView view) {
    return Path.of(view.spec().path()).equals(daemon.lockspace());
  }

  private Json lockspace(LockspaceView view) {
    DaemonSpace space = DaemonSpace.of(view, daemon.clock().monotonicSeconds());
    List<SeenHost> all = hosts.getOrDefault(view.spec().name(), List.of());
    Map<SeenHost, List<SeenHost>> rows = SeenHost.byHost(all);
    return new Json()
        .put("name", space.name())
        .put("path", space.path())
        .put("store", StoreText.path(space.name(), space.path()))
        .put("host_id", space.hostId())
        .put("health", space.health())
        .put("io_timeout", space.ioTimeout())
        .put("remaining_seconds", view.remaining().toMillis() / 1000.0)
        .put("renewed_seconds_ago", space.unrenewed().toSeconds())
        .put("hosts", all, host -> host(view, host, rows))
        .put("renewals", renewals(view));
  }

  /**
   * @param rows the result of {@link SeenHost#byHost} for the lockspace
   */
  private Json host(LockspaceView view, SeenHost host, Map<SeenHost, List<SeenHost>> rows) {
    boolean own = host.hostId() == view.spec().hostId();
    Optional<HostFacts> facts = published(view, host);
    return host.json()
        .put("name", own ? daemon.manager().config().shownHostName() : host.name())
        .put("own", own)
        .put("listed", own || rows.containsKey(host))
        .put("of_run", HostNames.isRun(host.signed()))
        .put(
            "former",
            rows.getOrDefault(host, List.of()).stream()
                .filter(former -> former.hostId() != view.spec().hostId())
                .map(former -> former.asFormer(now))
                .toList())
        .put(
            "silence",
            Optional.of(host)
                .filter(SeenHost::isUnresponsive)
                .map(
                    unresponsive ->
                        unresponsive.age().describeUnresponsive("its disks are free", now)))
        .put("version", own ? Optional.of(daemon.version()) : facts.map(HostFacts::version))
        .put(
            "watchdog_protects",
            own
                ? Optional.of(standing.disks().watchdog().isSound())
                : facts.map(HostFacts::hasWatchdog))
        .put("room_mib", facts.map(it -> Math.max(0, it.room())));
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
  private List<Json> stopped() {
    List<Json> stopped = new ArrayList<>();
    for (LossReport loss : status.missing()) {
      for (LossReport.Stopped holder : loss.holders()) {
        stopped.add(
            new Json()
                .put("name", holder.label().inWords())
                .put("pid", holder.process().pid())
                .put("time", loss.at().toString())
                .put("clock", ClockTime.of(loss.at(), now))
                .put("fate", standing.disks().outcomes().of(holder)));
      }
    }
    return stopped;
  }

  private List<Json> leases() {
    Map<Long, HolderSnapshot> holders =
        state.resources().holders().stream()
            .collect(Collectors.toMap(holder -> holder.id().number(), holder -> holder));
    return state.resources().leases().stream()
        .map(
            lease ->
                new Json()
                    .put("lockspace", lease.where().id().lockspace().toString())
                    .put("lease", lease.where().id().resource().toString())
                    .put("disk", lease.diskPath().orElse(""))
                    .put("mode", lease.mode())
                    .put("state", lease.state())
                    .put("lver", lease.lver())
                    .put("holders", lease.holders(), share -> holder(share, holders)))
        .toList();
  }

  private static Json holder(LeaseSnapshot.Share share, Map<Long, HolderSnapshot> holders) {
    Optional<HolderSnapshot> holder = Optional.ofNullable(holders.get(share.holder().number()));
    return new Json()
        .put("pid", share.pid())
        .put("name", holder.map(one -> one.label().inWords()).orElse(""))
        .put("being_stopped", holder.filter(one -> one.killAttempts() > 0).isPresent());
  }

  /** The leases that other hosts hold, or have never released. */
  private List<Json> leasesOfOthers() {
    List<Json> others = new ArrayList<>();
    for (StoreReport store : status.stores()) {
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
              .ifPresent(host -> others.add(other(store, lease, holder, host)));
        }
      }
    }
    return others;
  }

  private static Json other(StoreReport store, LeaseLine lease, HolderLine holder, SeenHost host) {
    // An unresponsive host keeps its leases as a live one does.
    Liveness state = host.liveness() == Liveness.UNRESPONSIVE ? Liveness.ALIVE : host.liveness();
    return new Json()
        .put("lockspace", store.address().lockspace())
        .put("lease", lease.name())
        .put("disk", lease.disk().orElse(""))
        .put("mode", holder.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE)
        .put("host_id", holder.hostId())
        .put(
            "host",
            HostNames.best(Optional.of(host.signed()), holder.note().map(HolderNote::hostName))
                .orElse(""))
        .put("state", state)
        .put("pid", holder.note().map(HolderNote::pid).orElse(0L))
        .put("name", holder.label().map(HolderLabel::inWords).orElse(""));
  }
}
