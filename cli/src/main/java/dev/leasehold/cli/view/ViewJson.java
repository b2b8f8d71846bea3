// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonAnswer;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.hostdaemon.DaemonSpace;
import dev.leasehold.console.hostdaemon.DaemonSpace.Health;
import dev.leasehold.console.hostdaemon.DaemonWatchdog;
import dev.leasehold.console.json.Json;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.daemon.verdict.StatusVerdict;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/** The JSON of {@code status}, of hosts and leases, as docs/cli.md promises it. */
final class ViewJson {
  private ViewJson() {}

  /**
   * All of {@code status}.
   *
   * @param fault why the directory cannot be read; then the view is that of the daemon
   */
  static Json.Members status(
      View view, StatusVerdict verdict, boolean all, Optional<String> fault) {
    LocalHost host = view.host();
    LeaseDirectory directory = host.directory();
    return new Json.Members()
        .put("verdict", verdict.json())
        .put("lease_dir", directory.path())
        .put("lockspace", directory.lockspace())
        .put("lockspace_exists", view.lockspace().isPresent() || fault.isPresent())
        .put("watchdog", watchdog(directory, host.daemon()))
        .put("daemon", daemon(host.daemon(), directory))
        .put("hosts", Json.array(HostsCommand.shown(view.hosts(), all), ViewJson::host))
        .put("leases", Json.array(view.leases(all), lease -> lease(lease, view)))
        .put("loss", host.openLoss().map(loss -> loss(loss, host)).orElse(Json.Null.NULL))
        .putText("fault", fault);
  }

  private static Json loss(LossReport loss, LocalHost host) {
    return new Json.Members()
        .put("at", loss.at().toString())
        .put("why", loss.why())
        .put(
            "stopped",
            Json.array(
                loss.holders(),
                holder ->
                    new Json.Members()
                        .put("pid", holder.process().pid())
                        .put("name", holder.label().name())
                        .put("guest", holder.label().guest())
                        .put("state", host.outcome(holder).text())
                        .putText("ended", holder.ended().map(Instant::toString))));
  }

  private static Json watchdog(LeaseDirectory directory, DaemonAnswer daemon) {
    Optional<DaemonWatchdog> watchdog = daemon.joined().map(DaemonReport::watchdog);
    return new Json.Members()
        .put("configured", watchdog.filter(DaemonWatchdog::configured).isPresent())
        .put("words", StatusText.watchdog(directory, daemon))
        .put(
            "protects",
            StatusText.isWatchdogKnown(directory, daemon)
                ? new Json.Bool(watchdog.filter(DaemonWatchdog::isSound).isPresent())
                : Json.Null.NULL)
        .putWhole("armed", watchdog.flatMap(DaemonWatchdog::armed))
        .putWhole("fire_timeout", watchdog.map(known -> (long) known.fireTimeout()));
  }

  private static Json daemon(DaemonAnswer daemon, LeaseDirectory directory) {
    return new Json.Members()
        .put("socket", daemon.socket().toString())
        .put(
            "state",
            switch (daemon) {
              case DaemonAnswer.Absent _ -> "absent";
              case DaemonAnswer.Mute _ -> "mute";
              case DaemonAnswer.Told told -> told.here().isPresent() ? "joined" : "not_joined";
            })
        .put("words", StatusText.daemon(daemon, directory))
        .putWhole("host_id", daemon.here().map(DaemonSpace::hostId))
        .put(
            "lockspaces",
            Json.array(
                daemon.said().map(DaemonReport::lockspaces).orElse(List.of()),
                space -> space(space, daemon)));
  }

  private static Json space(DaemonSpace space, DaemonAnswer daemon) {
    Optional<DaemonSpace> renewed =
        Optional.of(space).filter(one -> one.health() != Health.JOINING);
    return new Json.Members()
        .put("lockspace", space.name())
        .put("path", space.path())
        .put("here", daemon.here().filter(space::equals).isPresent())
        .put("host_id", space.hostId())
        .put("generation", new Json.Unsigned(space.generation()))
        .put("io_timeout", space.ioTimeout())
        .put("health", space.health().text())
        .put("at_risk", space.isAtRisk())
        .putWhole("renewed_seconds_ago", renewed.map(one -> one.unrenewed().toSeconds()))
        .putWhole("lost_in_seconds", renewed.map(one -> one.lostIn().toSeconds()));
  }

  static Json.Members host(HostLine host) {
    return host.seen()
        .json(HostPorts.clock().wallTime())
        .put(
            "run",
            host.run()
                .<Json>map(
                    run ->
                        new Json.Members()
                            .put("supervisor_pid", run.supervisor().pid())
                            .putWhole("command_pid", run.command().map(id -> (long) id.pid()))
                            .put("command", run.commandLine()))
                .orElse(Json.Null.NULL))
        .putText("fault", host.seen().fault());
  }

  static Json.Members lease(LeaseLine lease, View view) {
    return new Json.Members()
        .put("lease", lease.name())
        .putText("disk", lease.disk())
        .put("state", view.state(lease).text())
        .put("holders", Json.array(lease.holders(), line -> holder(view.holding(line))))
        .putText("fault", lease.fault());
  }

  private static Json holder(Holding holding) {
    HolderLine line = holding.holder();
    SeenHost.State nobody = line.isLocal() ? SeenHost.State.ALIVE : SeenHost.State.LEFT;
    return new Json.Members()
        .put("mode", line.shared() ? "shared" : "exclusive")
        .put("holds", holding.holds())
        .put("host_id", new Json.Unsigned(line.hostId()))
        .put("generation", new Json.Unsigned(line.generation()))
        .putText("host_name", holding.hostName())
        .put("host_state", holding.host().map(HostLine::state).orElse(nobody).text())
        .putText("holder", holding.who())
        .put("guest", line.note().filter(note -> note.guest()).isPresent())
        .putWhole("pid", holding.pid())
        .putText("since", holding.since().map(Instant::toString))
        .put("since_exact", holding.sinceExact());
  }
}
