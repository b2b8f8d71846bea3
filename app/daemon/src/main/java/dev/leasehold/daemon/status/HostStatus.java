// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.report.Report;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.daemon.status.StoreReport.Fault;
import dev.leasehold.daemon.status.StoreScanner.Head;
import dev.leasehold.daemon.status.StoreScanner.Scan;
import dev.leasehold.daemon.verdict.DaemonStanding;
import dev.leasehold.daemon.verdict.HostStanding;
import dev.leasehold.daemon.verdict.RecordedGuests;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.daemon.verdict.StoreLeases;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.RenewalRecord;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HolderNote;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A snapshot of what the daemon knows, with the verdict that follows from it. The status page and
 * the answers to commands are both made from this snapshot. Creating it touches no storage.
 */
public final class HostStatus {
  private final DaemonView daemon;
  private final EngineSnapshot state;
  private final DaemonReport facts;
  private final List<LossReport> losses;
  private final DaemonStanding standing;
  private final Instant now;
  private final List<StoreReport> stores = new ArrayList<>();

  /** The leases that this host holds, by store. */
  private final Map<StoreAddress, List<LeaseLine>> ownLeases = new HashMap<>();

  /** The stores in which some lease was not read lately. */
  private final Set<StoreAddress> partlyRead = new HashSet<>();

  private int leftOut;

  /**
   * Combines the engine's state with the scans.
   *
   * @param scanners the primary store first
   */
  HostStatus(DaemonView daemon, Report report, Map<StoreAddress, StoreScanner> scanners) {
    this.daemon = daemon;
    this.state = daemon.manager().state();
    this.facts = daemon.facts(state, report);
    this.losses = daemon.context().recovery().losses();
    this.now = daemon.clock().wallTime();
    scanners.forEach((address, scanner) -> stores.add(storeOf(address, scanner)));
    this.standing = daemon.standing(state, facts, stores.getFirst().hangs());
  }

  /** Returns the engine's state. */
  public EngineSnapshot state() {
    return state;
  }

  /** Returns the report that scripts get. */
  public Report report() {
    return facts.report().orElseThrow();
  }

  /** Returns the state of this host in each of its lockspaces. */
  public DaemonStanding standing() {
    return standing;
  }

  /** Returns this moment by the wall clock. */
  public Instant now() {
    return now;
  }

  /** Returns what is known of each store, the primary store first. */
  public List<StoreReport> stores() {
    return List.copyOf(stores);
  }

  /**
   * Returns how many leases are missing in {@link #stores}, because a scan keeps only a limited
   * number.
   */
  public int leftOut() {
    return leftOut;
  }

  /** Returns the hosts of one of the engine's lockspaces. */
  public List<SeenHost> hosts(LockspaceView view) {
    return stores.stream()
        .filter(store -> store.address().lockspacePath().equals(view.spec().path()))
        .findFirst()
        .map(
            store ->
                store.hosts().stream()
                    .filter(it -> !store.retired().contains(it.hostId()))
                    .toList())
        .orElseGet(() -> daemon.hosts(view));
  }

  // ---- the stores ----

