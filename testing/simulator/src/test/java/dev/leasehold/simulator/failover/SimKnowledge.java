// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.lease.Member;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.status.HostKnowledge;
import dev.leasehold.report.status.ReportMaker;
import dev.leasehold.report.status.ScanMode;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.verdict.DaemonStanding;
import dev.leasehold.report.verdict.LeaseUsage;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * What a simulated daemon knows at one moment, in place of the daemon's {@code EngineKnowledge}.
 */
final class SimKnowledge implements HostKnowledge {
  private final SimDaemon daemon;
  private final StoreAddress store;
  private final DaemonReport facts;
  private final List<LossReport> losses;
  private final DaemonStanding standing;

  SimKnowledge(World world, SimDaemon daemon, Report report) {
    this.daemon = daemon;
    this.store = world.store();
    String path = store.lockspacePath();
    List<DaemonSpace> spaces =
        daemon.manager().lockspaces().all().stream()
            .map(it -> DaemonSpace.of(it, daemon.clock().monotonicSeconds()))
            .toList();
    DaemonWatchdog watchdog =
        new DaemonWatchdog(
            Optional.empty(),
            true,
            Optional.empty(),
            0,
            world.settings().timing().watchdogFire(),
            Optional.empty());
    this.facts = DaemonReport.of(daemon.host().toString(), watchdog, spaces, "", path, report);
    this.losses =
        daemon.losses().stream()
            .filter(it -> !it.isOver())
            .map(it ->
                new LossReport(
                    it.lockspace(),
                    path,
                    it.member(),
                    daemon.host().now(),
                    Optional.empty(),
                    "the lease has expired",
                    List.of()))
            .toList();
    this.standing =
        DaemonStanding.of(facts, false, path, _ -> new HolderNames(), losses, outcomes());
  }

  DaemonStanding standing() {
    return standing;
  }

  /**
   * Returns the product's answer to {@code status}. It lacks what a scan of the store would add,
   * because that scan needs a thread of its own.
   */
  StatusDocument status() {
    return new ReportMaker(store(), ScanMode.DAEMON, daemon.storage(), daemon.hostClock())
        .withoutReading(this);
  }

  @Override
  public LeaseDirectory store() {
    return LeaseDirectory.ofDaemon(store.path());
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
    return facts.isOwn(member) || LossReport.wasMember(member, store.lockspacePath(), losses);
  }

  @Override
  public List<LossReport> losses() {
    return losses;
  }

  @Override
  public List<Problem> problems(boolean isReadStuck, Instant now) {
    return standing.problems(now);
  }

  @Override
  public LeaseUsage usage(boolean isReadStuck) {
    return standing.usage();
  }
}
