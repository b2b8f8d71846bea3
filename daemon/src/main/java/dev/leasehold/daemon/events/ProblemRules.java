// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.report.status.Incidents;
import java.time.Duration;
import java.time.Instant;

/** What {@link ProblemTracker} needs to know about each kind of problem. */
public final class ProblemRules {
  /** A drain or a pause that lasts longer than this may have been forgotten. */
  private static final Duration LONG_DRAIN = Duration.ofHours(4);

  private ProblemRules() {}

  /** Returns a problem with the severity that its age gives it. */
  static Problem aged(Problem problem, Instant now) {
    boolean isOverdue =
        (problem.kind() == ProblemKind.HOST_DRAINED
                || problem.kind() == ProblemKind.HOST_LOSS_NOT_COVERED)
            && problem.time(Field.SINCE).filter(now.minus(LONG_DRAIN)::isAfter).isPresent();
    return isOverdue ? problem.withSeverity(Problem.Severity.WARNING) : problem;
  }

  /**
   * Returns for how long a problem that polls find must last before it is an event. A problem that
   * is given to {@link ProblemTracker#begin} has no grace.
   *
   * @param isDaemonNew whether a set-up may still be under way
   */
  static Duration grace(Problem problem, boolean isDaemonNew) {
    return switch (problem.kind()) {
      case RESET_COMING,
          DISK_UNAVAILABLE,
          IMAGE_DENIED,
          IMAGE_REMOVED,
          DUPLICATE_UUID,
          STORAGE_NEARLY_FULL,
          JOURNAL_UNWRITABLE,
          HOST_OFFLINE,
          HOST_DRAINED ->
          Duration.ZERO;
      case GUEST_WITHOUT_LEASES -> Duration.ofSeconds(isDaemonNew ? 60 : 0);
      case LIBVIRT_UNPROTECTED -> Duration.ofSeconds(isDaemonNew ? 60 : 10);
      // A set-up, a boot or a restart causes these problems for a while.
      case HOST_UNPROTECTED,
          HOST_UNFIT,
          HOST_WITHOUT_HA,
          HOST_LOSS_NOT_COVERED,
          NO_CARRIER,
          RULE_BROKEN,
          DAEMON_ENDING,
          SETTINGS_PENDING,
          CONFIGURATION_PENDING,
          FAILOVER_FAILS,
          RECORD_FAILS,
          RENEWAL_FAILED,
          STORAGE_SLOW ->
          Duration.ofSeconds(60);
      // The engine announces an outage, once it knows whether the other hosts have it, too.
      case STORAGE_OUTAGE -> Duration.ofSeconds(60);
      // Hosts need up to four renewals to find each other.
      case OUTAGE_NOT_SURVIVED -> Duration.ofSeconds(80);
      // An ordinary restart is over by then. A restart that is blocked is announced at once.
      case GUEST_DOWN -> Duration.ofSeconds(isUnrecordedEnd(problem) ? 30 : 90);
      case NOT_READY -> Duration.ofMinutes(10);
      default -> Duration.ofSeconds(10);
    };
  }

  /** Whether this kind is about this host's delta lease. One such problem hides the others. */
  static boolean isOfHostLease(ProblemKind kind) {
    return Incidents.OF_STORAGE.contains(kind);
  }

  /**
   * Whether the other hosts learn of a problem only from this host's bulletin. They see the state
   * of this host's lease by themselves, and another lockspace does not concern them.
   */
  static boolean isPublished(Problem problem) {
    return StoreAddress.isStore(lockspace(problem))
        && switch (problem.kind()) {
          case DUPLICATE_UUID, NAMESAKE, NAMESAKE_HAS_RUN, HOST_IGNORES_LEASE, FENCE_FAILED -> true;
          case GUEST_DOWN -> isUnrecordedEnd(problem);
          case NOT_READY, LIBVIRT_UNPROTECTED, LATE_WRITES, HOLDER_STUCK, GUESTS_STOPPED -> false;
          default -> !problem.kind().isOfCluster() && !isOfHostLease(problem.kind());
        };
  }

  /** Whether a guest has ended whose record still shows the other hosts that it runs. */
  private static boolean isUnrecordedEnd(Problem problem) {
    return problem.get(Field.END).equals("unrecorded");
  }

  /** Whether only a host that renews its lease can find that a problem of this kind has ended. */
  static boolean needsStorage(ProblemKind kind) {
    return switch (kind) {
      case STORAGE_SPLIT,
          STORAGE_NEARLY_FULL,
          STORAGE_UNSUITABLE,
          STORE_NOT_SHARED,
          LEASES_HIDDEN,
          OUTAGE_NOT_SURVIVED,
          RECORD_FAILS,
          FAILOVER_FAILS,
          DEFINITION_NOT_KEPT,
          RECORD_INCOMPLETE,
          HOLDER_STUCK,
          LATE_WRITES,
          SPLIT_BRAIN,
          GUEST_LACKS_LEASE,
          DISK_UNAVAILABLE,
          IMAGE_DENIED,
          IMAGE_REMOVED ->
          true;
      default -> isOfHostLease(kind) || kind.isOfCluster();
    };
  }

  /** Returns the key that identifies a problem from its beginning to its end. */
  static String key(Problem problem) {
    String subject =
        switch (problem.kind()) {
          case HOLDER_STUCK, LATE_WRITES -> problem.get(Field.PID);
          case IMAGE_DENIED, IMAGE_REMOVED -> problem.subject() + " " + problem.get(Field.FILE);
          default -> isOfHostLease(problem.kind()) ? "" : problem.subject();
        };
    String lockspace = lockspace(problem);
    return problem.kind().text()
        + (subject.isEmpty() ? "" : " " + subject.replace('\n', ' '))
        + (StoreAddress.isStore(lockspace) ? "" : " in " + lockspace)
        + problem.reporter().map(" on "::concat).orElse("");
  }

  /** Returns the name of a problem's lockspace, which is that of the lease store by default. */
  static String lockspace(Problem problem) {
    return problem.fields().getOrDefault(Field.LOCKSPACE, LeaseholdConfig.LOCKSPACE);
  }
}