  private StoreReport storeOf(StoreAddress address, StoreScanner scanner) {
    DaemonReport about = facts.about(address.lockspacePath());
    Scan scan = scanner.scan(about, member -> about.isOwn(member) || wasOwn(address, member));
    Optional<LockspaceView> view =
        state.lockspaces().stream()
            .filter(it -> it.spec().path().equals(address.lockspacePath()))
            .findFirst();
    if (!scan.isComplete()) {
      partlyRead.add(address);
    }
    leftOut += scan.leftOut();

    Map<String, LeaseLine> leases = new TreeMap<>();
    scan.leases().forEach(line -> leases.put(line.name(), line));
    List<LeaseLine> own =
        view.map(this::leasesHeldIn).orElse(List.of()).stream()
            .map(
                held ->
                    Optional.ofNullable(leases.get(held.name()))
                        .filter(read -> saysMore(read, held))
                        .orElse(held))
            .toList();
    ownLeases.put(address, own);
    for (LeaseLine line : own) {
      // Only the storage knows the other holders of a shared lease.
      leases.merge(
          line.name(), line, (read, held) -> held.holders().getFirst().shared() ? read : held);
    }
    List<SeenHost> hosts = hostsOf(view, about, scan.hosts());
    // A host id that is renewed again belongs to a new member, which is not retired.
    Set<Long> retired =
        hosts.stream()
            .filter(
                host -> scan.retired().contains(host.hostId()) && host.liveness() != Liveness.ALIVE)
            .map(SeenHost::hostId)
            .collect(Collectors.toSet());
    Optional<Instant> readAt =
        Stream.concat(
                scan
                    .lastSuccess()
                    .map(at -> now.minusNanos(daemon.clock().bootNanos() - at))
                    .stream(),
                about.here().map(space -> now.minus(space.unrenewed())).stream())
            .max(Comparator.naturalOrder());
    List<String> names = scan.head().map(Head::names).orElse(List.of());
    return new StoreReport(
        address,
        scan.head().flatMap(Head::lockspace),
        hosts,
        retired,
        readAt,
        scan.head().map(Head::readTime),
        names.size(),
        names,
        List.copyOf(leases.values()),
        List.of(),
        about.storageHangs() ? Optional.of(Fault.hanging(address.path())) : scan.fault());
  }

  /**
   * Whether the file of a lease that this host holds exclusively names its disk, which the engine
   * does not know. A run writes its own note, and the sanlock socket carries no path of a disk.
   */
  private static boolean saysMore(LeaseLine read, LeaseLine held) {
    HolderLine own = held.holders().getFirst();
    return held.disk().isEmpty()
        && read.disk().isPresent()
        && read.holders().stream()
            .anyMatch(
                it ->
                    !it.shared()
                        && it.note().isPresent()
                        && it.hostId() == own.hostId()
                        && it.generation() == own.generation()
                        && it.acquired() == own.acquired());
  }

  /**
   * Returns the hosts as the engine watches them. The engine reads them only with each renewal, so
   * the scan adds what has happened since, and the records that are damaged.
   */
  private List<SeenHost> hostsOf(
      Optional<LockspaceView> view, DaemonReport about, List<SeenHost> scanned) {
    Map<Long, SeenHost> hosts = new TreeMap<>();
    if (view.isPresent()) {
      List<SeenHost> all = daemon.hosts(view.get());
      Set<Long> scannedIds = scanned.stream().map(SeenHost::hostId).collect(Collectors.toSet());
      // Both lists are limited in length, because hosts can be forged.
      daemon
          .named(view.get(), all, state.lockspaces().size())
          .forEach(host -> hosts.put(host.hostId(), host));
      all.stream()
          .filter(host -> scannedIds.contains(host.hostId()))
          .forEach(host -> hosts.put(host.hostId(), host));
    }
    boolean isRecent = about.here().filter(it -> !it.isRenewalOverdue()).isPresent();
    for (SeenHost read : scanned) {
      SeenHost watched = hosts.get(read.hostId());
      hosts.put(
          read.hostId(),
          watched != null
              ? watched.updatedBy(read, isRecent)
              : isRecent ? read.untilEngineReads() : read);
    }
    about
        .here()
        .ifPresent(here -> hosts.put(here.hostId(), SeenHost.ofDaemon(about, daemon.clock())));
    return List.copyOf(hosts.values());
  }

  /** Whether this host was that member of a store before it lost its leases there. */
  private boolean wasOwn(StoreAddress store, Member member) {
    return LossReport.in(store.lockspacePath(), losses).stream()
        .anyMatch(loss -> loss.member().equals(Optional.of(member)));
  }

  /**
   * Whether a delta lease is this host's. Names are not compared, because two hosts may share a
   * name.
   */
  private boolean isOwn(StoreAddress store, SeenHost host) {
    return wasOwn(store, host.member())
        || facts.lockspaces().stream()
            .anyMatch(
                it -> it.path().equals(store.lockspacePath()) && it.hostId() == host.hostId());
  }

