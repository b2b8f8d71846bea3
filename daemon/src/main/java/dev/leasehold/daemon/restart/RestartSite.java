// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.restart;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.daemon.events.ProblemRegistry;
import dev.leasehold.daemon.libvirt.ClusterService;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.daemon.shutdown.GracefulShutdown;
import dev.leasehold.daemon.shutdown.HangingThreads;
import dev.leasehold.daemon.startup.ConfigurationFiles;
import dev.leasehold.daemon.systemd.ServiceJob;
import dev.leasehold.daemon.watchdog.HostWatchdog;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.report.StoreText;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Connects {@link SelfRestart} to the daemon's engine, services and watchdog. Only the task that
 * polls uses this class.
 */
final class RestartSite implements SelfRestart.RestartPort {

  private final DaemonContext context;
  private final ConfigurationFiles files;
  private final GracefulShutdown end;
  private final HostWatchdog watchdog;
  private final SuccessorCheck successor;
  private final Supplier<List<Service>> services;

  /** The timeout in seconds that the watchdog device has refused; 0 for none. */
  private int refused;

  /**
   * @param services returns the open services, in the order in which they were started
   */
  RestartSite(
      DaemonContext context,
      ConfigurationFiles files,
      GracefulShutdown end,
      Supplier<List<Service>> services) {
    this.context = context;
    this.files = files;
    this.end = end;
    this.watchdog = context.watchdog();
    this.successor = new SuccessorCheck(context);
    this.services = services;
  }

  private Optional<Cluster> cluster() {
    return services.get().stream()
        .filter(ClusterService.class::isInstance)
        .map(it -> ((ClusterService) it).cluster())
        .findFirst();
  }

  @Override
  public long nanos() {
    return context.clock().bootNanos();
  }

  @Override
  public Set<Key> changedSettings() {
    Set<Key> keys = EnumSet.noneOf(Key.class);
    cluster().ifPresent(it -> keys.addAll(it.changedSettings()));
    if (nextFireTimeout().isPresent()) {
      keys.add(Key.WATCHDOG_FIRE_TIMEOUT);
    }
    return keys;
  }

  @Override
  public boolean areFilesFixed() {
    return files.error().isPresent() && files.currentError().isEmpty();
  }

  @Override
  public Optional<String> manualRestartReason() {
    if (!context.kept().service().exists()) {
      return Optional.of("systemd does not run it");
    }
    if (end.hasBegun()) {
      return Optional.of("it was told to end");
    }
    return Optional.empty();
  }

  @Override
  public Optional<String> obstacle() {
    Lockspaces lockspaces = context.manager().lockspaces();
    return files
        .currentError()
        .map(mistake -> "the configuration has a mistake: " + mistake)
        .or(successor::obstacle)
        .or(this::undecidedResumption)
        .or(() -> unsettledLockspace(lockspaces, context.clock().monotonicSeconds()))
        .or(() -> services.get().stream().flatMap(it -> it.restartObstacle().stream()).findFirst())
        .or(this::runningCommand)
        .or(this::missingGuard)
        .or(this::hangingThread);
  }

  private Optional<String> missingGuard() {
    return Optional.of("no guard feeds the watchdog").filter(_ -> watchdog.lacksGuard());
  }

  private Optional<String> hangingThread() {
    return HangingThreads.exist(context.tasks())
        ? Optional.of("a thread of the daemon waits for a storage that does not answer")
        : Optional.empty();
  }

  private Optional<String> undecidedResumption() {
    return context.recovery().isDecided()
        ? Optional.empty()
        : Optional.of("the leases of the previous daemon are being resumed");
  }

  /**
   * Says which lockspace a restart has to wait for, and why, as a clause.
   *
   * @param now CLOCK_MONOTONIC in seconds
   */
  static Optional<String> unsettledLockspace(Lockspaces lockspaces, long now) {
    for (LockspaceView space : lockspaces.all()) {
      String path = StoreText.path(space.spec().name().toString(), space.spec().path());
      if (space.state() != LockspaceState.JOINED || space.dead()) {
        return Optional.of("this host is joining or leaving " + path);
      }
      if (space.missing()
          || space.lastResult().isPresent()
          || GracefulShutdown.hangs(
              space.lastResult(), space.lastSuccess(), space.lastAttempt(), now)) {
        return Optional.of("this host cannot renew its lease in " + path);
      }
      // Before its first renewal, a new daemon would overlook hosts that run sanlock or are
      // overdue.
      if (lockspaces.hostsIfKnown(space.spec().name()).isEmpty()) {
        return Optional.of("this host has not read the heartbeats in " + path + " yet");
      }
    }
    return Optional.empty();
  }

