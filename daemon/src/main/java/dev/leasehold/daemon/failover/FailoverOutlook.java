// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.ha.host.GuestChecker;
import dev.leasehold.ha.host.LocalCheck;
import dev.leasehold.ha.host.OldDefinitions;
import dev.leasehold.ha.host.RememberedRefusals;
import dev.leasehold.ha.host.SystemDisk;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.FailoverWarnings;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.HostCpu;
import dev.leasehold.ha.record.Namesake;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.PollInterval;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.client.Libvirt;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The daemon's part of the failover check. It checks all guests against this host, and warns when
 * the guests of some host could not all fail over. One thread calls {@link #update}, which may wait
 * for a mount or for libvirt. The other methods never block.
 */
final class FailoverOutlook {
  /** How often the forecast is made in a small cluster. */
  private static final Duration FORECAST = Duration.ofSeconds(2);

  private static final Duration DISK_CHECK = Duration.ofSeconds(20);

  private final DaemonContext context;
  private final GuestStore store;
  private final Records hostRecords;
  private final StoreWatch watch;
  private final String machine;
  private final LocalCheck local;
  private final GuestChecker checker;
  private final FailoverWarnings warnings = new FailoverWarnings();
  private long forecastDue;
  private long expiryDue;
  private long diskCheckDue;
  private volatile Optional<FailoverObstacle> diskFault = Optional.empty();
  private volatile Verdicts verdicts = Verdicts.NONE;
  private volatile List<Problem> problems = List.of();

  /** The policies that were in effect when {@link #problems} was computed. */
  private volatile Map<String, Policy> policies = Map.of();

  /**
   * Creates the check, which does nothing before {@link #update}.
   *
   * @param hostRecords where the hosts of the lease store publish their {@link HostRecord}
   */
  FailoverOutlook(
      DaemonContext context,
      LeaseholdConfig config,
      GuestStore store,
      Ports ports,
      Records hostRecords,
      Libvirt libvirt,
      RememberedRefusals refusals) {
    this.context = context;
    this.store = store;
    this.hostRecords = hostRecords;
    this.watch = ports.cluster();
    this.machine = ports.settings().machine();
    this.local =
        new LocalCheck(
            config,
            store,
            watch,
            machine,
            libvirt,
            ports.requesting().jobs(),
            refusals,
            context.clock()::bootNanos);
    this.checker = new GuestChecker(local);
    this.forecastDue = context.clock().bootNanos();
    this.expiryDue = forecastDue;
    this.diskCheckDue = forecastDue;
  }

  /**
   * Returns what this host has found out about each guest so far. The host publishes that in its
   * offer.
   */
  Verdicts verdicts() {
    return verdicts;
  }

  /** Says why this host cannot write its system disk. */
  Optional<FailoverObstacle> diskFault() {
    return diskFault;
  }

  /**
   * Returns the problems of namesakes, of hosts that keep no records, and of hosts whose guests
   * would not all fail over.
   */
  List<Problem> problems() {
    return problems;
  }

  /**
   * Whether {@link #problems} was computed under these policies. A pause or a drain changes them.
   */
  boolean isBasedOn(Map<String, Policy> current) {
    return policies.equals(current);
  }

  /**
   * Does the work that is due.
   *
   * @param cluster the last snapshot of the controllers, which spares this check its own polling
   */
  void update(Optional<ClusterSnapshot> cluster) throws IOException {
    long now = context.clock().bootNanos();
    if (now - diskCheckDue >= 0) {
      diskCheckDue = now + DISK_CHECK.toNanos();
      diskFault = SystemDisk.obstacle(context.environment().stateDirectory());
    }
    if (now - expiryDue >= 0 && context.environment().ownsState()) {
      expiryDue = now + Duration.ofHours(1).toNanos();
      OldDefinitions.expireMemory(context.clock().wallTime());
    }
    if (watch.member().isEmpty()) {
      problems = List.of();
      return;
    }
    if (cluster.isEmpty()
        || cluster.get().keys().isEmpty()
        || !watch.member().equals(Optional.of(cluster.get().hosts().me()))) {
      // A host that has just joined has no snapshot before it has read the other hosts' heartbeats.
      check(store.records(), store.offers());
      return;
    }
    check(cluster.get().facts().records(), cluster.get().facts().offers());
    if (cluster.get().readAt() - forecastDue >= 0) {
      forecast(cluster.get());
    }
  }

  private void check(List<GuestRecord> records, List<GuestStore.Offer> offers) throws IOException {
    Optional<HostCpu> cpu = local.compareCpus(offers);
    verdicts = checker.round(records).withCpu(cpu);
  }

  private void forecast(ClusterSnapshot cluster) throws IOException {
    MembershipView hosts = cluster.hosts();
    FailoverFacts read = cluster.facts();
    Duration interval = PollInterval.of(FORECAST, read.records().size());
    FailoverFacts facts =
        new FailoverFacts(
            read.records(),
            // In a large cluster, a snapshot's offers may be older than the warnings' grace period.
            interval.equals(FORECAST) ? read.offers() : store.offers(),
            read.policies(),
            host -> hosts.liveness(host).isLive(),
            read.rank(),
            read.now());
    long now = cluster.readAt();
    forecastDue = now + interval.toNanos();
    List<Problem> found = new ArrayList<>();
    List<Member> others =
        hosts.all().keySet().stream()
            .filter(host -> !host.equals(hosts.me()) && hosts.liveness(host).isLive())
            .toList();
    for (Member host : warnings.withoutOffer(facts, others, now)) {
      // A "leasehold run" has a host id too, but HostRecord.read skips the records of runs.
      HostRecord.read(hostRecords, host.hostId())
          .filter(record -> record.member().equals(host))
          .map(FailoverOutlook::withoutOffer)
          .ifPresent(found::add);
    }
    found.sort(Comparator.comparing(problem -> problem.get(Field.HOST)));
    found.addAll(warnings.lostCover(facts, now));
    found.addAll(Namesake.problems(facts.records(), machine, local.inventory()::namesakeOf));
    problems = List.copyOf(found);
    policies = facts.policies();
  }

  private static Problem withoutOffer(HostRecord host) {
    return ProblemKind.HOST_WITHOUT_HA
        .ofHost(host.name())
        .because(
            host.facts().keys().isEmpty()
                ? "it lacks the cluster key"
                : "it has another key, or has yet to be set up or upgraded");
  }
}
