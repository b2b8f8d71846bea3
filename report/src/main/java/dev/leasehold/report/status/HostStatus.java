// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Clock;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.status.StatusDocument.Loss;
import dev.leasehold.report.status.StoreReport.Fault;
import dev.leasehold.report.status.StoreScanner.Head;
import dev.leasehold.report.status.StoreScanner.Scan;
import dev.leasehold.report.verdict.HostStanding;
import dev.leasehold.report.verdict.LeaseUsage;
import dev.leasehold.report.verdict.ProblemList;
import dev.leasehold.report.verdict.RecordedGuests;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.report.verdict.StopOutcome;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Combines what this host knows with what was read from its lease store, and lists the problems
 * that follow. Creating this snapshot touches no storage.
 */
public final class HostStatus {
  private final HostKnowledge host;
  private final RecordedGuests recorded;
  private final long bootNanos;
  private final Instant now;
  private final Scan scan;
  private final StoreReport store;

  HostStatus(HostKnowledge host, StoreScanner scanner, ScanMode mode, Clock clock) {
    this.host = host;
    this.recorded = new RecordedGuests(host.report());
    this.bootNanos = clock.bootNanos();
    this.now = clock.wallTime();
    this.scan = scanner.scan();
    this.store = reportOf(host.store(), mode);
  }

  /** Returns what is known of the lease store. */
  StoreReport store() {
    return store;
  }

  /** Returns the names of all leases in the store. */
  List<String> leaseNames() {
    return scan.head().map(Head::names).orElse(List.of());
  }

  private StoreReport reportOf(LeaseDirectory directory, ScanMode mode) {
    Optional<DaemonSpace> here = host.facts().flatMap(DaemonReport::here);
    List<SeenHost> hosts = host.hosts(scan.hosts());
    Optional<Fault> fault =
        host.mayRead() ? scan.fault() : Optional.of(Fault.hanging(directory.path()));
    Optional<Instant> readAt =
        Stream.concat(
                scan.lastSuccess().map(this::wallTime).stream(),
                here.map(space -> now.minus(space.unrenewed())).stream())
            .max(Comparator.naturalOrder());

    String path = here.map(DaemonSpace::path).orElse(directory.lockspacePath());
    return new StoreReport(
        directory.address(),
        here,
        scan.head().flatMap(Head::lockspace),
        hosts,
        ids(hosts, it -> host.hasWritten(it.member(), it.signed()) || wasLostHere(it, path)),
        // A host id that is renewed again belongs to a new member, which is not retired.
        ids(hosts, it -> scan.retired().contains(it.hostId()) && it.liveness() != Liveness.ALIVE),
        readAt.filter(_ -> mode == ScanMode.DAEMON || fault.isPresent()),
        leaseNames().size(),
        host.leases(scan.leases()),
        fault);
  }

  /**
   * Whether this host has lost that delta lease. In a lockspace that was created anew, only the
   * name tells another host with the same id and generation apart. Fencing replaces that name.
   */
  private boolean wasLostHere(SeenHost seen, String lockspacePath) {
    return LossReport.wasMember(seen.member(), lockspacePath, host.losses())
        && (seen.age().heartbeat().mark() == Heartbeat.Mark.FENCED
            || host.facts().stream()
                .allMatch(it -> HostNames.displayName(it.hostName()).equals(seen.name())));
  }

  private static Set<Long> ids(List<SeenHost> hosts, Predicate<SeenHost> which) {
    return hosts.stream().filter(which).map(SeenHost::hostId).collect(Collectors.toSet());
  }

  private Instant wallTime(long atBootNanos) {
    return now.minusNanos(bootNanos - atBootNanos);
  }

  // ---- the problems ----

  /** Whether every lease was read lately. */
  boolean isComplete() {
    return scan.isComplete();
  }

  /** Whether the problems depend on the leases of other hosts. */
  boolean mayGuestsBeDown() {
    return store.mayGuestsBeDown(host.losses(), now);
  }

