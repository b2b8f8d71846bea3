// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.cluster.GuestStores;
import dev.leasehold.cli.cluster.RestartOrder;
import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.host.HostConnections;
import dev.leasehold.ha.placement.FailoverCheck;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.HostCpu;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSighting;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Predicate;

/** Reads what a command needs to know about the failover of the cluster's guests. */
public final class FailoverInquiry {
  /** How long {@code check} waits for hosts that have yet to check a new guest. */
  private static final Duration TIMEOUT = Duration.ofSeconds(15);

  private static final Duration POLL = Duration.ofMillis(500);

  private FailoverInquiry() {}

  /**
   * Reads the guest records, the offers (each host's published capacity) and the policies. Blocks
   * on storage.
   *
   * @param daemon the report of this host's daemon, which has joined
   */
  static FailoverFacts facts(GuestStore store, LeaseholdConfig config, DaemonReport daemon)
      throws IOException {
    List<Problem> problems = daemon.report().map(Report::problems).orElse(List.of());
    List<GuestStore.Offer> offers = withStaleMarks(store.offers(), problems);
    return facts(store, offers, config, host -> isAlive(host, daemon, config));
  }

  static FailoverFacts facts(GuestStore store, LeaseholdConfig config, Predicate<Member> isAlive)
      throws IOException {
    return facts(store, store.offers(), config, isAlive);
  }

  private static FailoverFacts facts(
      GuestStore store,
      List<GuestStore.Offer> offers,
      LeaseholdConfig config,
      Predicate<Member> isAlive)
      throws IOException {
    return new FailoverFacts(
        store.records(),
        offers,
        store.policies(),
        isAlive,
        config.restarts()::rank,
        HostPorts.clock().wallTime());
  }

  /**
   * Marks the offers that live hosts no longer renew. A command does not run for long enough to see
   * that, so it goes by the problems that this host's daemon has found.
   */
  static List<GuestStore.Offer> withStaleMarks(
      List<GuestStore.Offer> offers, List<Problem> problems) {
    List<String> hosts =
        problems.stream()
            .filter(it -> it.kind() == ProblemKind.HOST_WITHOUT_HA)
            .map(Problem::subject)
            .toList();
    return offers.stream().map(it -> hosts.contains(it.host()) ? it.asStale() : it).toList();
  }

  /**
   * Whether a host is alive according to the daemon's report. A generation that the daemon has not
   * seen yet has only just joined, and counts as alive.
   */
  static boolean isAlive(Member host, DaemonReport daemon, LeaseholdConfig config) {
    Member me = daemon.here().orElseThrow().member();
    if (host.hostId() == me.hostId()) {
      return host.equals(me);
    }
    DaemonSighting seen = daemon.hosts().get(host.hostId());
    if (seen == null || seen.generation() != host.generation()) {
      return seen == null || seen.generation() < host.generation();
    }
    Liveness liveness =
        new Heartbeat(
                seen.timestamp() == 0 ? Heartbeat.Mark.FREE : Heartbeat.Mark.HELD,
                seen.changedAgo().minus(seen.readAgo()),
                seen.changing(),
                new Timing(config.ioTimeout(), Timing.DEFAULT.watchdogFire()),
                seen.respite())
            .liveness();
    return liveness.isLive() || liveness == Liveness.LATE;
  }

  /**
   * Returns what keeps this host out of the cluster that other hosts of its lease store form.
   * Blocks on storage.
   */
  public static List<CheckResult> missingHere(LeaseDirectory leases, LeaseholdConfig config) {
    try {
      if (ClusterKey.exists(ClusterKey.FILE)) {
        return foreignKeys(GuestStores.readOnly(leases.path()));
      }
      String own = config.hostName().orElseGet(HostName::current);
      List<String> others =
          HostRecord.readAll(leases.store().records()).stream()
              .filter(host -> !host.facts().keys().isEmpty() && !host.name().equals(own))
              .map(HostRecord::name)
              .distinct()
              .sorted()
              .toList();
      if (others.isEmpty()) {
        return List.of();
      }
      String cause = "this host lacks the key of the cluster of " + Placement.listed(others);
      return List.of(Topic.FAILOVER.warning(cause, ClusterKey.FETCH));
    } catch (IOException e) {
      return List.of(); // The checks of the store and of the daemon report such a fault.
    }
  }

  private static List<CheckResult> foreignKeys(GuestStore store) throws IOException {
    List<String> keys = store.survey().foreignKeys();
    return keys.isEmpty()
        ? List.of()
        : List.of(Topic.FAILOVER.warning(ProblemKind.FAILOVER_FAILS, store.mismatch(keys), ""));
  }

