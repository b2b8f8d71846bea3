// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.Printable;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.report.GuestText;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.Report.Guest.State;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Gives verdicts and advice by the states that a cluster with high availability keeps of its
 * guests. A lease says only that a disk is free. It does not say that the guest has a local disk,
 * was lost in a block job, or is being restarted. So advice must come from the leases only for a
 * guest whose state is not {@linkplain #isKnown known}.
 *
 * @param report the report of this host's daemon; empty if there is none
 */
public record RecordedGuests(Optional<Report> report) {

  private Stream<Guest> guests() {
    return report.stream()
        .flatMap(it -> it.guests().stream())
        .filter(guest -> guest.state() != State.ACTIVE);
  }

  private Stream<Guest> named(String name) {
    return guests().filter(guest -> guest.name().equals(name));
  }

  private Stream<Problem> problems(ProblemKind kind) {
    return report.stream().flatMap(it -> it.problemsOf(kind).stream());
  }

  /** Whether the cluster has the state of the guest with this name. */
  public boolean isKnown(String guest) {
    return named(guest).findAny().isPresent();
  }

  /**
   * Whether an administrator has forgotten or undefined the guest, which ends each alarm about it.
   */
  public boolean isDeleted(String guest) {
    return !isKnown(guest) && report.filter(it -> it.deletedGuests().contains(guest)).isPresent();
  }

  /** Returns the host that has the guest with this name, or that had it last. */
  public Optional<String> lastHost(String guest) {
    return named(guest).map(Guest::host).findFirst();
  }

  /** Whether the guest is known to be paused, for example by {@code virsh suspend}. */
  public boolean isPaused(String guest) {
    return named(guest).anyMatch(it -> it.state() == State.PAUSED);
  }

  /** Whether the guest has high availability, so that nobody is advised to start it by hand. */
  public boolean hasHa(String guest) {
    return named(guest).anyMatch(it -> it.ha() != Guest.Ha.OFF);
  }

  /**
   * Returns the verdicts on the recorded guests of a host that is unresponsive or dead. They are
   * critical once that host has lost its leases, because its guests are then down.
   *
   * @param isBack whether the host is alive under another host id
   * @param fence the advice that frees the host's disks sooner; may be empty
   * @param isHeld whether the host keeps a lease of the guest with this name
   */
  List<StatusVerdict> ofHost(
      SeenHost host, boolean isBack, Predicate<String> isHeld, String fence) {
    List<Guest> all =
        guests()
            .filter(guest -> HostNames.mayBeOf(host.signed(), guest.host()))
            .filter(guest -> isHeld.test(guest.name()))
            .toList();
    boolean isDown = host.age().isLost();
    String former = isBack ? "back, but its former host id " + host.hostId() + " is " : "";
    String state =
        "host %s is %s%s".formatted(Printable.line(host.name()), former, host.stateLabel());
    List<StatusVerdict> matters = new ArrayList<>();
    HolderNames failingOver = names(all, State.FAILING_OVER);
    if (isDown && !failingOver.isEmpty()) { // until then the daemon's own warning says all
      String message =
          problems(ProblemKind.FAILOVER_COMING)
              .filter(problem -> HostNames.mayBeOf(host.signed(), problem.get(Field.HOST)))
              .map(RecordedGuests::sentence)
              .findFirst()
              .orElse(state + "; " + failingOver.describe("is", "are") + " failing over");
      matters.add(verdict(true, message, fence));
    }
    HolderNames unfenced = names(all, State.WAITING_FOR_FENCING);
    if (!unfenced.isEmpty()) {
      String message = state + " and has no watchdog; " + unfenced.describe("waits", "wait");
      matters.add(
          verdict(
              isDown,
              message + " for fencing",
              isBack
                  ? "if no other machine of that name runs: leasehold fenced " + host.hostId()
                  : host.fenced()));
    }
    HolderNames left = names(all, State.FAILED, State.UNKNOWN);
    if (!left.isEmpty()) {
      String message = state + "; " + left.describe("is", "are") + " not failing over";
      matters.add(verdict(isDown, message, "\"leasehold why GUEST\" says what to do"));
    }
    return matters;
  }

  private static HolderNames names(List<Guest> guests, State... states) {
    HolderNames names = new HolderNames();
    guests.stream()
        .filter(guest -> List.of(states).contains(guest.state()))
        .forEach(guest -> names.addGuest(guest.name()));
    return names;
  }

  private static String sentence(Problem problem) {
    return ProblemText.lines(List.of(problem)).getFirst().sentence();
  }

  /** Returns the verdict on the guests of an unresponsive host, which may be down already. */
  static StatusVerdict verdict(boolean isDown, String message, String remedy) {
    return isDown
        ? StatusVerdict.critical("GUESTS DOWN: " + message, remedy)
        : StatusVerdict.warning(message, remedy);
  }

  /**
   * Says why a guest is down, or may be, and what becomes of it. The result is empty if the guest
   * runs, was stopped on purpose, has no state, or has no high availability and has ended on this
   * host, where it can simply be started again.
   */
  public Optional<StatusVerdict> why(String name, Instant now) {
    return problems(ProblemKind.GUEST_DOWN)
        .filter(problem -> problem.get(Field.GUEST).equals(name))
        .map(problem -> StatusVerdict.critical(sentence(problem), ""))
        .findFirst()
        .or(() -> named(name).flatMap(guest -> why(guest, now).stream()).findFirst());
  }

  private Optional<StatusVerdict> why(Guest guest, Instant now) {
    String message =
        Printable.line(
            "guest %s of host %s %s%s"
                .formatted(
                    guest.name(),
                    guest.host(),
                    switch (guest.state()) {
                      case FAILED -> "is DOWN";
                      case UNKNOWN -> "may be down";
                      default -> "is " + GuestText.state(guest, now);
                    },
                    guest.cause().isEmpty() ? "" : ": " + guest.cause()));
    boolean isHere = guest.host().equals(report.orElseThrow().host().name());
    return switch (guest.state()) {
      case RUNNING, PAUSED, STOPPED, ACTIVE -> Optional.empty();
      case FAILING_OVER, WAITING_FOR_HOST ->
          Optional.of(
              StatusVerdict.critical(message, "HA restarts it, so do not start it by hand"));
      case WAITING_FOR_FENCING -> Optional.of(StatusVerdict.critical(message, ""));
      case FAILED, UNKNOWN ->
          Optional.of(StatusVerdict.critical(message, withoutWatchdog(guest.host())))
              .filter(_ -> !isHere);
    };
  }

  /** The warning that a host may still run its guests; empty if it has published a watchdog. */
  private String withoutWatchdog(String host) {
    List<Report.Host> records =
        report.orElseThrow().hosts().stream().filter(it -> it.name().equals(host)).toList();
    return !records.isEmpty() && records.stream().allMatch(Report.Host::hasWatchdog)
        ? ""
        : "without a watchdog the guest may still run there, so check that first";
  }
}
