// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.Printable;
import dev.leasehold.report.GuestText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Says whether all guests of a cluster run, and whether the cluster can lose any one host. Notices
 * and muted problems count here, because they are true although they raise no alarm.
 */
final class ClusterSummary {
  private static final int MAX_NAMED_HOSTS = 3;

  /** The guests that these problems are about would stay down if their host died. */
  private static final Set<ProblemKind> UNCOVERED =
      Set.of(ProblemKind.HOST_LOSS_NOT_COVERED, ProblemKind.HOST_WITHOUT_HA);

  /** With these problems, the cluster may have guests that this host does not know. */
  private static final Set<ProblemKind> HIDE_GUESTS =
      Set.of(
          ProblemKind.HOST_WITHOUT_HA,
          ProblemKind.FAILOVER_FAILS,
          ProblemKind.GUEST_RECORD_DAMAGED);

  private final Report report;

  /** The guests that were not stopped on purpose. */
  private final List<Guest> started;

  ClusterSummary(Report report) {
    this.report = report;
    this.started =
        report.guests().stream().filter(guest -> guest.state() != Guest.State.STOPPED).toList();
  }

  /** Whether every guest runs that was not stopped on purpose. */
  boolean allRun() {
    return started.stream().allMatch(ClusterSummary::runs);
  }

  /** Returns both answers as one sentence, which is safe to print. */
  String sentence() {
    if (started.isEmpty()) {
      return mayLackGuests() ? "all known guests are stopped" : "all guests are stopped";
    }
    return Printable.line(guests() + ", and " + cover());
  }

  private static boolean runs(Guest guest) {
    return guest.state() == Guest.State.RUNNING || guest.state() == Guest.State.ACTIVE;
  }

  private boolean mayLackGuests() {
    return report.problems().stream().anyMatch(problem -> HIDE_GUESTS.contains(problem.kind()));
  }

  private String guests() {
    int count = started.size();
    String noun =
        (mayLackGuests() ? "known " : "")
            + (count < report.guests().size() ? "started " : "")
            + (count == 1 ? "guest" : "guests");
    if (allRun()) {
      return count == 1 ? "the only " + noun + " runs" : "all " + count + " " + noun + " run";
    }
    long running = started.stream().filter(ClusterSummary::runs).count();
    String others =
        started.stream()
            .filter(guest -> !runs(guest))
            .collect(Collectors.groupingBy(Guest::state, TreeMap::new, Collectors.counting()))
            .entrySet()
            .stream()
            .map(state -> state.getValue() + " " + GuestText.state(state.getKey()))
            .collect(Collectors.joining(", "));
    return "%s of %s %s %s (%s)"
        .formatted(running, count, noun, running == 1 || count == 1 ? "runs" : "run", others);
  }

  private String cover() {
    List<String> needed = neededHosts();
    if (needed.size() > MAX_NAMED_HOSTS) {
      return "there are " + needed.size() + " hosts that the cluster cannot lose";
    }
    if (!needed.isEmpty()) {
      return "the cluster cannot lose host " + String.join(" or ", needed);
    }
    long withoutHa = started.stream().filter(guest -> guest.ha() == Guest.Ha.OFF).count();
    if (withoutHa == started.size()) {
      return withoutHa == 1 ? "it has no HA" : "none has HA";
    }
    // The failover check covers only the guests that run.
    if (mayLackGuests() || started.stream().anyMatch(it -> !runs(it) && it.ha() != Guest.Ha.OFF)) {
      return "it is not known whether the cluster can lose a host";
    }
    if (!report.host().covered().orElse(false)) {
      return "the failover check has yet to show that the cluster can lose a host";
    }
    String exempt = withoutHa == 1 ? "1 guest has" : withoutHa + " guests have";
    return "the cluster can lose any one host"
        + (withoutHa == 0 ? "" : ", but " + exempt + " no HA");
  }

  /** Returns the names of the hosts whose guests would not all fail over. */
  private List<String> neededHosts() {
    return Stream.of(
            started.stream().filter(guest -> guest.ha() == Guest.Ha.BLOCKED).map(Guest::host),
            report.problems().stream()
                .filter(problem -> UNCOVERED.contains(problem.kind()))
                .map(problem -> problem.get(Problem.Field.HOST)),
            report.problemsOf(ProblemKind.DEFINITION_NOT_KEPT).stream()
                .map(_ -> report.host().name()))
        .flatMap(names -> names)
        .distinct()
        .sorted()
        .toList();
  }
}
