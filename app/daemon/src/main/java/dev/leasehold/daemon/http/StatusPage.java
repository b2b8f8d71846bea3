// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.hostdaemon.DaemonSpace;
import dev.leasehold.console.json.Json;
import dev.leasehold.console.json.JsonWriter;
import dev.leasehold.console.report.GuestText;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.Report;
import dev.leasehold.console.report.ReportJson;
import dev.leasehold.daemon.http.RemoteLeaseScanner.HolderState;
import dev.leasehold.daemon.http.RemoteLeaseScanner.RemoteLease;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.daemon.verdict.DaemonStanding;
import dev.leasehold.daemon.verdict.HostStanding;
import dev.leasehold.daemon.verdict.RecordedGuests;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.daemon.verdict.StopOutcomes;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.Name;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What the status page shows at one moment. The JSON is described in docs/reference/metrics.md. It
 * has all hosts of the cluster, as their delta leases and their host records show them.
 */
final class StatusPage {
  private final DaemonView daemon;
  private final List<HostRecord> records;
  private final List<RemoteLease> others;
  private final int leftOut;
  private final EngineSnapshot state;
  private final Report report;
  private final DaemonStanding standing;
  private final Instant now;
  private final Map<Name, List<SeenHost>> hosts = new LinkedHashMap<>();

  /** Guests that hold a lease on a host that is not dead. A start that was refused holds none. */
  private final Set<String> withLeases;

  private int hostsLeftOut;

  /** Guests that were stopped here, and that nobody has started since. */
  private final List<LossReport> missing;

  /**
   * @param records the host records of the primary store
   */
  StatusPage(DaemonView daemon, RemoteLeaseScanner scanner, List<HostRecord> records) {
    this.daemon = daemon;
    this.records = records;
    // read before held(), because a round of the scan may end in between
    boolean isComplete = scanner.isComplete();
    this.others = scanner.held();
    this.leftOut = scanner.leftOut();
    this.state = daemon.manager().state();
    this.report = daemon.context().report().get();
    this.standing = daemon.standing(state, report);
    this.now = daemon.clock().wallTime();
    for (LockspaceView view : state.lockspaces()) {
      List<SeenHost> all = daemon.hosts(view);
      List<SeenHost> named = daemon.named(view, all, state.lockspaces().size());
      hosts.put(view.spec().name(), named);
      hostsLeftOut += all.size() - named.size();
    }
    Set<String> running = running(_ -> true);
    Set<HolderId> holders =
        state.resources().leases().stream()
            .filter(LeaseSnapshot::granted)
            .flatMap(lease -> lease.holders().stream())
            .map(LeaseSnapshot.Share::holder)
            .collect(Collectors.toSet());
    this.withLeases = running(holder -> holders.contains(holder.id()));
    // While this host's leases are lost, it cannot read those of other hosts.
    boolean isKnown = isComplete || HostStanding.openLoss(standing.losses()).isPresent();
    this.missing =
        HostStanding.missing(
            standing.losses(),
            standing.disks().outcomes(),
            (guest, _) -> !isKnown || running.contains(guest),
            now);
  }

  /**
   * Returns the names of the guests that run on any host. A holder on this host counts only if it
   * passes {@code counts}.
   */
  private Set<String> running(Predicate<HolderSnapshot> counts) {
    Stream<HolderLabel> ours =
        state.resources().holders().stream()
            .filter(holder -> holder.killAttempts() == 0 && counts.test(holder))
            .map(HolderSnapshot::label);
    Stream<HolderLabel> theirs =
        others.stream()
            .filter(one -> one.state() != HolderState.DEAD)
            .map(one -> HolderLabel.ofWords(one.holding().who().orElse("")));
    return Stream.concat(ours, theirs)
        .filter(HolderLabel::guest)
        .map(HolderLabel::name)
        .collect(Collectors.toSet());
  }

