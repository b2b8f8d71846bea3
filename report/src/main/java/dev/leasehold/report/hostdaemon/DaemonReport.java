// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.lease.Member;
import dev.leasehold.report.Report;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The state that a daemon reported at one moment.
 *
 * @param hostName the daemon's name in its delta leases
 * @param lockspaces all its lockspaces
 * @param here the lockspace of the queried directory, once it is joined
 * @param hosts what the daemon has seen of the hosts in that lockspace, by host id; empty if only
 *     its sanlock socket was asked
 * @param held the leases that it holds in that lockspace
 * @param resumed a sentence that says when it was restarted and resumed its leases; empty if it was
 *     not, or if only its sanlock socket was asked
 * @param askedPath the path of the queried lockspace
 * @param report empty if only its sanlock socket was asked
 * @param askedNanos the moment of the query, in nanoseconds of CLOCK_BOOTTIME
 */
public record DaemonReport(
    String hostName,
    DaemonWatchdog watchdog,
    List<DaemonSpace> lockspaces,
    Optional<DaemonSpace> here,
    Map<Long, DaemonSighting> hosts,
    List<DaemonHeld> held,
    String resumed,
    String askedPath,
    Optional<Report> report,
    long askedNanos) {

  /**
   * Builds the state of Leasehold's daemon without the sanlock protocol. The result has neither
   * {@link #hosts} nor {@link #held}.
   */
  public static DaemonReport of(
      String hostName,
      DaemonWatchdog watchdog,
      List<DaemonSpace> lockspaces,
      String resumed,
      String askedPath,
      Report report) {
    Optional<DaemonSpace> here =
        lockspaces.stream()
            .filter(space ->
                space.health() != DaemonSpace.Health.JOINING && space.path().equals(askedPath))
            .findFirst();
    return new DaemonReport(
        hostName,
        watchdog,
        lockspaces,
        here,
        Map.of(),
        List.of(),
        resumed,
        askedPath,
        Optional.of(report),
        0);
  }

  /** Whether the daemon has found out that the storage of the queried store does not answer. */
  public boolean storageHangs() {
    return here.filter(space -> space.hangs() && space.health() != DaemonSpace.Health.WELL)
            .isPresent()
        || obstacle().filter(Problem::isUnreachable).isPresent()
        || outage().filter(it -> it.kind() == ProblemKind.STORAGE_OUTAGE).isPresent();
  }

  /**
   * Returns the outage of the queried store, or that it is full, while this host's leases are
   * valid.
   */
  public Optional<Problem> outage() {
    return problems().stream()
        .filter(problem -> problem.kind().stopsRenewals())
        .filter(outage ->
            new StoreAddress(outage.get(Problem.Field.STORE)).lockspacePath().equals(askedPath))
        .findFirst();
  }

  /** Returns what keeps the daemon from joining the store that it was asked about. */
  public Optional<Problem> obstacle() {
    return inAskedStore()
        .flatMap(Report.ThisHost::obstacle)
        .map(it -> Problem.joinFailed(it.cause(), it.storageHangs()));
  }

  /** When the daemon will have joined the store that it was asked about, while it is joining. */
  public Optional<Instant> joinedBy() {
    return inAskedStore().flatMap(Report.ThisHost::joinedBy);
  }

  /**
   * Returns the report's part about this host, if it applies to the store that the daemon was asked
   * about. A daemon that cannot start knows no store, and its obstacle applies to every store.
   */
  private Optional<Report.ThisHost> inAskedStore() {
    return report.filter(it -> it.stores().isEmpty() || it.hasStoreAt(askedPath)).map(Report::host);
  }

  /** The problems that the daemon reports, the worst first. */
  public List<Problem> problems() {
    return report.map(Report::problems).orElse(List.of());
  }

  /** Whether the storage of the store that the daemon was asked about has split. */
  public boolean isStorageSplit() {
    return problems().stream()
        .filter(problem -> problem.kind() == ProblemKind.STORAGE_SPLIT)
        .anyMatch(split -> (askedPath + "/").startsWith(split.get(Problem.Field.STORE) + "/"));
  }

  /** Whether a member of the queried lockspace is the daemon itself. */
  public boolean isOwn(Member member) {
    return here.filter(it -> it.member().equals(member)).isPresent();
  }

  /** Whether the daemon keeps its leases in the store that it was asked about, or tries to. */
  public boolean usesAskedStore() {
    return here.isPresent() || obstacle().isPresent() || joinedBy().isPresent();
  }

  /**
   * Completes the result of {@link #of} for a command.
   *
   * @param problems all problems of this host, in place of those that the daemon tracks
   * @param nanos the present time by CLOCK_BOOTTIME
   */
  public DaemonReport with(
      List<Problem> problems, Map<Long, DaemonSighting> seen, List<DaemonHeld> leases, long nanos) {
    Optional<Report> whole = report.map(it -> it.with(it.guests(), problems));
    return new DaemonReport(
        hostName, watchdog, lockspaces, here, seen, leases, resumed, askedPath, whole, nanos);
  }
}