  /** Runs the failover check on a member of a cluster. */
  static List<CheckResult> check(LeaseDirectory leases, LeaseholdConfig config, Terminal terminal) {
    GuestStore store = GuestStores.readOnly(config.diskLeaseDir());
    try {
      List<CheckResult> findings = new ArrayList<>(foreignKeys(store));
      Optional<DaemonReport> daemon = DaemonInquiry.ask(leases).joined();
      if (daemon.isEmpty()) {
        findings.add(unknown("the daemon of this host has not joined", "see \"leasehold status\""));
        return List.copyOf(findings);
      }
      FailoverFacts facts = facts(store, config, daemon.get());
      FailoverCheck check = new FailoverCheck(facts);
      for (long poll = 0; check.isPending() && poll < TIMEOUT.dividedBy(POLL); poll++) {
        terminal.progress("waiting until the other hosts have checked all guests");
        HostPorts.pause().sleep(POLL);
        facts = facts(store, config, daemon.get());
        check = new FailoverCheck(facts);
      }
      findings.addAll(check.findings());
      RestartOrder.among(facts.records())
          .warning(config.restarts().first())
          .ifPresent(findings::add);
      CpuDifferences.notice(cpus(facts), Virsh.at(config.libvirtUri())::baseline)
          .ifPresent(findings::add);
      findings.addAll(connectionFaults(facts, config, terminal));
      findings.addAll(leftovers(facts, config));
      return List.copyOf(findings);
    } catch (ClusterKeyException e) {
      return List.of(
          Topic.FAILOVER.warning(
              ProblemKind.FAILOVER_FAILS, "failover does not work: " + Reason.of(e), ""));
    } catch (IOException e) {
      return List.of(unknown(Reason.of(e), "run this as root, with the lease directory mounted"));
    }
  }

  private static SortedMap<String, HostCpu> cpus(FailoverFacts facts) {
    SortedMap<String, HostCpu> cpus = new TreeMap<>();
    for (GuestStore.Offer offer : facts.liveOffers()) {
      offer.verdicts().cpu().ifPresent(cpu -> cpus.put(offer.host(), cpu));
    }
    return cpus;
  }

  /**
   * Tries the connections for migrations between this host and the other live hosts. Only hosts
   * with sealed names are tried. Blocks on storage.
   */
  public static List<Problem> tryConnections(
      LeaseDirectory leases, LeaseholdConfig config, Terminal terminal) {
    Optional<DaemonReport> daemon = DaemonInquiry.ask(leases).joined();
    if (daemon.isEmpty()) {
      return List.of();
    }
    try {
      GuestStore store = GuestStores.readOnly(leases.path());
      return connectionFaults(facts(store, config, daemon.get()), config, terminal);
    } catch (IOException e) {
      return List.of(); // The status reports a missing key, and a store that cannot be read.
    }
  }

  private static List<Problem> connectionFaults(
      FailoverFacts facts, LeaseholdConfig config, Terminal terminal) {
    String here = config.hostName().orElseGet(HostName::current);
    // A host that can start no guest is reported already, and its libvirt may hang.
    List<String> others =
        facts.liveOffers().stream()
            .filter(it -> !it.host().equalsIgnoreCase(here) && it.obstacle().isEmpty())
            .map(GuestStore.Offer::host)
            .toList();
    terminal.progress("trying the connections to the other hosts");
    HostConnections connections = new HostConnections(config.maintenance(), here);
    List<Problem> faults = new ArrayList<>();
    connections.attempt(others).forEach(it -> it.fault().ifPresent(faults::add));
    if (!others.isEmpty()) {
      connections.ownFault().ifPresent(faults::add);
    }
    return faults;
  }

  private static CheckResult unknown(String cause, String remedy) {
    return Topic.FAILOVER.warning("it is not known which guests would fail over: " + cause, remedy);
  }

  /**
   * Names this host's definitions of guests that have run here, and now live on another host. A
   * standby definition that has never run has no log.
   */
  private static List<CheckResult> leftovers(FailoverFacts facts, LeaseholdConfig config) {
    String here = config.hostName().orElseGet(HostName::current);
    Map<UUID, String> hosts = new HashMap<>();
    for (GuestRecord record : facts.records()) {
      boolean isDefined = record.guest().definition().presence() == Definition.Presence.DEFINED;
      if (record.isListed() && record.hasRun() && isDefined && !record.run().host().equals(here)) {
        hosts.put(record.uuid(), record.run().host());
      }
    }
    List<CheckResult> findings = new ArrayList<>();
    for (String name : LibvirtFiles.names(GuestFiles.DEFINITIONS)) {
      if (Files.exists(Path.of("/var/log/libvirt/qemu", name + ".log"))
          && GuestFiles.of(name).isEmpty()) {
        GuestFiles.uuidOf(name).map(hosts::get).ifPresent(it -> findings.add(leftover(name, it)));
      }
    }
    return findings;
  }

  private static CheckResult leftover(String name, String host) {
    return Topic.FAILOVER.warning(
        "guest %s lives on host %s, but is still defined here, where deleting it with its storage would destroy its disks"
            .formatted(name, host),
        "unless you want that definition: virsh undefine --keep-nvram --keep-tpm "
            + ShellWord.of(name));
  }
}