  String text() {
    return JsonWriter.line(
        new Json()
            .put("host", daemon.manager().config().shownHostName())
            .put("version", daemon.version())
            .put("time", now.toString())
            .put("clock", ClockTime.of(now, now))
            .put("verdict", verdict().json())
            .put("watchdog", standing.disks().watchdog().words())
            .put("watchdog_protects", standing.disks().watchdog().isSound())
            .put("lockspaces", state.lockspaces(), this::lockspace)
            .put("hosts_left_out", hostsLeftOut)
            .put("offline_hosts", report.offline(), this::offlineHost)
            .put("drained_hosts", drainedHosts())
            .put("guests", report.guests(), this::guest)
            .put("leases", leases())
            .put("leases_of_others", others, StatusPage::other)
            .put("lease_files_left_out", leftOut)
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

  private Json guest(Report.Guest guest) {
    return ReportJson.encodeGuest(guest)
        .put("state_words", GuestText.state(guest, now))
        .put("disks_words", GuestText.disks(guest))
        .put("ha_words", GuestText.ha(guest));
  }

  /** The verdict at the top of the page. */
  private StatusVerdict verdict() {
    StatusVerdict own = standing.verdict(now);
    if (own.isAlarming()) {
      return own;
    }
    List<StatusVerdict> matters = new ArrayList<>();
    hosts.forEach((lockspace, seen) -> matters.addAll(gone(lockspace, seen)));
    StopOutcomes outcomes = standing.disks().outcomes();
    List<LossReport> withoutHa =
        HostStanding.missing(
            missing.reversed(), outcomes, (guest, _) -> recorded().hasHa(guest), now);
    matters.addAll(HostStanding.stopped(withoutHa, outcomes, now));
    return own.amid(matters);
  }

  private RecordedGuests recorded() {
    return new RecordedGuests(Optional.of(report));
  }

  private List<StatusVerdict> gone(Name lockspace, List<SeenHost> seen) {
    return SeenHost.gone(
        seen, host -> isOwn(lockspace, host), host -> guests(lockspace, host), recorded(), now);
  }

  /** The guests whose disks are leased to a host. */
  private HolderNames guests(Name lockspace, SeenHost host) {
    HolderNames guests = new HolderNames();
    for (RemoteLease one : others) {
      LeaseHolder holding = one.holding();
      Optional<HolderLabel> label = holding.who().map(HolderLabel::ofWords);
      boolean hasMoved =
          one.state() == HolderState.DEAD
              && label.filter(it -> it.guest() && withLeases.contains(it.name())).isPresent();
      if (one.lease().lockspace().sameName(lockspace)
          && holding.hostId() == host.hostId()
          && holding.generation() == host.generation()
          && host.isDownWith(holding.mode() == HoldMode.SHARED, label, hasMoved)) {
        guests.add(
            holding.pid().orElse(0),
            label,
            holding.disk().orElse(one.lease().resource().toString()));
      }
    }
    return guests;
  }

  /**
   * Whether a record is this host's. The name is no proof, since another host may have the same.
   */
  private boolean isOwn(Name lockspace, SeenHost host) {
    return state.lockspaces().stream()
            .map(LockspaceView::spec)
            .anyMatch(spec -> spec.name().equals(lockspace) && spec.hostId() == host.hostId())
        || standing.losses().stream()
            .filter(loss -> loss.lockspace().equals(lockspace.toString()))
            .flatMap(loss -> loss.member().stream())
            .anyMatch(host.member()::equals);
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
    return new Json()
        .put("name", space.name())
        .put("path", space.path())
        .put("host_id", space.hostId())
        .put("health", space.health())
        .put("io_timeout", space.ioTimeout())
        .put("remaining_seconds", view.remaining().toMillis() / 1000.0)
        .put("renewed_seconds_ago", space.unrenewed().toSeconds())
        .put("hosts", hosts.getOrDefault(view.spec().name(), List.of()), host -> host(view, host))
        .put("renewals", renewals(view));
  }

  private Json host(LockspaceView view, SeenHost host) {
    boolean own = host.hostId() == view.spec().hostId();
    Optional<HostFacts> facts = published(view, host);
    return host.json()
        .put("name", own ? daemon.manager().config().shownHostName() : host.name())
        .put("own", own)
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
    for (LossReport loss : missing) {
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

  private static Json other(RemoteLease held) {
    LeaseHolder holding = held.holding();
    return new Json()
        .put("lockspace", held.lease().lockspace().toString())
        .put("lease", held.lease().resource().toString())
        .put("disk", holding.disk().orElse(""))
        .put("mode", holding.mode())
        .put("host_id", holding.hostId())
        .put("host", holding.hostName().orElse(""))
        .put("state", held.state())
        .put("pid", holding.pid().orElse(0))
        .put("name", holding.who().orElse(""));
  }
}
