// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;

/**
 * The state of a host in all lockspaces of its daemon, since guests may have leases in any of them.
 *
 * @param disks the state in the lease directory
 * @param others the state in the other lockspaces, such as those that VDSM joins
 * @param problems the other problems that the daemon reports
 */
public record DaemonStanding(
    HostStanding disks, List<HostStanding> others, List<Problem> problems) {

  /** The warnings about guests that are down and hosts that are gone. */
  private static final Set<ProblemKind> INCIDENTS =
      Set.of(
          ProblemKind.GUEST_DOWN,
          ProblemKind.FAILOVER_COMING,
          ProblemKind.GUEST_HALTED,
          ProblemKind.HOST_OFFLINE);

  /**
   * Collects the state of all lockspaces.
   *
   * @param facts the daemon's report
   * @param slow whether the storage of the lease directory answers late
   * @param path the path of the lease directory's lockspace
   * @param holders gives the holders of leases in the lockspace at a path
   * @param losses the losses in all lockspaces, oldest first
   * @param outcomes what became of the holders of lost leases
   */
  public static DaemonStanding of(
      DaemonReport facts,
      boolean slow,
      String path,
      Function<String, HolderNames> holders,
      List<LossReport> losses,
      StopOutcomes outcomes) {
    HostStanding disks =
        new HostStanding(
            facts.watchdog(),
            facts.here(),
            facts.obstacle(),
            facts.joinedBy(),
            slow,
            holders.apply(path),
            LossReport.in(path, losses),
            outcomes);
    Map<String, Optional<DaemonSpace>> found = new LinkedHashMap<>();
    for (DaemonSpace space : facts.lockspaces()) {
      boolean isLeft =
          space.health() == Health.LEAVING
              && HostStanding.openLoss(LossReport.in(space.path(), losses)).isEmpty();
      if (space.health() != Health.JOINING && !isLeft) {
        found.put(space.path(), Optional.of(space));
      }
    }
    losses.stream()
        .filter(loss -> loss.over().isEmpty() && outcomes.stillRuns(loss))
        .forEach(loss -> found.putIfAbsent(loss.path(), Optional.empty()));
    found.remove(path);
    List<HostStanding> others = new ArrayList<>();
    for (Map.Entry<String, Optional<DaemonSpace>> other : found.entrySet()) {
      others.add(
          new HostStanding(
              facts.watchdog(),
              other.getValue(),
              Optional.empty(),
              Optional.empty(),
              false,
              holders.apply(other.getKey()),
              LossReport.in(other.getKey(), losses),
              outcomes));
    }
    return new DaemonStanding(disks, List.copyOf(others), facts.problems());
  }

  /** Whether the daemon reports no problem, and all other lockspaces are healthy. */
  public boolean areOthersHealthy(Instant now) {
    return problems.isEmpty() && others.stream().allMatch(one -> one.verdict(now).isOk());
  }

  /** Returns the worst verdict, followed by the others that are not OK. */
  public StatusVerdict verdict(Instant now) {
    if (disks.watchdog().resetIn().isPresent()) {
      return disks.verdict(now);
    }
    List<StatusVerdict> all = new ArrayList<>();
    // A daemon that was restarted during an outage is not waiting to join: it has its leases.
    boolean resumesInOutage =
        disks.here().isEmpty()
            && disks.joinedBy().isPresent()
            && problems.stream().anyMatch(it -> it.kind().stopsRenewals());
    if (!resumesInOutage && !isReportedFull(disks) && (others.isEmpty() || !disks.isElsewhere())) {
      all.add(disks.verdict(now));
    }
    others.stream()
        .filter(other -> !isReportedFull(other))
        .forEach(other -> all.add(other.verdictByName(now)));
    List<StatusVerdict> matters = new ArrayList<>();
    List<StatusVerdict> alarms = new ArrayList<>();
    // An incident that is under way comes before warnings about faults that have not happened.
    List<Problem> byUrgency =
        problems.stream()
            .sorted(Comparator.comparing(it -> !INCIDENTS.contains(it.kind())))
            .toList();
    for (ProblemText.Line line : ProblemText.lines(byUrgency)) {
      StatusVerdict verdict = StatusVerdict.of(line);
      // Lost leases and a failed join are more urgent than a start that somebody may try.
      ProblemKind kind = line.problem().kind();
      boolean isOfFutureStarts =
          kind == ProblemKind.LIBVIRT_UNPROTECTED || kind == ProblemKind.HOST_UNPROTECTED;
      (verdict.isAlarming() && !isOfFutureStarts ? alarms : matters).add(verdict);
    }
    // The lockspace and the report are read one after the other, so only one may show the outage.
    if (disks.here().filter(space -> space.health() == Health.OUTAGE).isPresent()
        && problems.stream().noneMatch(it -> it.kind().stopsRenewals())) {
      alarms.add(
          StatusVerdict.critical(
              "STORAGE OUTAGE: no renewal has succeeded for %d s"
                  .formatted(disks.here().orElseThrow().unrenewed().toSeconds()),
              "check the storage now"));
    }
    all.addAll(0, alarms);
    HostStanding.unguarded(disks.watchdog()).ifPresent(matters::add);
    StatusVerdict worst = StatusVerdict.worstFirst(all);
    return worst
        .with(worst.also().stream().filter(one -> !one.isOk()).toList())
        .combinedWith(matters);
  }

  /** Whether the alarm of a full storage already says all that a lockspace's verdict would say. */
  private boolean isReportedFull(HostStanding standing) {
    Optional<String> failing =
        standing
            .here()
            .filter(space -> space.health() == Health.FAILING || space.health() == Health.AT_RISK)
            .map(DaemonSpace::path);
    return failing.isPresent()
        && problems.stream()
            .filter(it -> it.kind() == ProblemKind.STORAGE_FULL)
            .map(it -> new StoreAddress(it.get(Problem.Field.STORE)).lockspacePath())
            .anyMatch(failing.get()::equals);
  }
}
