// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.Printable;
import dev.leasehold.ha.rules.GuestState;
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

  private static final String COVER_UNKNOWN = ", and it is not known whether they could fail over";

  private final Report report;

  /** The guests that were not stopped on purpose. */
  private final List<Guest> started;

  ClusterSummary(Report report) {
    this.report = report;
    this.started =
        report.guests().stream().filter(guest -> guest.state() != GuestState.STOPPED).toList();
  }

  /** Whether every guest runs that was not stopped on purpose. */
  boolean allRun() {
    return started.stream().allMatch(ClusterSummary::runs);
  }

  /**
   * Returns the level that the guests alone justify. A guest that is paused is as an administrator
   * has left it, and so is one whose problem is muted.
   */
  Headline.Level level() {
    boolean isAnyAwaited =
        started.stream()
            .filter(it -> !runs(it) && it.state() != GuestState.PAUSED)
            .anyMatch(it -> !isMuted(it.name()));
    boolean isCoverUnknown =
        !report.host().covered().orElse(false)
            && started.stream().anyMatch(it -> it.ha() != Guest.Ha.OFF);
    if (isAnyAwaited) {
      return Headline.Level.WARNING;
    }
    return allRun() && neededHosts().isEmpty() && !isCoverUnknown && !mayLackGuests()
        ? Headline.Level.OK
        : Headline.Level.NOTICE;
  }

  private boolean isMuted(String subject) {
    return report.problems().stream().anyMatch(it -> it.isMuted() && it.subject().equals(subject));
  }

  /** Returns both answers as one sentence, which is safe to print. */
  String sentence() {
    if (started.isEmpty()) {
      return guests();
    }
    // The guests of a host that was not seen to renew lately are still listed as running.
    boolean isUnconfirmed =
        allRun()
            && !report.host().covered().orElse(false)
            && neededHosts().isEmpty()
            && !mayLackGuests();
    return Printable.line(isUnconfirmed ? unconfirmed() : guests() + cover());
  }

  /** A guest stands still during a part of its move, and no record shows when that begins. */
  private String unconfirmed() {
    if (report.outages().stream().anyMatch(it -> it.announcedUntil().isPresent())) {
      return "An outage of the storage is announced, so a failover would wait; no guest is known to"
          + " be down";
    }
    List<Guest> moving =
        started.stream()
            .filter(
                it -> it.state() == GuestState.MIGRATING || it.state() == GuestState.MOVING_COLD)
            .toList();
    if (moving.isEmpty()) {
      return "Still checking whether all guests run, and could fail over";
    }
    String subject =
        moving.size() == 1
            ? "Guest " + moving.getFirst().name() + " is"
            : moving.size() + " guests are";
    return subject + " being moved, and no guest is known to be down";
  }

  private static boolean runs(Guest guest) {
    return guest.state().runs() || guest.state() == GuestState.ACTIVE;
  }

  private boolean mayLackGuests() {
    return report.problems().stream().anyMatch(problem -> HIDE_GUESTS.contains(problem.kind()));
  }

  /** Says how many guests run. */
  String guests() {
    if (started.isEmpty()) {
      return mayLackGuests() ? "All known guests are stopped" : "All guests are stopped";
    }
    int count = started.size();
    String noun =
        (mayLackGuests() ? "known " : "")
            + (count < report.guests().size() ? "started " : "")
            + (count == 1 ? "guest" : "guests");
    if (allRun()) {
      return count == 1 ? "The only " + noun + " runs" : "All " + count + " " + noun + " run";
    }
    long running = started.stream().filter(ClusterSummary::runs).count();
    String others =
        started.stream()
            .filter(guest -> !runs(guest))
            .collect(Collectors.groupingBy(Guest::state, TreeMap::new, Collectors.counting()))
            .entrySet()
            .stream()
            .map(state -> state.getValue() + " " + state.getKey().displayName())
            .collect(Collectors.joining(", "));
    return "%s of %s %s %s (%s)"
        .formatted(running, count, noun, running == 1 || count == 1 ? "runs" : "run", others);
  }

  private String cover() {
    List<String> needed = neededHosts();
    if (needed.size() > MAX_NAMED_HOSTS) {
      return ", but those of " + needed.size() + " hosts would not all fail over";
    }
    if (!needed.isEmpty()) {
      return ", but not all would fail over if " + String.join(" or ", needed) + " failed";
    }
    long withoutHa = started.stream().filter(guest -> guest.ha() == Guest.Ha.OFF).count();
    if (withoutHa == started.size()) {
      return withoutHa == 1 ? ", without HA" : ", all without HA";
    }
    // The failover check covers only the guests that run.
    if (mayLackGuests()
        || !report.host().covered().orElse(false)
        || started.stream().anyMatch(it -> !runs(it) && it.ha() != Guest.Ha.OFF)) {
      return COVER_UNKNOWN;
    }
    String exempt = withoutHa == 1 ? "1 guest has" : withoutHa + " guests have";
    return ", and any one host may fail" + (withoutHa == 0 ? "" : ", but " + exempt + " no HA");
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
