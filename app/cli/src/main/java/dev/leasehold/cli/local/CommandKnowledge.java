// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.Threads;
import dev.leasehold.report.files.LossReport;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonInquiry.Responsiveness;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.status.HostKnowledge;
import dev.leasehold.report.status.StoreReport;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.report.verdict.StatusVerdict;
import dev.leasehold.report.verdict.StopOutcomes;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * What a command knows of this host from the sanlock socket, the daemon's files and the records of
 * runs.
 */
final class CommandKnowledge implements HostKnowledge {
  private static final long STORE_LIST_SECONDS = 20;

  private final LocalHost primary;
  private final StatusVerdict verdict;
  private final OwnRuns runs;
  private final List<LeaseLine> localDisks;
  private final Map<LeaseDirectory, LocalHost> stores = new LinkedHashMap<>();
  private final boolean primaryAnswers;

  /**
   * Finds the additional stores, and asks the daemon about each of them.
   *
   * @param isMonitor whether only the verdict is wanted, so that neither slow storage nor any
   *     storage during an alarm is waited for
   */
  CommandKnowledge(LocalHost primary, StatusVerdict verdict, boolean isMonitor) throws Failure {
    LeaseDirectory directory = primary.directory();
    this.primary = primary;
    this.verdict = verdict;
    this.runs = OwnRuns.in(directory);
    this.localDisks = directory.isDefault() ? LocalLeaseLines.ofRuns() : List.of();
    this.primaryAnswers =
        isMonitor
            ? !verdict.isAlarming() && primary.storage() == Responsiveness.SOON
            : primary.storageAnswers();
    stores.put(directory, primary);
    if (primaryAnswers || !isMonitor) {
      // If the list of additional stores cannot be read in time, this host's copy is used.
      Threads.supply("leasehold-store-list", primary::additional)
          .completeOnTimeout(
              LeaseDirectories.additional(directory, false), STORE_LIST_SECONDS, TimeUnit.SECONDS)
          .join()
          .forEach(store -> stores.put(store, LocalHost.ask(store)));
    }
  }

  private LocalHost in(LeaseDirectory store) {
    return Objects.requireNonNull(stores.get(store));
  }

  @Override
  public List<LeaseDirectory> stores() {
    return List.copyOf(stores.keySet());
  }

  @Override
  public Optional<DaemonReport> facts(LeaseDirectory store) {
    return in(store).daemon().reportIfAnswered();
  }

  @Override
  public Optional<String> whyMute() {
    return primary.daemon() instanceof DaemonAnswer.NoAnswer mute
        ? Optional.of(mute.why())
        : Optional.empty();
  }

  @Override
  public boolean mayRead(LeaseDirectory store) {
    return store.equals(primary.directory())
        ? primaryAnswers
        : in(store).storage() == Responsiveness.SOON;
  }

  @Override
  public boolean hasWritten(LeaseDirectory store, Member member, String ownerName) {
    return runs.named(ownerName).isPresent() || in(store).hasWritten(member);
  }

  @Override
  public List<SeenHost> hosts(LeaseDirectory store, List<SeenHost> read) {
    return read.isEmpty()
        ? in(store).daemon().joined().map(it -> SeenHost.ofDaemon(it, HostPorts.clock())).stream()
            .toList()
        : read;
  }

  @Override
  public List<LeaseLine> held(LeaseDirectory store, List<LeaseLine> read) {
    return LocalLeaseLines.ofDaemon(in(store));
  }

  @Override
  public List<LossReport> losses() {
    return primary.losses();
  }

  /** The command may be about a directory that has nothing to do with the daemon's losses. */
  @Override
  public List<LossReport> judgedLosses() {
    return losses().stream()
        .filter(loss -> stores.values().stream().anyMatch(it -> it.lossesHere().contains(loss)))
        .toList();
  }

  @Override
  public StopOutcomes outcomes() {
    return primary.outcomes();
  }

  @Override
  public List<HolderSnapshot> holders() {
    return primary.liveHolders().toList();
  }

  @Override
  public StatusVerdict verdict(StoreReport store, Instant now) {
    return verdict;
  }

  @Override
  public StatusVerdict withRuns(StatusVerdict own, StoreReport store) {
    if (!own.equals(HostVerdict.WITHOUT_DAEMON) || store.fault().isPresent()) {
      return own;
    }
    return primary.directory().isDefault()
        ? HostVerdict.ofLocalRuns(localDisks)
        : HostVerdict.ofRuns(runs, store.hosts());
  }
}
