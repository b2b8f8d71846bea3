// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.status.HostKnowledge;
import dev.leasehold.report.verdict.LeaseUsage;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.report.verdict.StopOutcomes;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** What the daemon knows at one moment from its engine and its services. */
final class EngineKnowledge implements HostKnowledge {
  private final DaemonView daemon;
  private final EngineSnapshot state;
  private final DaemonReport facts;
  private final List<LossReport> losses;
  private final LeaseDirectory store;

  EngineKnowledge(DaemonView daemon) {
    Report report = daemon.context().report().get();
    this.daemon = daemon;
    this.state = daemon.manager().state();
    this.facts = daemon.facts(state, report);
    this.losses = daemon.context().recovery().losses();
    this.store = storeOf(daemon);
  }

  /**
   * Returns the configured store. A client may join other lockspaces, but root does not list a
   * directory that a client names.
   */
  static LeaseDirectory storeOf(DaemonView daemon) {
    return new LeaseDirectory(
        String.valueOf(daemon.lockspace().getParent()), LeaseDirectory.Origin.DAEMON);
  }

  /** Whether the daemon uses the store at this path, or tries to. */
  boolean uses(String path) {
    return store.path().equals(path)
        && !daemon.standing(state, facts, /* isReadStuck= */ false).disks().isElsewhere();
  }

  @Override
  public LeaseDirectory store() {
    return store;
  }

  @Override
  public Optional<DaemonReport> facts() {
    return Optional.of(facts);
  }

  @Override
  public Optional<String> whyMute() {
    return Optional.empty();
  }

  @Override
  public boolean mayRead() {
    return !facts.storageHangs();
  }

  @Override
  public boolean hasWritten(Member member, String ownerName) {
    // In a recreated lockspace, another host may have the id and generation that this host lost.
    return facts.isOwn(member)
        || (ownerName.equals(facts.hostName())
            && LossReport.wasMember(member, store.lockspacePath(), losses));
  }

  @Override
  public List<LeaseLine> leases(List<LeaseLine> read) {
    Map<String, LeaseLine> leases = byName(read);
    for (LeaseLine line : held(read)) {
      // Only the storage knows the other holders of a shared lease.
      leases.merge(
          line.name(), line, (file, own) -> own.holders().getFirst().shared() ? file : own);
    }
    return List.copyOf(leases.values());
  }

  @Override
  public List<LeaseLine> held(List<LeaseLine> read) {
    Map<String, LeaseLine> files = byName(read);
    return daemon.inStore(state).map(this::leasesHeldIn).orElse(List.of()).stream()
        .map(held ->
            Optional.ofNullable(files.get(held.name()))
                .filter(file -> hasMoreDetail(file, held))
                .orElse(held))
        .toList();
  }

  /** The leases that this host holds exclusively, and whose disks the engine knows. */
  @Override
  public Set<String> knownInFull() {
    return daemon.context().resources().leases().stream()
        .filter(lease -> lease.granted() && lease.mode() == HoldMode.EXCLUSIVE)
        .filter(lease -> lease.diskPath().isPresent())
        .filter(lease -> lease.where().id().lockspace().sameName(DaemonContext.STORE))
        .map(lease -> lease.where().id().resource().toString())
        .collect(Collectors.toSet());
  }

  @Override
  public List<LossReport> losses() {
    return losses;
  }

  @Override
  public StopOutcomes outcomes() {
    return daemon.outcomes(state);
  }

  @Override
  public List<HolderSnapshot> holders() {
    return state.resources().holdersOf(LeaseSnapshot::granted);
  }

  @Override
  public List<Problem> problems(boolean isReadStuck, Instant now) {
    return daemon.standing(state, facts, isReadStuck).problems(now);
  }

  @Override
  public LeaseUsage usage(boolean isReadStuck) {
    return daemon.standing(state, facts, isReadStuck).usage();
  }

  private static Map<String, LeaseLine> byName(List<LeaseLine> lines) {
    Map<String, LeaseLine> leases = new TreeMap<>();
    lines.forEach(line -> leases.put(line.name(), line));
    return leases;
  }

  /**
   * Whether the file of a lease that this host holds exclusively names its disk, which the engine
   * does not know. A run writes its own note, and the sanlock socket carries no path of a disk.
   */
  private static boolean hasMoreDetail(LeaseLine read, LeaseLine held) {
    HolderLine own = held.holders().getFirst();
    return held.disk().isEmpty()
        && read.disk().isPresent()
        && read.holders().stream()
            .filter(it -> !it.shared() && it.note().isPresent())
            .filter(it -> it.hostId() == own.hostId() && it.generation() == own.generation())
            .anyMatch(it -> it.acquired() == own.acquired());
  }

  /**
   * Returns the hosts as the engine watches them. The engine reads them only with each renewal, so
   * the scan adds what has happened since, and the records that are damaged.
   */
  @Override
  public List<SeenHost> hosts(List<SeenHost> scanned) {
    Optional<LockspaceView> view = daemon.inStore(state);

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
    boolean isRecent = facts.here().filter(it -> !it.isRenewalOverdue()).isPresent();
    boolean isOutage = view.filter(LockspaceView::survivesOutage).isPresent();
    for (SeenHost read : scanned) {
      SeenHost watched = hosts.get(read.hostId());
      if (isOutage && watched != null && read.isUnresponsive()) {
        continue; // Storage that is full can be read, but takes no host's renewal.
      }
      hosts.put(
          read.hostId(),
          watched != null
              ? watched.updatedBy(read, isRecent)
              : isRecent ? read.untilEngineReads() : read);
    }
    facts
        .here()
        .ifPresent(here -> hosts.put(here.hostId(), SeenHost.ofDaemon(facts, daemon.clock())));
    return List.copyOf(hosts.values());
  }

  private List<LeaseLine> leasesHeldIn(LockspaceView view) {
    Map<HolderId, HolderSnapshot> holders =
        state.resources().holders().stream()
            .collect(Collectors.toMap(HolderSnapshot::id, it -> it));
    return state.resources().leases().stream()
        .filter(LeaseSnapshot::granted)
        .filter(lease -> lease.where().id().lockspace().sameName(view.spec().name()))
        .filter(lease -> LeaseName.is(lease.where().id().resource().toString()))
        .map(lease -> lineOf(lease, holders))
        .toList();
  }

  /**
   * Describes a lease of this host from the engine's state, as a read of the lease's file would.
   */
  private LeaseLine lineOf(LeaseSnapshot lease, Map<HolderId, HolderSnapshot> holders) {
    Optional<HolderSnapshot> holder =
        lease.holders().stream().findFirst().map(share -> holders.get(share.holder()));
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
        Optional.empty());
  }
}