  private List<LeaseLine> leasesHeldIn(LockspaceView view) {
    Map<HolderId, HolderSnapshot> holders =
        state.resources().holders().stream()
            .collect(Collectors.toMap(HolderSnapshot::id, it -> it));
    return state.resources().leases().stream()
        .filter(
            lease -> lease.granted() && lease.where().id().lockspace().sameName(view.spec().name()))
        .filter(lease -> LeaseName.is(lease.where().id().resource().toString()))
        .map(
            lease ->
                lineOf(
                    lease,
                    lease.holders().stream().findFirst().map(share -> holders.get(share.holder()))))
        .toList();
  }

  /**
   * Describes a lease of this host from the engine's state, as a read of the lease's file would.
   */
  private LeaseLine lineOf(LeaseSnapshot lease, Optional<HolderSnapshot> holder) {
    boolean shared = lease.mode() == HoldMode.SHARED;
    Member member = lease.member();
    HolderLabel label = holder.map(HolderSnapshot::label).orElse(HolderLabel.NONE);
    int pid = holder.map(it -> it.process().pid()).orElse(0);
    HolderNote note =
        new HolderNote(
            shared,
            label.guest(),
            member.hostId(),
            member.generation(),
            lease.lver(),
            Math.max(0, lease.since().map(Instant::getEpochSecond).orElse(0L)),
            pid,
            holder.map(it -> it.process().startTicks()).orElse(0L),
            label.name().isEmpty() && pid != 0 ? HolderNames.program(pid) : label.name(),
            label.guestUuid(),
            daemon.manager().config().notedHostName(),
            lease.diskPath().orElse(""));
    long acquired = shared ? 0 : lease.hold().map(it -> it.leader().timestamp()).orElse(0L);
    return new LeaseLine(
        lease.where().id().resource().toString(),
        lease.diskPath(),
        label.guest() ? List.of(note) : List.of(),
        List.of(
            new HolderLine(
                member.hostId(), member.generation(), shared, acquired, Optional.of(note))),
        /* cleared= */ false,
        Optional.empty(),
        /* forwarded= */ false);
  }

  // ---- the verdict ----

  /** Whether every lease of every store was read lately. */
  boolean isComplete() {
    return partlyRead.isEmpty();
  }

  /** Whether the verdict depends on the leases of other hosts. */
  boolean mayGuestsBeDown() {
    return stores.stream()
        .anyMatch(store -> StoreLeases.mayGuestsBeDown(store.hosts(), losses, now));
  }

  /** Returns the guests that were stopped here, and that nobody has started since. */
  public List<LossReport> missing() {
    return missing(_ -> false);
  }

  private List<LossReport> missing(Predicate<String> isLeftOut) {
    // A host that has lost its leases cannot read other hosts' leases, so it awaits no full scan.
    boolean isKnown = isComplete() || HostStanding.openLoss(losses).isPresent();
    return HostStanding.missing(
        losses,
        standing.disks().outcomes(),
        (guest, at) ->
            !isKnown
                || isLeftOut.test(guest)
                || new RecordedGuests(facts.report()).isDeleted(guest)
                || stores.stream().anyMatch(it -> it.content().hasGotLease(guest, at)),
        now);
  }

