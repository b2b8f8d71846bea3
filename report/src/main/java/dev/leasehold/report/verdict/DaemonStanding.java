// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.StoreText;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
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
 * @param reported the problems that the daemon reports
 */
public record DaemonStanding(
    HostStanding disks, List<HostStanding> others, List<Problem> reported) {

  /** The kinds that follow from the state of a lockspace or of the watchdog. */
  private static final Set<ProblemKind> DERIVED =
      Set.of(
          ProblemKind.RESET_COMING,
          ProblemKind.NO_WATCHDOG,
          ProblemKind.LEASE_LOST,
          ProblemKind.LEASE_AT_RISK,
          ProblemKind.RENEWAL_FAILED,
          ProblemKind.JOIN_FAILED,
          ProblemKind.NOT_READY,
          ProblemKind.STORE_MISSING,
          ProblemKind.STORAGE_SLOW);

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
            StoreText.path(LeaseholdConfig.LOCKSPACE, path),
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
              StoreText.path(LeaseholdConfig.LOCKSPACE, other.getKey()),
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

  /** Whether the lease directory counts: the daemon uses it, or uses no other lockspace. */
  private boolean needsDisks() {
    return others.isEmpty() || !disks.isElsewhere();
  }

  /** Says whether the holders in all lockspaces are protected, and names those of the first. */
  public LeaseUsage usage() {
    HostStanding first = needsDisks() ? disks : others.getFirst();
    String holders = first.holders().isEmpty() ? "" : ": " + first.holders().describe();
    return first.protects() && others.stream().allMatch(HostStanding::protects)
        ? new LeaseUsage(true, "protected" + holders)
        : LeaseUsage.NOT_RENEWING;
  }

  /**
   * Returns the reported problems and those of the lockspaces and the watchdog, the most urgent
   * first. The latter are always derived anew, because they change within seconds.
   */
  public List<Problem> problems(Instant now) {
    List<Problem> found = new ArrayList<>(derived(now));
    // The lockspace and the report are read one after the other, so only one may show the outage.
    disks
        .here()
        .filter(space -> space.health() == Health.OUTAGE && !isOutageReported())
        .map(space -> "no renewal has succeeded for " + space.unrenewed().toSeconds() + " s")
        .map(ProblemKind.STORAGE_OUTAGE.ofStore(disks.store())::because)
        .ifPresent(found::add);
    List<Problem> lasting =
        reported.stream()
            .filter(it -> !DERIVED.contains(it.kind()) || found.stream().anyMatch(it::isSameAs))
            .toList();
    return ProblemList.merge(lasting, found);
  }

  /** Returns at most one problem for each lockspace, and one for the watchdog. */
  public List<Problem> derived(Instant now) {
    List<Problem> found = new ArrayList<>();
    // A daemon that was restarted during an outage is not waiting to join: it has its leases.
    boolean resumesInOutage =
        disks.here().isEmpty() && disks.joinedBy().isPresent() && isOutageReported();
    if (!resumesInOutage && !isReportedFull(disks) && needsDisks()) {
      disks.problem(now).ifPresent(found::add);
    }
    others.stream()
        .filter(other -> !isReportedFull(other))
        .forEach(other -> other.problemByName(now).ifPresent(found::add));
    DaemonWatchdog watchdog = disks.watchdog();
    if (watchdog.resetIn().isPresent()) {
      Instant at = now.plus(watchdog.resetIn().get()).truncatedTo(ChronoUnit.SECONDS);
      found.add(ProblemKind.RESET_COMING.problem().with(Field.UNTIL, at));
    } else if (watchdog.configured() && !watchdog.isEffective()) {
      found.add(ProblemKind.NO_WATCHDOG.problem());
    }
    return found;
  }

  private boolean isOutageReported() {
    return reported.stream().anyMatch(it -> it.kind().stopsRenewals());
  }

  /** Whether the alarm of a full storage already says all that a lockspace's problem would say. */
  private boolean isReportedFull(HostStanding standing) {
    Optional<String> failing =
        standing
            .here()
            .filter(space -> space.health() == Health.FAILING || space.health() == Health.AT_RISK)
            .map(DaemonSpace::path);
    return failing.isPresent()
        && reported.stream()
            .filter(it -> it.kind() == ProblemKind.STORAGE_FULL)
            .map(it -> new StoreAddress(it.get(Field.STORE)).lockspacePath())
            .anyMatch(failing.get()::equals);
  }
}
