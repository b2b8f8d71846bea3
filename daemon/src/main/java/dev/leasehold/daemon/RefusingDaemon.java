// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.FailureMessages;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.libvirt.LibvirtService;
import dev.leasehold.daemon.log.DaemonLog;
import dev.leasehold.daemon.sanlock.SanlockService;
import dev.leasehold.daemon.status.ReportServer;
import dev.leasehold.daemon.systemd.ServiceJob;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.libvirt.virtlockd.server.VirtlockdServer;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.linux.OwnName;
import dev.leasehold.linux.ServiceManager;
import dev.leasehold.linux.socket.InheritedDescriptors;
import dev.leasehold.linux.socket.RebindingListener;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.report.Report;
import dev.leasehold.sanlock.server.DaemonSide;
import dev.leasehold.sanlock.server.SanlockServer;
import dev.leasehold.sanlock.server.ServerLimits;
import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * Stands in for a daemon that cannot start. systemd keeps the sockets open, so a client would
 * otherwise wait for ever. This class refuses each client, and tells it why.
 */
record RefusingDaemon(String why, DaemonLog log, LinuxPorts ports) {
  /**
   * How long clients are refused before the next attempt to start. The obstacle may be gone by
   * then.
   */
  private static final Duration STAYS = Duration.ofSeconds(30);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);
  private static final int MAX_CONNECTIONS = 1000;

  /**
   * Refuses clients for a while, if systemd has handed over a socket. This happens only after an
   * automatic restart, so that a manual start fails at once.
   *
   * @param over whether there is reason to try the start again earlier
   */
  static void serve(String why, InheritedDescriptors sockets, DaemonLog log, BooleanSupplier over) {
    Map<String, String> variables = System.getenv();
    Optional<Integer> libvirt = sockets.take(LibvirtService.SYSTEMD_NAME);
    Optional<Integer> sanlock = sockets.take(SanlockService.SYSTEMD_NAME);
    if (libvirt.or(() -> sanlock).isPresent() && ServiceJob.isAutomaticRestart(variables)) {
      new RefusingDaemon(why, log, new LinuxPorts((task, fault) -> log.error(task + ": " + fault)))
          .serve(libvirt, sanlock, new ServiceManager(variables, log::warn), over);
    }
  }

  private void serve(
      Optional<Integer> libvirt,
      Optional<Integer> sanlock,
      ServiceManager service,
      BooleanSupplier over) {
    Optional<ReportServer> reportServer = Optional.empty();
    try (UnixSockets all = new UnixSockets()) {
      if (libvirt.isPresent()) {
        VirtlockdServer.refusing(
                listener(libvirt.get(), all),
                "the daemon of Leasehold cannot start: " + why,
                Account.current().uid(),
                MAX_CONNECTIONS,
                log::log)
            .start();
      }
      if (sanlock.isPresent()) {
        LeaseManager ended =
            ports.engine(EngineConfig.of(OwnName.of(Optional.empty())), new NoWatchdog());
        ended.shutdown(false);
        RebindingListener listener = listener(sanlock.get(), all);
        reportServer =
            ReportServer.startWithReport(
                new ReportServer.Beside(listener.path(), all, ports.tasks(), log::warn), report());
        new SanlockServer(listener, ended, new Side(), ServerLimits.DEFAULT).start();
      }
      service.ready("CANNOT START, refuses everything: " + why);
      long end = ports.clock().bootNanos() + STAYS.toNanos();
      while (ports.clock().bootNanos() < end && !over.getAsBoolean()) {
        ports.tasks().sleep(POLL_INTERVAL);
      }
    } catch (IOException | LeaseException e) {
      log.warn(
          "clients cannot be told that the daemon cannot start: " + FailureMessages.describe(e));
    } finally {
      reportServer.ifPresent(ReportServer::close);
    }
  }

  private Report report() {
    Report.Builder report = new Report.Builder(HostName.current());
    report.obstacle(Problem.joinFailed("the daemon cannot start: " + why, false));
    return report.build();
  }

  private RebindingListener listener(int descriptor, UnixSockets sockets) throws IOException {
    SocketFile file = SocketFile.ownedByUs(Path.of("no name"));
    return RebindingListener.inherited(descriptor, file, sockets, ports.tasks(), log::warn);
  }

  /** What the sanlock server needs from the daemon, implemented without a working daemon. */
  private final class Side implements DaemonSide {
    @Override
    public Map<String, String> options() {
      Account account = Account.current();
      return DaemonOptions.DEFAULT.shown(account.uid(), account.gid());
    }

    @Override
    public Map<String, String> more() {
      return Map.of("watchdog_protects", "1");
    }

    @Override
    public byte[] log() {
      return log.dump();
    }

    @Override
    public void logLine(Level level, String line) {
      log.log(level, line);
    }

    @Override
    public long monotonicSeconds() {
      return ports.clock().monotonicSeconds();
    }

    @Override
    public void engineEnded() {
      // The engine was shut down from the start.
    }
  }
}
