// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.service;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.ProblemTracker;
import dev.leasehold.daemon.journal.DaemonRecovery;
import dev.leasehold.daemon.log.DaemonLog;
import dev.leasehold.daemon.systemd.KeptSockets;
import dev.leasehold.daemon.watchdog.HostWatchdog;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.socket.RebindingListener;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;

/**
 * What the daemon provides to its services.
 *
 * @param options the daemon's options
 * @param environment its run directory and its environment variables
 * @param account the user and group that the daemon runs as, and that own its sockets
 * @param operators the users who may do everything at the sanlock socket
 * @param ports the engine's ports on Linux
 * @param kept the sockets that systemd has handed over, or keeps for the next daemon
 * @param recovery the engine, and what it has resumed of the previous daemon
 * @param log the daemon's log
 * @param events the daemon's events
 * @param report makes the current report, see {@link Service#report}
 * @param end ends the daemon; to be called when the engine has been shut down
 */
public record DaemonContext(
    DaemonOptions options,
    Environment environment,
    Account account,
    Set<Integer> operators,
    LinuxPorts ports,
    KeptSockets kept,
    DaemonRecovery recovery,
    DaemonLog log,
    EventLog events,
    Supplier<Report> report,
    Runnable end) {

  /** The name of the lease store's lockspace. */
  public static final Name STORE = Name.of(LeaseholdConfig.LOCKSPACE);

  /** Returns the engine. */
  public LeaseManager manager() {
    return recovery.manager();
  }

  /** Returns the lockspace of the lease store, unless this host has not joined it. */
  public Optional<LockspaceView> store() {
    return manager().lockspaces().find(STORE);
  }

  /** Returns the identity of the lease store; empty unless it is joined and has one. */
  public Optional<UUID> storeId() {
    return store().flatMap(LockspaceView::identity).map(LockspaceIdentity::id);
  }

  /** Returns all lockspaces of the engine. */
  public List<LockspaceView> lockspaces() {
    return manager().lockspaces().all();
  }

  /** Returns the engine's leases and holders. */
  public ResourceSnapshot resources() {
    return manager().leases().snapshot();
  }

  /** Returns the tracker that records the beginning and the end of each problem. */
  public ProblemTracker problems() {
    return events.problems();
  }

  /** Returns the watchdog that resets this host. */
  public HostWatchdog watchdog() {
    return recovery.watchdog();
  }

  /**
   * Returns the setting that disables the watchdog, as the user has written it, if that setting is
   * in effect.
   */
  public Optional<String> watchdogOff() {
    return options.watchdogOff().filter(_ -> !watchdog().protects());
  }

  /** Returns the seconds that holders have to stop. */
  public int grace() {
    return options.grace(watchdog().fireTimeout());
  }

  /** Returns the daemon's clock. */
  public Clock clock() {
    return ports.clock();
  }

  /** Returns the port that starts and awaits the daemon's background tasks. */
  public Tasks tasks() {
    return ports.tasks();
  }

  /**
   * Returns the time until the next multiple of an interval. Threads that wait for that time wake
   * the daemon only once between them.
   */
  public Duration untilNextTick(Duration interval) {
    return interval.minusNanos(Math.floorMod(clock().bootNanos(), interval.toNanos()));
  }

  /** Returns the ports and the directory that the leases and the starts of guests need. */
  public DiskLeases.World world() {
    return new DiskLeases.World(tasks(), ports.processes(), clock(), DiskLeases.World.GUESTS);
  }

  /** Creates a listener that binds its socket again if the socket's file is removed. */
  public RebindingListener listener(SocketFile file) throws IOException {
    UnixSockets sockets = kept.sockets();
    return new RebindingListener(sockets.listen(file), file, sockets, tasks(), log::warn);
  }

  /** Like {@link #listener}, for a socket that systemd has handed over. */
  public RebindingListener inherited(int descriptor, SocketFile file) throws IOException {
    return RebindingListener.inherited(descriptor, file, kept.sockets(), tasks(), log::warn);
  }
}
