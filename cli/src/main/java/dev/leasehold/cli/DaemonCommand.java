// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.daemon.DaemonProcess;
import dev.leasehold.daemon.config.BadOptionException;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.config.SanlockConf;
import dev.leasehold.daemon.http.ListenAddress;
import dev.leasehold.daemon.startup.Settings;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.UnaryOperator;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code leasehold daemon}: runs the daemon with all of its services. */
@Command(
    name = "daemon",
    header = "run the daemon, which holds the leases of this host",
    description =
        """
        Runs in the foreground and serves the virtlockd socket, so that libvirt with
        lock_manager = "lockd" in qemu.conf keeps guests off each other's disks, and
        the sanlock socket, so that libvirt's sanlock plugin, lvmlockd, VDSM and the
        sanlock command work against it unchanged.

        It takes its settings from /etc/leasehold/leasehold.conf, and those that are
        not set there from /etc/libvirt/qemu-sanlock.conf. Both files are optional.
        The daemon creates and joins the lockspace in the lease directory
        automatically (docs/guide/libvirt.md).

        The daemon notifies systemd when it is ready. It exits on SIGTERM, SIGINT and
        SIGHUP, but not while a process has leases: it keeps running until they are
        released, or until a new daemon takes over. "leasehold sanlock client shutdown
        -f 1" kills the processes that have leases.

        The daemon also reads /etc/sanlock/sanlock.conf. SANLOCK_RUN_DIR names another
        run directory, and SANLOCK_PRIVILEGED=0 leaves user and limits as they are
        (docs/reference/daemon.md).
        """,
    footer =
        """
          leasehold daemon
              Serves /run/libvirt/virtlockd-sock and /run/sanlock/sanlock.sock; needs
              root.
          SANLOCK_RUN_DIR=/tmp/lab SANLOCK_PRIVILEGED=0 leasehold daemon \\
            --no-watchdog --leases lab.conf
              Serves /tmp/lab/sanlock.sock, to try things out. Set virtlockd_socket =
              "" in lab.conf, so that it leaves this host's guests alone.
        """)
final class DaemonCommand extends Subcommand {
  /** The values of {@code --log-level}, with the numbers of their priorities in syslog. */
  enum LogLevel {
    ERROR(3),
    WARNING(4),
    INFO(6),
    DEBUG(7);

    final int priority;

    LogLevel(int priority) {
      this.priority = priority;
    }
  }

  @Option(
      names = "--config",
      paramLabel = "FILE",
      description = "Read this file instead of sanlock.conf.")
  Optional<Path> sanlockConf = Optional.empty();

  @Option(
      names = "--leases",
      paramLabel = "FILE",
      description = "Read this file instead of /etc/leasehold/leasehold.conf.")
  Optional<Path> leaseholdConf = Optional.empty();

  @Option(
      names = "--log-level",
      paramLabel = "error|warning|info|debug",
      description = "The log level. Default: info.")
  LogLevel logLevel = LogLevel.INFO;

  @Option(
      names = "--metrics-listen",
      paramLabel = "HOST:PORT",
      description =
          "Serve metrics and the status page at this address, overriding metrics_listen"
              + " (docs/reference/metrics.md). HOST defaults to the loopback address.")
  Optional<String> metricsListen = Optional.empty();

  @Option(
      names = "--no-watchdog",
      description =
          "Run without a watchdog. Nothing then resets this host when leases are lost and their"
              + " holders cannot be killed.")
  boolean noWatchdog;

  @Override
  public int run(Terminal terminal) throws Failure {
    Path sanlock = sanlockConf.orElse(SanlockConf.DEFAULT);
    Path ours = leaseholdConf.orElse(ConfigFiles.LEASEHOLD);
    try {
      return DaemonProcess.run(
          place -> {
            ConfigFiles files = leases(place).withClusterSettings(StateDirectory.path());
            files.remarks().forEach(terminal::printError);
            return new Settings(
                options(terminal, files, place.apply(sanlock)),
                environment(files.config()),
                logLevel.priority,
                Optional.of(
                    new Settings.Leases(
                        files.config(), httpAddress(files.config()), Version.TEXT)));
          },
          List.of(ours, ConfigFiles.privateFileOf(ours), ConfigFiles.QEMU_SANLOCK, sanlock));
    } catch (BadOptionException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message());
    }
  }

  /** The daemon that the host's own file configures owns the host's state, wherever it listens. */
  private Environment environment(LeaseholdConfig config) {
    Map<String, String> variables = new HashMap<>(DaemonSocket.environment(config));
    if (leaseholdConf.isEmpty()
        && System.getenv("LEASEHOLD_CONF") == null
        && System.getenv("SANLOCK_RUN_DIR") == null) {
      variables.putIfAbsent("LEASEHOLD_STATE_DIR", StateDirectory.path().toString());
    }
    return Environment.of(variables);
  }

  private DaemonOptions options(Terminal terminal, ConfigFiles leases, Path sanlock)
      throws BadOptionException {
    DaemonOptions.Builder options = new DaemonOptions.Builder();
    // Guests are other users' processes, and the lease directory belongs to root. So, unlike
    // "sanlock daemon", this daemon runs as root unless it is configured otherwise.
    if (OwnDirectory.isRoot()) {
      options.put(DaemonOption.UNAME, "root");
    }
    if ("1".equals(System.getenv("LEASEHOLD_HIGH_PRIORITY"))) {
      options.put(DaemonOption.HIGH_PRIORITY, 1);
    }
    if (sanlockConf.isPresent()) {
      SanlockConf.readNamed(sanlock, options);
    } else {
      SanlockConf.read(sanlock, options);
    }
    ServiceOptions.take(System.getenv(), options).forEach(terminal::printError);
    LeaseOptions.apply(leases, options);
    options.put(DaemonOption.FOREGROUND, 1);
    options.put(DaemonOption.LOGFILE_PRIORITY, -1);
    options.put(DaemonOption.SYSLOG_PRIORITY, -1);
    if (noWatchdog) {
      options.put(DaemonOption.WATCHDOG_OFF, "--no-watchdog");
    }
    return options.build();
  }

  private ConfigFiles leases(UnaryOperator<Path> place) throws BadOptionException {
    Path original = place.apply(ConfigFiles.QEMU_SANLOCK);
    try {
      return leaseholdConf.isPresent()
          ? ConfigFiles.readNamed(place.apply(leaseholdConf.get()), original)
          : ConfigFiles.read(place.apply(ConfigFiles.LEASEHOLD), original);
    } catch (ConfException e) {
      throw new BadOptionException(e.message());
    }
  }

  private Optional<ListenAddress> httpAddress(LeaseholdConfig config) throws BadOptionException {
    try {
      return metricsListen
          .or(config::metricsListen)
          .map(text -> ListenAddress.parse(text).withAliases(config.metricsNames()));
    } catch (IllegalArgumentException e) {
      throw new BadOptionException("metrics_listen " + e.getMessage());
    }
  }
}
