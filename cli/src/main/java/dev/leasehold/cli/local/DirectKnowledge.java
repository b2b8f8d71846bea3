// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.Failure;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.lease.Member;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.status.HostKnowledge;
import dev.leasehold.report.verdict.LeaseUsage;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * What a command knows of this host while it reads a store itself. It judges nothing: the problems
 * are the daemon's, and the leases are those in the store.
 */
record DirectKnowledge(
    LeaseDirectory store,
    DaemonAnswer daemon,
    List<Problem> problems,
    LeaseUsage usage,
    JournaledHolders journal,
    OwnRuns runs)
    implements HostKnowledge {

  /** Reads the records of this machine's runs, and the daemon's journal if no daemon answers. */
  static DirectKnowledge of(LeaseDirectory store, DaemonAnswer daemon, List<Problem> problems)
      throws Failure {
    JournaledHolders journal =
        daemon.reportIfAnswered().isPresent()
            ? new JournaledHolders(Optional.empty())
            : JournaledHolders.read();
    // Any user can make the scan of the runs fail, which must not hide an alarm.
    boolean isAlarm = problems.stream().anyMatch(Problem::isAlarming);
    OwnRuns runs = isAlarm ? new OwnRuns(List.of()) : OwnRuns.in(store);
    return new DirectKnowledge(
        store, daemon, problems, usageOf(store, daemon, problems), journal, runs);
  }

  private static LeaseUsage usageOf(
      LeaseDirectory store, DaemonAnswer daemon, List<Problem> problems) throws Failure {
    Optional<DaemonReport> facts = daemon.reportIfAnswered();
    List<DaemonSpace> spaces = facts.map(DaemonReport::lockspaces).orElse(List.of());
    boolean renews =
        !spaces.isEmpty() && spaces.stream().allMatch(it -> it.health() == Health.WELL);
    if (renews && (daemon.here().isPresent() || store.origin() == LeaseDirectory.Origin.DAEMON)) {
      return new LeaseUsage(true, "protected");
    }
    if (daemon.here().isPresent() || problems.stream().anyMatch(Problem::isAlarming)) {
      return LeaseUsage.NOT_RENEWING;
    }
    if (!store.isDefault()) {
      return LeaseUsage.WITHOUT_DAEMON;
    }
    if (!LocalLeaseLines.ofRuns().isEmpty()) {
      return new LeaseUsage(
          true, "protected from other starts on this host: what \"leasehold run\" uses");
    }
    // Only for root has the command looked for the configuration of a daemon.
    boolean lacksSetup =
        daemon instanceof DaemonAnswer.Absent && OwnDirectory.isRoot() && !StateDirectory.isNamed();
    return new LeaseUsage(
        false,
        lacksSetup
            ? "this host is not set up, so its guests would have no leases; "
                + DaemonProblems.SET_UP
            : "no \"leasehold run\" uses a disk of this machine now");
  }

  @Override
  public Optional<DaemonReport> facts() {
    return daemon.reportIfAnswered();
  }

  @Override
  public Optional<String> whyMute() {
    return DaemonProblems.whyMute(daemon);
  }

  @Override
  public boolean mayRead() {
    return facts().filter(DaemonReport::storageHangs).isEmpty();
  }

  @Override
  public boolean hasWritten(Member member, String ownerName) {
    return runs.named(ownerName).isPresent()
        || facts().filter(it -> it.isOwn(member)).isPresent()
        || journal.hasWritten(member, store.lockspacePath());
  }

  @Override
  public List<Problem> problems(boolean isReadStuck, Instant now) {
    return problems;
  }

  @Override
  public LeaseUsage usage(boolean isReadStuck) {
    return usage;
  }
}