  /**
   * Returns the problems of the guests that were stopped here, and that nobody has started since.
   */
  private List<Problem> stoppedGuests() {
    // A host that has lost its leases cannot read other hosts' leases, so it awaits no full scan.
    if (!isComplete() && HostStanding.openLoss(host.losses()).isEmpty()) {
      return List.of();
    }
    return HostStanding.stopped(
        host.losses(),
        host.outcomes(),
        (guest, at) ->
            recorded.hasHa(guest) || recorded.isDeleted(guest) || store.hasAcquiredLease(guest, at),
        now);
  }

  private Loss lossOf(LossReport loss, LossReport.Stopped holder) {
    boolean isOver = loss.over().isPresent();
    int pid = holder.process().pid();
    StopOutcome outcome = host.outcomes().of(holder);
    return new Loss(loss.at(), loss.why(), isOver, pid, holder.label(), outcome, holder.ended());
  }

  /** Returns this host's problems and those that the store shows, the most urgent first. */
  private List<Problem> problems() {
    List<Problem> own = host.problems(store.hangs(), now);
    // A host in danger may not have read the store, and other hosts may only seem unresponsive.
    boolean isInDanger = own.stream().anyMatch(it -> it.isDanger() && it.needsAttention());
    List<Problem> found = new ArrayList<>(isInDanger ? List.of() : problemsInStore());
    host.report().map(Report::problemsOfOthers).ifPresent(found::addAll);
    return ProblemList.merge(own, found);
  }

  /** Returns the daemon's report, if the store is that of its cluster. */
  private Optional<Report> cluster() {
    return host.report().filter(it -> it.hasStoreAt(store.address().lockspacePath()));
  }

  private List<Problem> problemsInStore() {
    String path = store.address().path();
    if (store.fault().isPresent() && !isFaultExplained()) {
      String cause = store.fault().get().failure().firstLine();
      return List.of(ProblemKind.STORE_UNREADABLE.ofStore(path).because(cause));
    }
    List<Problem> found = new ArrayList<>(store.ofGoneHosts(this::isOwn, recorded, now));
    found.addAll(stoppedGuests());
    if (store.fault().isEmpty() && !scan.isComplete() && mayGuestsBeDown()) {
      found.add(ProblemKind.LEASES_UNREAD.ofStore(path));
    }
    return List.copyOf(found);
  }

  /** Whether a problem of this host's lockspace already tells why the store was not read. */
  private boolean isFaultExplained() {
    LeaseUsage usage = host.usage(store.hangs());
    return usage.isProtected() ? store.hangs() : usage.equals(LeaseUsage.NOT_RENEWING);
  }

  /**
   * Whether a delta lease is this host's, or is just being taken by it. Names are not compared,
   * because two hosts may share a name.
   */
  private boolean isOwn(SeenHost seen) {
    String path = store.address().lockspacePath();
    return store.own().contains(seen.hostId())
        || StatusDocument.DaemonState.of(host).lockspaces().stream()
            .anyMatch(it -> it.path().equals(path) && it.hostId() == seen.hostId());
  }

  // ---- the answer to a command ----

  /** Whether a command lists the leases of all hosts. */
  boolean listsAllLeases(Detail detail) {
    return switch (detail) {
      case HOSTS, GUESTS, VERDICT, QUERY -> false;
      case ALL_LEASES -> true;
      case STATUS -> !StoreReport.isShortened(store.leaseCount(), guestsIn(cluster()));
    };
  }