  private Optional<String> runningCommand() {
    return context.resources().holders().stream()
        .filter(HolderSnapshot::commandActive)
        .map(holder -> "process " + holder.process().pid() + " is acquiring or releasing a lease")
        .findFirst();
  }

  @Override
  public Optional<String> whyStartWouldWait() {
    return ServiceJob.whyStartWouldWait(context.environment().variables());
  }

  @Override
  public void expectRestart(boolean isExpected) {
    cluster().ifPresent(it -> it.expectRestart(isExpected || end.isRestarting()));
  }

  @Override
  public boolean hasTimeToRestart() {
    return context.lockspaces().stream().allMatch(GracefulShutdown::hasTimeToRestart);
  }

  // ---- the watchdog's timeout ----

  private OptionalInt clusterFireTimeout() {
    return cluster().map(it -> it.settings().fireTimeout()).orElse(OptionalInt.empty());
  }

  /** The timeout in seconds that the cluster's settings ask of this host. */
  private int wantedFireTimeout() {
    return cluster().isEmpty()
        ? watchdog.fireTimeout()
        : clusterFireTimeout().orElse(watchdog.rules().ofFiles());
  }

  /**
   * The new timeout that the watchdog gets with the next restart; empty if it keeps its timeout.
   */
  private OptionalInt nextFireTimeout() {
    int wanted = wantedFireTimeout();
    return wanted == watchdog.fireTimeout() || keepReason(wanted).isPresent()
        ? OptionalInt.empty()
        : OptionalInt.of(wanted);
  }

  /** Says why this host cannot change to a timeout while it keeps its leases. */
  private Optional<String> keepReason(int wanted) {
    if (wanted == refused) {
      return Optional.of(
          "the watchdog device refuses " + wanted + " s; only another driver can change that");
    }
    return watchdog
        .rules()
        .keepReason(wanted, this::doAllHostsReadRecords)
        .or(() ->
            manualRestartReason().map(why -> "the daemon does not restart itself, because " + why));
  }

  /**
   * Hosts publish their timeouts only in the lease store, and not in the lockspaces of clients such
   * as lvmlockd.
   */
  private boolean doAllHostsReadRecords() {
    return context.lockspaces().stream()
            .allMatch(it -> StoreAddress.isStore(it.spec().name().toString()))
        && cluster().filter(Cluster::doAllHostsPublish).isPresent();
  }

  /** Returns a problem if the configured timeout takes effect only on a host without guests. */
  Optional<Problem> keptFireTimeout() {
    int configured = clusterFireTimeout().orElse(context.options().filesFireTimeout());
    if (configured == watchdog.fireTimeout() || nextFireTimeout().isPresent()) {
      return Optional.empty();
    }
    Problem kept = ProblemRegistry.notApplied(Key.WATCHDOG_FIRE_TIMEOUT, watchdog.fireTimeout());
    Optional<String> cause =
        configured == wantedFireTimeout() ? keepReason(configured) : Optional.empty();
    return Optional.of(cause.map(kept::because).orElse(kept));
  }

  @Override
  public Optional<String> prepareWatchdog() {
    OptionalInt next = nextFireTimeout();
    if (next.isEmpty()) {
      return Optional.empty();
    }
    int wanted = next.getAsInt();
    try {
      if (watchdog.changeFireTimeout(wanted, new OwnRecords(cluster().orElseThrow()))) {
        return Optional.empty();
      }
      refused = wanted;
      return keepReason(wanted);
    } catch (LeaseFailure e) {
      return Optional.of(e.message());
    } catch (WatchdogException e) {
      return Optional.of(String.valueOf(e.getMessage()));
    }
  }

  private record OwnRecords(Cluster cluster) implements HostWatchdog.Publication {
    @Override
    public void publish(int seconds) throws LeaseFailure {
      cluster.publishFireTimeout(seconds);
    }

    @Override
    public void retract() {
      cluster.retractFireTimeout();
    }
  }

  @Override
  public void exit(String cause) {
    context.log().info("exiting for a restart that applies " + cause + "; all leases are kept");
    context.end().run();
  }
}
