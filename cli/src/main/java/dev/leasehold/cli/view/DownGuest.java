// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.Printable;
import dev.leasehold.report.GuestText;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/** Explains a guest that is down by the state that the cluster keeps of it. */
final class DownGuest {
  private static final String HA_RESTARTS = "HA restarts it, so do not start it by hand";

  private DownGuest() {}

  /**
   * Says why a guest is down, or may be, and what becomes of it. The result is empty if the guest
   * runs, was stopped on purpose, has no state, or has no high availability and has ended on this
   * host, where it can simply be started again.
   */
  static Optional<WhyAnswer> explain(Report report, String name, Instant now) {
    List<Guest> named = report.guests().stream().filter(it -> it.name().equals(name)).toList();
    // A guest that is down may be listed as failing over although no host will restart it.
    return report.problemsOf(ProblemKind.GUEST_DOWN).stream()
        .filter(problem -> problem.subject().equals(name))
        .map(problem -> ProblemText.oneLine(ProblemText.sentence(problem)))
        .map(sentence -> WhyAnswer.critical(sentence, ""))
        .findFirst()
        .or(() -> named.stream().flatMap(it -> byState(report, it, now).stream()).findFirst());
  }

  private static Optional<WhyAnswer> byState(Report report, Guest guest, Instant now) {
    String state =
        switch (guest.state()) {
          case FAILED -> "is DOWN";
          case UNKNOWN -> "may be down";
          default -> "is " + GuestText.state(guest, now);
        };
    String cause = guest.cause().isEmpty() ? "" : ": " + guest.cause();
    String message =
        Printable.line(
            "guest %s of host %s %s%s".formatted(guest.name(), guest.host(), state, cause));
    return switch (guest.state()) {
      case RUNNING, STOPPING, MIGRATING, MOVING_COLD, PAUSED, STOPPED, ACTIVE, DELETED ->
          Optional.empty();
      case FAILING_OVER, WAITING_FOR_HOST -> Optional.of(WhyAnswer.critical(message, HA_RESTARTS));
      case WAITING_FOR_FENCING -> Optional.of(WhyAnswer.critical(message, ""));
      case FAILED, UNKNOWN ->
          Optional.of(WhyAnswer.critical(message, withoutWatchdog(report, guest.host())))
              .filter(_ -> !guest.host().equals(report.host().name()));
    };
  }

  /** The warning that a host may still run its guests; empty if it has published a watchdog. */
  private static String withoutWatchdog(Report report, String host) {
    List<Report.Host> records =
        report.hosts().stream().filter(it -> it.name().equals(host)).toList();
    return !records.isEmpty() && records.stream().allMatch(Report.Host::watchdog)
        ? ""
        : "without a watchdog the guest may still run there, so check that first";
  }
}
