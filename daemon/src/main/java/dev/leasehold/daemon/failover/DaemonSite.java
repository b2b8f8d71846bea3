// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.ParsedFiles;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.command.ConfiguredCommand;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.ha.host.HostFitness;
import dev.leasehold.ha.host.RememberedRefusals;
import dev.leasehold.ha.ports.GuestEvent;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.ports.RecordProblem;
import dev.leasehold.ha.ports.StoreLoss;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.ProblemText;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;

/** Connects the controllers of guests to the daemon's watchdog, events and log. Thread-safe. */
final class DaemonSite implements Ports.DaemonPort {
  private final DaemonContext context;
  private final LeaseholdConfig config;
  private final HostFitness fitness;
  private final RememberedRefusals refusals;

  /** This host's copy of the cluster's settings. */
  private final Records memory;

  private final Path copyFile;
  private final ParsedFiles<ClusterSettings> copies = new ParsedFiles<>(InstantSource.system());

  private volatile RestartPolicy haDefault;
  private volatile FailoverService.Fencing fence = (_, _) -> {};

  DaemonSite(DaemonContext context, LeaseholdConfig config, HostFitness fitness) {
    this.context = context;
    this.config = config;
    this.fitness = fitness;
    Path directory = context.environment().stateDirectory().resolve(ClusterSettings.MEMORY);
    this.memory = RecordDirectory.readableByAll(directory);
    this.copyFile = directory.resolve(ClusterSettings.RECORD);
    this.haDefault = config.restarts();
    this.refusals =
        new RememberedRefusals(
            RecordDirectory.readableByAll(
                context.environment().stateDirectory().resolve("guests/refused")),
            RememberedRefusals::onThisHost,
            context.log()::warn);
  }

  RememberedRefusals refusals() {
    return refusals;
  }

  @Override
  public void rememberRefusal(UUID guest, byte[] definition, String objection) {
    refusals.remember(guest, definition, objection, context.clock().wallTime());
  }

  void fenceBy(FailoverService.Fencing callback) {
    fence = callback;
  }

  @Override
  public boolean hasWatchdog() {
    return context.watchdog().protects();
  }

  @Override
  public boolean lacksDisks(String guest) {
    return context.problems().isOpen(ProblemKind.DISK_UNAVAILABLE.ofGuest(guest));
  }

  @Override
  public int fireTimeout() {
    return context.watchdog().fireTimeout();
  }

  /**
   * {@inheritDoc} If the setting was removed or set to {@code none}, the default that was read last
   * stays in force. Going back to the default with which the daemon was started could give HA to
   * more guests.
   */
  @Override
  public RestartPolicy haDefault() {
    try {
      ClusterSettings copy =
          copies.read(copyFile, _ -> ClusterSettings.readCopy(memory, config.store().path()));
      RestartPolicy next = haDefault.following(copy);
      haDefault = next;
      return next;
    } catch (IOException e) {
      return haDefault; // The daemon rewrites the copy, or reports why it cannot.
    }
  }

  @Override
  public Optional<FailoverObstacle> obstacle() {
    return fitness.obstacle();
  }

  @Override
  public List<StoreLoss> losses() {
    return context.recovery().losses().stream().map(DaemonSite::lossOf).toList();
  }

  private static StoreLoss lossOf(LossReport loss) {
    var pids = loss.holders().stream().map(it -> it.process().pid()).collect(Collectors.toSet());
    return new StoreLoss(loss.lockspace(), loss.member(), pids, loss.over().isPresent());
  }

  @Override
  public Optional<Ports.Claim> claim(GuestRecord guest) throws IOException {
    // The command is never run. Its process only holds the claim, and ends with this daemon.
    ConfiguredCommand process = new ConfiguredCommand("leasehold-claim", "true", Map.of());
    boolean isClaimed = false;
    try {
      String lease = guest.claimLease();
      isClaimed =
          process.claims(context.manager(), config, lease, "restart of " + guest.guest().name());
      return isClaimed ? Optional.of(process::close) : Optional.empty();
    } catch (LeaseException e) {
      throw new IOException(e.getMessage(), e);
    } finally {
      if (!isClaimed) {
        process.close();
      }
    }
  }

  @Override
  public void wantFencing(Member host, long until) {
    context.manager().outages().want(DaemonContext.STORE, host);
    fence.wanted(host, until);
  }

  @Override
  public String shown(Instant time) {
    return ClockTime.of(time, context.clock().wallTime());
  }

  @Override
  public void report(GuestEvent event) {
    context.events().add(event);
  }

  @Override
  public void reportDown(GuestRecord lost, String cause) {
    context.problems().beginOrRestate(ClusterOverview.down(lost, cause));
  }

  @Override
  public void reportProblem(RecordProblem problem) {
    context
        .log()
        .warn(ProblemText.sentence(ClusterOverview.problemOf(problem, config.diskLeaseDir())));
  }

  @Override
  public void log(System.Logger.Level level, String line) {
    context.log().log(level, line);
  }
}
