// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** Combines the problems from several sources into one list, with the most urgent problem first. */
public final class ProblemList {
  private static final Comparator<Problem> BY_URGENCY =
      Comparator.comparing(ProblemList::weight).reversed().thenComparingInt(ProblemList::rank);

  private ProblemList() {}

  /**
   * Returns both lists as one. A problem that was just found replaces the known problem of its kind
   * and subject. It inherits that problem's beginning, and its mute unless it has become worse.
   */
  public static List<Problem> merge(List<Problem> known, List<Problem> found) {
    return Stream.concat(
            known.stream().filter(it -> found.stream().noneMatch(it::isSameAs)),
            found.stream().map(it -> continued(it, known)))
        .sorted(BY_URGENCY)
        .toList();
  }

  private static Problem continued(Problem found, List<Problem> known) {
    Problem before = known.stream().filter(found::isSameAs).findFirst().orElse(found);
    Problem dated =
        found.time(Field.SINCE).isEmpty() && before.time(Field.SINCE).isPresent()
            ? found.with(Field.SINCE, before.get(Field.SINCE))
            : found;
    return before.isMuted() && found.severity().compareTo(before.severity()) <= 0
        ? dated.with(Field.MUTED, before.get(Field.MUTED))
        : dated;
  }

  /** A join is ordinary, but it comes before the warnings, because guests wait for it. */
  private static Severity weight(Problem problem) {
    return problem.kind() == ProblemKind.NOT_READY ? Severity.WARNING : problem.severity();
  }

  /**
   * Orders problems of one severity. Among alarms, a danger to data comes before downtime. Among
   * warnings, an incident that is under way comes before faults that have not happened.
   */
  private static int rank(Problem problem) {
    return switch (problem.kind()) {
      case RESET_COMING -> 0;
      case STORAGE_SPLIT -> 1;
      case GUEST_WITHOUT_LEASES -> 2;
      case LEASE_LOST,
          LEASE_AT_RISK,
          RENEWAL_FAILED,
          JOIN_FAILED,
          NOT_READY,
          STORE_MISSING,
          STORAGE_SLOW ->
          4;
      case LATE_WRITES -> problem.time(Field.UNTIL).isPresent() ? 5 : 3;
      case HOST_ID_CONFLICT, HOLDER_STUCK, LIBVIRT_UNPROTECTED, HOST_UNPROTECTED -> 5;
      case GUESTS_DOWN -> 6;
      case DISK_UNAVAILABLE, GUEST_DOWN, GUEST_HALTED, GUESTS_STOPPED, HOST_SILENT, HOST_OFFLINE ->
          7;
      default -> problem.isAlarming() ? 3 : 8;
    };
  }
}
