// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import dev.leasehold.cli.local.ClusterHistory;
import dev.leasehold.cli.local.OwnRuns;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.Failure;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.FullReport;
import dev.leasehold.report.status.Headline;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.run.local.RunRecord;
import java.math.BigInteger;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;

/**
 * The JSON of {@code status} and {@code why}, as docs/reference/leasehold.schema.json promises it.
 */
final class ViewJson {
  private ViewJson() {}

  record Status(
      Headline.AsJson verdict,
      List<Problem> problems,
      String leaseDir,
      String lockspace,
      boolean lockspaceExists,
      WatchdogPart watchdog,
      DaemonPart daemon,
      List<Host> hosts,
      List<Lease> leases,
      Optional<Report> report,
      Optional<Loss> loss,
      Optional<String> fault,
      Optional<Instant> readAt) {}

  record WatchdogPart(
      boolean configured,
      String words,
      Optional<Boolean> protects,
      Optional<Long> armed,
      Optional<Integer> fireTimeout) {}

  record DaemonPart(
      Path socket, String state, String words, Optional<Long> hostId, List<Space> lockspaces) {}

  record Space(
      String lockspace,
      String path,
      boolean here,
      long hostId,
      BigInteger generation,
      int ioTimeout,
      Health health,
      boolean atRisk,
      Optional<Long> renewedSecondsAgo,
      Optional<Long> lostInSeconds) {}

  record Loss(Instant at, String why, List<Stopped> stopped) {}

  record Stopped(int pid, String name, boolean guest, String state, Optional<Instant> ended) {}

  record Host(@JsonUnwrapped SeenHost.AsJson seen, Optional<Run> run, Optional<String> fault) {}

  record Run(int supervisorPid, Optional<Integer> commandPid, String command) {}

  record Lease(
      String lease,
      Optional<String> disk,
      String state,
      List<Holder> holders,
      Optional<String> fault) {}

  record Holder(
      HoldMode mode,
      boolean holds,
      BigInteger hostId,
      BigInteger generation,
      Optional<String> hostName,
      String hostState,
      Optional<String> holder,
      boolean guest,
      Optional<Long> pid,
      Optional<Instant> since,
      boolean sinceExact) {}

  record Why(
      @JsonUnwrapped WhyAnswer verdict,
      Optional<Boolean> inUse,
      List<Lease> leases,
      List<ClusterHistory.AsJson> history,
      Optional<String> historyNotice) {}

  static Status status(View view, boolean all) throws Failure {
    return new Status(
        view.report().headline().json(),
        view.report().problems(),
        view.directory().path(),
        LeaseDirectory.LOCKSPACE,
        view.store().lockspace().isPresent() || view.fault().isPresent(),
        watchdog(view),
        daemon(view),
        hosts(view, all),
        leases(view, all),
        view.report().report(),
        view.openLoss()
            .map(
                it ->
                    new Loss(
                        it.at(), it.why(), it.holders().stream().map(ViewJson::stopped).toList())),
        view.fault().map(Failure::message),
        readAt(view));
  }

  static Why why(Explanation answer, ClusterHistory history) {
    return new Why(
        answer.verdict(),
        answer.certainUse(),
        answer.leases(),
        history.entries().stream().map(ClusterHistory.Entry::json).toList(),
        history.notice());
  }

  private static Optional<Instant> readAt(View view) {
    return view.store().readAt().map(at -> at.truncatedTo(ChronoUnit.SECONDS));
  }

  private static Stopped stopped(FullReport.StoppedHolder it) {
    return new Stopped(
        it.pid(), it.label().name(), it.label().guest(), it.outcome().text(), it.ended());
  }

  private static WatchdogPart watchdog(View view) {
    Optional<DaemonWatchdog> watchdog =
        view.store().here().flatMap(_ -> view.report().daemon().watchdog());
    boolean protects = watchdog.filter(DaemonWatchdog::isEffective).isPresent();
    return new WatchdogPart(
        watchdog.filter(DaemonWatchdog::configured).isPresent(),
        StatusText.watchdog(view),
        Optional.of(protects).filter(_ -> StatusText.isWatchdogKnown(view)),
        watchdog.flatMap(DaemonWatchdog::armed),
        watchdog.map(DaemonWatchdog::fireTimeout));
  }

  private static DaemonPart daemon(View view) {
    FullReport.DaemonState daemon = view.report().daemon();
    Optional<DaemonSpace> here = view.store().here();
    String answering = here.isPresent() ? "joined" : "not_joined";
    String otherwise = daemon.whyMute().isPresent() ? "mute" : "absent";
    return new DaemonPart(
        DaemonSocket.of(System.getenv()),
        daemon.answers() ? answering : otherwise,
        StatusText.daemon(view),
        here.map(DaemonSpace::hostId),
        daemon.lockspaces().stream().map(it -> space(it, here.equals(Optional.of(it)))).toList());
  }

  private static Space space(DaemonSpace space, boolean isHere) {
    Optional<DaemonSpace> renewed = Optional.of(space).filter(it -> it.health() != Health.JOINING);
    return new Space(
        space.name(),
        space.path(),
        isHere,
        space.hostId(),
        Json.unsigned(space.generation()),
        space.ioTimeout(),
        space.health(),
        space.isAtRisk(),
        renewed.map(it -> it.unrenewed().toSeconds()),
        renewed.map(it -> it.lostIn().toSeconds()));
  }

  private static List<Host> hosts(View view, boolean all) {
    return view.hosts(all).stream().map(host -> host(host, view.runs())).toList();
  }

  private static Host host(SeenHost host, OwnRuns runs) {
    return new Host(
        host.json(host.name()), runs.named(host.signed()).map(ViewJson::run), host.fault());
  }

  private static Run run(RunRecord run) {
    return new Run(run.supervisor().pid(), run.command().map(ProcessId::pid), run.commandLine());
  }

  private static List<Lease> leases(View view, boolean all) {
    return view.leases(all).stream().map(lease -> lease(lease, view)).toList();
  }

  static Lease lease(LeaseLine lease, View view) {
    List<Holder> holders = lease.holders().stream().map(it -> holder(view.holding(it))).toList();
    return new Lease(lease.name(), lease.disk(), view.state(lease).text(), holders, lease.fault());
  }

  private static Holder holder(Holding holding) {
    HolderLine line = holding.holder();
    return new Holder(
        holding.mode(),
        holding.holds(),
        Json.unsigned(line.hostId()),
        Json.unsigned(line.generation()),
        holding.hostName(),
        holding.host().map(SeenHost::stateText).orElse(line.isLocal() ? "alive" : "left"),
        holding.who(),
        line.note().filter(HolderNote::guest).isPresent(),
        holding.pid(),
        holding.since(),
        holding.noted().isPresent());
  }
}
