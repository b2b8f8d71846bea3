// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.report.GuestText;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.Report.Guest.State;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Says what happens to the guests of a host that is unresponsive, down or shut down, and what an
 * administrator has to do.
 *
 * @param problems those of the host's incident
 * @param guests all guests of the cluster
 */
public record HostAbsence(String host, List<Problem> problems, List<Guest> guests) {
  /**
   * Whether {@link #summary} covers all that ran on the host. It omits holders of leases that have
   * no record, such as a {@code leasehold run}.
   */
  boolean tellsAll() {
    return find(ProblemKind.GUESTS_DOWN).isEmpty();
  }

  private Optional<Problem> find(ProblemKind kind) {
    return problems.stream().filter(it -> it.kind() == kind).findFirst();
  }

  private List<Guest> select(Predicate<Guest> which) {
    return guests.stream().filter(it -> it.host().equals(host) && which.test(it)).toList();
  }

  private static boolean waits(Guest guest) {
    return guest.state() == State.FAILING_OVER || guest.state() == State.WAITING_FOR_HOST;
  }

  private boolean isBlocked(Guest guest) {
    return problems.stream()
        .anyMatch(it -> it.subject().equals(guest.name()) && !it.get(Field.BLOCKED).isEmpty());
  }

  private List<Guest> unfenced() {
    return select(it -> it.state() == State.WAITING_FOR_FENCING);
  }

  /** Returns the guests that nothing restarts as things stand. */
  private List<Guest> stayingDown() {
    return select(
        it ->
            it.state() == State.FAILED
                || it.state() == State.UNKNOWN
                || (waits(it) && isBlocked(it)));
  }

  /** Whether a guest is going to be restarted, by itself or once its host is fenced. */
  public boolean isFailoverUnderWay() {
    return !select(it -> waits(it) && !isBlocked(it)).isEmpty() || !unfenced().isEmpty();
  }

  /** Whether a guest stays down unless an administrator acts. */
  public boolean needsAction() {
    return !unfenced().isEmpty()
        || !stayingDown().isEmpty()
        || find(ProblemKind.FENCE_FAILED).isPresent();
  }

  /** Whether the host has missed its heartbeats, but may still have its leases. */
  public boolean isUndecided() {
    return find(ProblemKind.HOST_SILENT).isPresent() && find(ProblemKind.HOST_OFFLINE).isEmpty();
  }

  /** Whether the host is back, so that only the problems of its guests are left. */
  private boolean isBack() {
    return problems.stream().allMatch(it -> it.kind() == ProblemKind.GUEST_DOWN);
  }

  String summary() {
    List<String> clauses = new ArrayList<>();
    List<Guest> coming = select(it -> waits(it) && !isBlocked(it) && it.failoverAt().isPresent());
    List<Guest> starting = select(it -> waits(it) && !isBlocked(it) && it.failoverAt().isEmpty());
    if (!coming.isEmpty()) {
      Instant at = coming.getFirst().failoverAt().orElseThrow();
      String where =
          find(ProblemKind.FAILOVER_COMING).map(it -> it.get(Field.DESTINATION)).orElse("");
      clauses.add(
          GuestText.names(coming).describe()
              + " will restart"
              + (where.isEmpty() ? "" : " on " + where)
              + " at "
              + ClockTime.of(at, at));
    }
    if (!starting.isEmpty()) {
      clauses.add(GuestText.names(starting).describe("is", "are") + " being restarted");
    }
    if (!unfenced().isEmpty()) {
      clauses.add(
          GuestText.names(unfenced()).describe("stays", "stay")
              + "  down until its power is confirmed to be off");
    }
    if (!stayingDown().isEmpty()) {
      clauses.add(GuestText.names(stayingDown()).describe() + " will not restart automatically");
    }
    return ProblemText.oneLine(
        state() + (clauses.isEmpty() ? "" : "; ") + String.join("; ", clauses));
  }

  /** Says what has happened to the host itself. */
  public String state() {
    if (isBack()) {
      return host + " was down";
    }
    if (find(ProblemKind.FAILOVER_COMING).filter(it -> !it.remedy().isEmpty()).isPresent()) {
      return host + " was reset";
    }
    if (!select(it -> it.state() == State.WAITING_FOR_HOST).isEmpty()) {
      return host + " was shut down";
    }
    return host + (find(ProblemKind.HOST_OFFLINE).isPresent() ? " is down" : " is unresponsive");
  }

  /** Says what to do; empty while the cluster deals with all guests by itself. */
  Optional<String> action() {
    Optional<Problem> fencing =
        find(ProblemKind.FENCING_NEEDED).or(() -> find(ProblemKind.FENCE_FAILED));
    if (fencing.isPresent()) {
      return ProblemText.action(fencing.get());
    }
    List<Guest> down = stayingDown();
    if (!down.isEmpty()) {
      return Optional.of(
          ProblemText.oneLine(
              (isBack() ? "to see" : "check " + host + "; to see")
                  + " why a guest does not restart, and how to start it, run: "
                  + ProblemText.why(down.getFirst().name())));
    }
    if (isFailoverUnderWay() || isBack()) {
      return Optional.empty();
    }
    return find(ProblemKind.HOST_OFFLINE)
        .or(() -> find(ProblemKind.HOST_SILENT))
        .flatMap(ProblemText::action);
  }
}