  /** Returns the first line of {@code status}, and the headline of the status page. */
  public StatusVerdict verdict() {
    StatusVerdict own = standing.verdict(now);
    if (own.isAlarming()) {
      return own;
    }
    Optional<Fault> unreadable = stores.getFirst().fault().filter(it -> !it.hangs());
    if (unreadable.isPresent() && own.claim() == StatusVerdict.Claim.PROTECTED) {
      return StatusVerdict.unreadable(unreadable.get().failure());
    }
    RecordedGuests recorded = new RecordedGuests(facts.report());
    List<StatusVerdict> matters = new ArrayList<>();
    for (StoreReport store : stores.subList(1, stores.size())) {
      store
          .fault()
          .ifPresent(
              it ->
                  matters.add(
                      StatusVerdict.warning(it.failure().firstLine(), "check that storage")));
    }
    for (StoreReport store : stores) {
      matters.addAll(
          store
              .content()
              .ofGoneHosts(store.hosts(), host -> isOwn(store.address(), host), recorded, now));
    }
    matters.addAll(
        HostStanding.stopped(missing(recorded::hasHa), standing.disks().outcomes(), now));
    if (stores.stream().anyMatch(this::mayHideGuestsThatAreDown)) {
      matters.add(
          StatusVerdict.warning(
              "guests may be down: not all leases have been read yet",
              "\"leasehold status\" reads them all"));
    }
    return own.amid(matters);
  }

  private boolean mayHideGuestsThatAreDown(StoreReport store) {
    return store.fault().isEmpty()
        && partlyRead.contains(store.address())
        && StoreLeases.mayGuestsBeDown(store.hosts(), losses, now);
  }

  // ---- the answer to a command ----

  /**
   * Returns the answer to a command. It has the leases of other hosts only if they were read for
   * this command, so that no table shows a holder that may have changed.
   *
   * @param areLeasesRead whether the leases of a store were read for this command
   */
  FullReport answer(
      Detail detail, Predicate<StoreReport> areLeasesRead, Optional<GuestSource> guests) {
    List<StoreReport> shown =
        stores.stream()
            .map(
                store ->
                    store.with(
                        detail == Detail.LIVE ? store.names() : List.of(),
                        store.fault().isEmpty() && areLeasesRead.test(store)
                            ? store.leases()
                            : ownLeases.getOrDefault(store.address(), List.of()),
                        detail == Detail.LIVE ? renewalsIn(store) : List.of()))
            .toList();
    StoreReport primary = stores.getFirst();
    boolean isUnread = primary.fault().isPresent();
    // The leases of an unreadable store cannot be counted, so the number of guests decides
    // whether the report is shortened.
    int leases = isUnread ? report().guests().size() : primary.leaseCount();
    boolean isShortened =
        detail == Detail.STATUS && StoreReport.isShortened(leases, report().guests());
    Report listed =
        isShortened
            ? withoutGuestsOfOthers(
                report(),
                it -> runsWell(it) || (isUnread && it.state() == Report.Guest.State.UNKNOWN))
            : report();
    return new FullReport(
        isShortened ? daemon.facts(state, listed) : facts,
        standing.verdict(now),
        verdict(),
        shown,
        guests
            .flatMap(GuestSource::guestsReadAt)
            .map(at -> now.minusNanos(daemon.clock().bootNanos() - at)),
        guests.filter(_ -> detail == Detail.GUESTS).map(GuestSource::histories).orElse(List.of()),
        report().guests().size() - listed.guests().size(),
        Optional.empty());
  }

  /**
   * Returns the report without those guests of other hosts that need no attention. Thousands of
   * rows would push the verdict off the screen, and take long to print.
   */
  private static Report withoutGuestsOfOthers(Report report, Predicate<Report.Guest> isLeftOut) {
    String ownName = report.host().name();
    return new Report(
        report.host(),
        report.hosts(),
        report.offline(),
        report.stores(),
        report.outages(),
        report.guests().stream()
            .filter(guest -> guest.host().equals(ownName) || !isLeftOut.test(guest))
            .toList(),
        report.deletedGuests(),
        report.problems());
  }

  private static boolean runsWell(Report.Guest guest) {
    return guest.state() == Report.Guest.State.RUNNING
        && guest.isProtected()
        && guest.ha() != Report.Guest.Ha.BLOCKED
        && guest.cause().isEmpty();
  }

  private List<RenewalRecord> renewalsIn(StoreReport store) {
    return state.lockspaces().stream()
        .filter(view -> view.spec().path().equals(store.address().lockspacePath()))
        .flatMap(view -> daemon.renewals(view).stream())
        .toList();
  }
}
