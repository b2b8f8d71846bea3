// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonAnswer;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.hostdaemon.DaemonSpace;
import dev.leasehold.console.hostdaemon.DaemonSpace.Health;
import dev.leasehold.console.hostdaemon.DaemonWatchdog;
import dev.leasehold.console.json.Json;
import dev.leasehold.console.report.ReportJson;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.daemon.status.StoreReport;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.run.local.RunRecord;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;

/** The JSON of {@code status}, of hosts and leases, as docs/reference/cli.md promises it. */
final class ViewJson {
  private ViewJson() {}

  /**
   * The whole JSON of {@code status}.
   *
   * @param fault why the directory cannot be read; then the view is that of the daemon
   */
  static Json status(View view, StatusVerdict verdict, boolean all, Optional<String> fault) {
    LocalHost host = view.host();
    LeaseDirectory directory = host.directory();
    return new Json()
        .put("verdict", verdict.json())
        .put("lease_dir", directory.path())
        .put("lockspace", directory.lockspace())
        .put("lockspace_exists", view.description().isPresent() || fault.isPresent())
        .put("watchdog", watchdog(directory, host.daemon()))
        .put("daemon", daemon(host.daemon(), directory))
        .put("hosts", hosts(view, all))
        .put("leases", leases(view, all))
        .put("report", host.daemon().said().flatMap(DaemonReport::report).map(ReportJson::encode))
        .put("loss", host.openLoss().map(loss -> loss(loss, host)))
        .put("fault", fault)
        .put("read_at", readAt(host));
  }

  /**
   * When the daemon last read the hosts that are shown; empty if the command has read them itself.
   */
  static Optional<Instant> readAt(LocalHost host) {
    return host.reported()
        .flatMap(StoreReport::readAt)
        .map(at -> at.truncatedTo(ChronoUnit.SECONDS));
  }

  private static Json loss(LossReport loss, LocalHost host) {
    return new Json()
        .put("at", loss.at())
        .put("why", loss.why())
        .put("stopped", loss.holders(), holder -> stopped(holder, host));
  }

  private static Json stopped(LossReport.Stopped holder, LocalHost host) {
    return new Json()
        .put("pid", holder.process().pid())
        .put("name", holder.label().name())
        .put("guest", holder.label().guest())
        .put("state", host.outcome(holder).text())
        .put("ended", holder.ended());
  }

  private static Json watchdog(LeaseDirectory directory, DaemonAnswer daemon) {
    Optional<DaemonWatchdog> watchdog = daemon.joined().map(DaemonReport::watchdog);
    boolean protects = watchdog.filter(DaemonWatchdog::isSound).isPresent();
    boolean isKnown = StatusText.isWatchdogKnown(directory, daemon);
    return new Json()
        .put("configured", watchdog.filter(DaemonWatchdog::configured).isPresent())
        .put("words", StatusText.watchdog(directory, daemon))
        .put("protects", isKnown ? protects : Optional.empty())
        .put("armed", watchdog.flatMap(DaemonWatchdog::armed))
        .put("fire_timeout", watchdog.map(DaemonWatchdog::fireTimeout));
  }

  private static Json daemon(DaemonAnswer daemon, LeaseDirectory directory) {
    String state =
        switch (daemon) {
          case DaemonAnswer.Absent _ -> "absent";
          case DaemonAnswer.Mute _ -> "mute";
          case DaemonAnswer.Told told -> told.here().isPresent() ? "joined" : "not_joined";
        };
    List<DaemonSpace> spaces = daemon.said().map(DaemonReport::lockspaces).orElse(List.of());
    return new Json()
        .put("socket", daemon.socket())
        .put("state", state)
        .put("words", StatusText.daemon(daemon, directory))
        .put("host_id", daemon.here().map(DaemonSpace::hostId))
        .put("lockspaces", spaces, space -> space(space, daemon));
  }

  private static Json space(DaemonSpace space, DaemonAnswer daemon) {
    Optional<DaemonSpace> renewed =
        Optional.of(space).filter(one -> one.health() != Health.JOINING);
    return new Json()
        .put("lockspace", space.name())
        .put("path", space.path())
        .put("here", daemon.here().filter(space::equals).isPresent())
        .put("host_id", space.hostId())
        .putUnsigned("generation", space.generation())
        .put("io_timeout", space.ioTimeout())
        .put("health", space.health())
        .put("at_risk", space.isAtRisk())
        .put("renewed_seconds_ago", renewed.map(one -> one.unrenewed().toSeconds()))
        .put("lost_in_seconds", renewed.map(one -> one.lostIn().toSeconds()));
  }

  static List<Json> hosts(View view, boolean all) {
    return view.hosts(all).stream().map(host -> host(host, view.run(host))).toList();
  }

  static Json host(SeenHost host, Optional<RunRecord> run) {
    return host.json().put("run", run.map(ViewJson::run)).put("fault", host.fault());
  }

  private static Json run(RunRecord run) {
    return new Json()
        .put("supervisor_pid", run.supervisor().pid())
        .put("command_pid", run.command().map(ProcessId::pid))
        .put("command", run.commandLine());
  }

  static List<Json> leases(View view, boolean all) {
    return view.leases(all).stream().map(lease -> lease(lease, view)).toList();
  }

  static Json lease(LeaseLine lease, View view) {
    return withState(new Json().put("lease", lease.name()).put("disk", lease.disk()), lease, view);
  }

  /** Adds the state, the holders and the fault of a lease. */
  static Json withState(Json into, LeaseLine lease, View view) {
    return into.put("state", view.state(lease))
        .put("holders", lease.holders(), line -> holder(view.holding(line)))
        .put("fault", lease.fault());
  }

  private static Json holder(Holding holding) {
    HolderLine line = holding.holder();
    String nobody = line.isLocal() ? "alive" : "left";
    return new Json()
        .put("mode", holding.mode())
        .put("holds", holding.holds())
        .putUnsigned("host_id", line.hostId())
        .putUnsigned("generation", line.generation())
        .put("host_name", holding.hostName())
        .put("host_state", holding.host().map(SeenHost::stateText).orElse(nobody))
        .put("holder", holding.who())
        .put("guest", line.note().filter(note -> note.guest()).isPresent())
        .put("pid", holding.pid())
        .put("since", holding.since())
        .put("since_exact", holding.noted().isPresent());
  }
}
