// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.lease.Member;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonInquiry.Responsiveness;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.status.HostKnowledge;
import dev.leasehold.report.status.StoreReport;
import dev.leasehold.report.verdict.LeaseUsage;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.report.verdict.StopOutcomes;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * What a command knows of this host from the sanlock socket, the daemon's files and the records of
 * runs.
 */
final class CommandKnowledge implements HostKnowledge {

  private final LocalHost host;
  private final HostVerdict verdict;
  private final OwnRuns runs;
  private final List<LeaseLine> localDisks;
  private final boolean storageAnswers;

  /**
   * Collects the knowledge.
   *
   * @param isMonitor whether only the verdict is wanted, so that neither slow storage nor any
   *     storage during an alarm is waited for
   */
  CommandKnowledge(LocalHost host, HostVerdict verdict, boolean isMonitor) throws Failure {
    LeaseDirectory directory = host.directory();
    this.host = host;
    this.verdict = verdict;
    this.runs = OwnRuns.in(directory);
    this.localDisks = directory.isDefault() ? LocalLeaseLines.ofRuns() : List.of();
    this.storageAnswers =
        isMonitor
            ? verdict.danger().isEmpty() && host.storage() == Responsiveness.SOON
            : host.storageAnswers();
  }

  @Override
  public LeaseDirectory store() {
    return host.directory();
  }

  @Override
  public Optional<DaemonReport> facts() {
    return host.daemon().reportIfAnswered();
  }

  @Override
  public Optional<String> whyMute() {
    return host.daemon() instanceof DaemonAnswer.NoAnswer mute
        ? Optional.of(mute.why())
        : Optional.empty();
  }

  @Override
  public boolean mayRead() {
    return storageAnswers;
  }

  @Override
  public boolean hasWritten(Member member, String ownerName) {
    return runs.named(ownerName).isPresent() || host.hasWritten(member);
  }

  @Override
  public List<SeenHost> hosts(List<SeenHost> read) {
    return read.isEmpty()
        ? host.daemon().joined().map(it -> SeenHost.ofDaemon(it, HostPorts.clock())).stream()
            .toList()
        : read;
  }

  @Override
  public List<LeaseLine> held(List<LeaseLine> read) {
    return LocalLeaseLines.ofDaemon(host);
  }

  @Override
  public List<LossReport> losses() {
    return host.losses();
  }

  /** The command may be about a directory that has nothing to do with the daemon's losses. */
  @Override
  public List<LossReport> judgedLosses() {
    return host.lossesHere();
  }

  @Override
  public StopOutcomes outcomes() {
    return host.outcomes();
  }

  @Override
  public List<HolderSnapshot> holders() {
    return host.liveHolders().toList();
  }

  @Override
  public List<Problem> problems(StoreReport store, Instant now) {
    return withRuns(store).problems();
  }

  @Override
  public LeaseUsage usage(StoreReport store) {
    return withRuns(store).usage();
  }

  /** Returns the verdict on {@code leasehold run} if no daemon uses the store. */
  private HostVerdict withRuns(StoreReport store) {
    if (!verdict.equals(HostVerdict.WITHOUT_DAEMON) || store.fault().isPresent()) {
      return verdict;
    }
    return host.directory().isDefault()
        ? HostVerdict.ofLocalRuns(host, localDisks)
        : HostVerdict.ofRuns(runs, store.hosts());
  }
}