  /**
   * Returns the answer to a command. It has the leases of other hosts only if they were read for
   * this command, so that no table shows a holder that may have changed.
   *
   * @param found the result of the search for {@link Detail#QUERY}
   * @return empty if the store has neither a fault nor the result of its search, because the
   *     command would take the missing leases for free ones
   */
  Optional<StatusDocument> answer(
      Detail detail, Optional<List<LeaseLine>> found, Optional<GuestSource> guests) {
    boolean listsAll = store.fault().isEmpty() && listsAllLeases(detail);
    Map<String, LeaseLine> shown = new TreeMap<>();
    (listsAll ? store.leases() : host.held(scan.leases())).forEach(it -> shown.put(it.name(), it));
    if (detail == Detail.QUERY && store.fault().isEmpty()) {
      if (found.isEmpty()) {
        return Optional.empty();
      }
      found.get().forEach(it -> shown.put(it.name(), it));
    }
    return Optional.of(document(detail, List.copyOf(shown.values()), guests, Optional.empty()));
  }

  /** Returns the answer to the page, which has no leases. */
  public StatusDocument forPage(Optional<GuestSource> guests, StatusDocument.PagePart page) {
    return document(Detail.HOSTS, List.of(), guests, Optional.of(page));
  }

  private StatusDocument document(
      Detail detail,
      List<LeaseLine> leases,
      Optional<GuestSource> guests,
      Optional<StatusDocument.PagePart> page) {
    List<Problem> problems = problems();
    LeaseUsage usage = host.usage(store.hangs());
    Optional<Report> listed = host.report().map(it -> detail == Detail.STATUS ? shortened(it) : it);
    Optional<Instant> guestsReadAt = guests.flatMap(GuestSource::guestsReadAt).map(this::wallTime);
    return new StatusDocument(
        StatusDocument.VERSION,
        now,
        Duration.ofSeconds(now.atZone(ZoneId.systemDefault()).getOffset().getTotalSeconds()),
        Headline.of(usage, problems, cluster().filter(_ -> store.fault().isEmpty())),
        IncidentRow.all(problems, host.report()),
        problems,
        store.staleness(guestsReadAt.or(store::readAt), now),
        listed,
        StatusDocument.DaemonState.of(host),
        store.address().path(),
        store.here(),
        store.lockspace(),
        HostRow.of(store, now),
        store.leaseCount(),
        LeaseRow.of(leases, store.hosts()),
        store.fault(),
        store.readAt(),
        usage,
        host.losses().stream()
            .flatMap(loss -> loss.holders().stream().map(it -> lossOf(loss, it)))
            .toList(),
        host.holders().stream()
            .map(HolderSnapshot::label)
            .filter(HolderLabel::guest)
            .map(HolderLabel::name)
            .collect(Collectors.toSet()),
        guestsReadAt,
        guests.filter(_ -> detail == Detail.GUESTS).map(GuestSource::histories).orElse(List.of()),
        guestsIn(host.report()).size() - guestsIn(listed).size(),
        page);
  }

  private static List<Report.Guest> guestsIn(Optional<Report> report) {
    return report.map(Report::guests).orElse(List.of());
  }

  /**
   * Returns the report of a large cluster without those guests of other hosts that need no
   * attention. Thousands of rows would push the headline off the screen, and take long to print.
   */
  private Report shortened(Report report) {
    boolean isUnread = store.fault().isPresent();
    // The leases of an unreadable store cannot be counted, so the number of guests decides whether
    // the report omits the guests of other hosts.
    int leases = isUnread ? report.guests().size() : store.leaseCount();
    if (!StoreReport.isShortened(leases, report.guests())) {
      return report;
    }
    Predicate<Report.Guest> isLeftOut =
        it -> isRunningHealthy(it) || (isUnread && it.state() == GuestState.UNKNOWN);
    String ownName = report.host().name();
    return report.with(
        report.guests().stream()
            .filter(guest -> guest.host().equals(ownName) || !isLeftOut.test(guest))
            .toList(),
        report.problems());
  }

  private static boolean isRunningHealthy(Report.Guest guest) {
    return guest.state().runs()
        && guest.isProtected()
        && guest.ha() != Report.Guest.Ha.BLOCKED
        && !guest.isAway()
        && guest.cause().isEmpty();
  }
}
