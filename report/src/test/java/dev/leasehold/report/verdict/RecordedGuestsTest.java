// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.Heartbeat.Mark;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.verdict.HostAge.Known;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** What host kvm2 advises while host kvm1 is gone. The io timeout is 10 s. */
class RecordedGuestsTest {
  private static final Instant NOW = Instant.parse("2026-01-02T12:04:05Z");

  private final Report.Builder report = new Report.Builder("kvm2");

  private void guest(String name, GuestState state, String host, String cause) {
    report.addGuest(
        new Guest(
            name,
            Optional.of(new UUID(0, name.hashCode())),
            state,
            host,
            true,
            Guest.Ha.ON,
            Optional.empty(),
            cause));
  }

  private void down(String guest, String cause) {
    guest(guest, GuestState.FAILED, "kvm1", cause);
    report.addProblem(
        ProblemKind.GUEST_DOWN
            .problem()
            .with(Field.GUEST, guest)
            .with(Field.HOST, "kvm1")
            .because(cause));
  }

  private RecordedGuests recorded() {
    return new RecordedGuests(Optional.of(report.build()));
  }

  private static SeenHost kvm1(Liveness state, int age) {
    HostAge time =
        HostAge.of(Mark.HELD, Duration.ofSeconds(age), Known.SEEN, 10, 60, Duration.ZERO, NOW);
    return new SeenHost(1, "kvm1", 1, 1000, 10, state, time, Optional.empty());
  }

  /** The problems in {@code status}, if kvm1 keeps the leases of these guests. */
  private String status(SeenHost host, String... held) {
    HolderNames holders = new HolderNames();
    Stream.of(held).forEach(holders::addGuest);
    return lines(host.gone(holders, List.of(host), recorded(), NOW).stream().toList());
  }

  private String lines(List<Problem> found) {
    return ProblemText.lines(ProblemList.merge(report.build().problems(), found)).stream()
        .map(line -> line.labelled() + "\n")
        .collect(Collectors.joining());
  }

  @Test
  void nobodyIsToldToStartAGuestThatCannotFailOver() {
    down("db", "it has the local disk /db.img");
    assertThat(status(kvm1(Liveness.DEAD, 200), "db"))
        .isEqualTo(
            "GUESTS DOWN: guest db, lost with host kvm1, is DOWN: it has the local disk /db.img\n");
  }

  @Test
  void nobodyIsToldToStartAGuestThatRunsOrIsBeingRestarted() {
    guest("moved", GuestState.RUNNING, "kvm2", "");
    assertThat(status(kvm1(Liveness.DEAD, 200), "moved")).isEmpty();
    guest("web", GuestState.FAILING_OVER, "kvm1", "");
    assertThat(status(kvm1(Liveness.DEAD, 200), "moved", "web")).isEmpty();
  }

  @Test
  void theLeasesGiveTheAdviceForAGuestWithoutAState() {
    guest("moved", GuestState.RUNNING, "kvm2", "");
    assertThat(status(kvm1(Liveness.DEAD, 200), "moved", "plain"))
        .startsWith("GUESTS DOWN: host kvm1 is down; the disks of guest plain are free since ")
        .endsWith(
            "then start it on another host. If it has no watchdog, its disks stay taken until:"
                + " leasehold fenced kvm1\n");
  }

  @Test
  void onlyTheDisksOfARunAreFreeWithoutAWatchdog() {
    for (SeenHost host : List.of(kvm1(Liveness.UNRESPONSIVE, 60), kvm1(Liveness.DEAD, 200))) {
      assertThat(status(host, "plain"))
          .containsPattern("free .*:\\d\\d if the host has a watchdog");
      assertThat(host.free(NOW)).endsWith(" if the host has a watchdog)");
    }
    HostAge dead = kvm1(Liveness.DEAD, 200).age();
    SeenHost run =
        new SeenHost(1, "kvm1.0123456789ab", 1, 1000, 10, Liveness.DEAD, dead, Optional.empty());
    assertThat(status(run, "plain")).contains("are free since").doesNotContain("watchdog");
  }

  @Test
  void aHostIsFencedByItsIdWhileAnotherHostIdHasItsName() {
    SeenHost host = kvm1(Liveness.DEAD, 200);
    SeenHost twin = new SeenHost(3, "kvm1", 1, 9, 10, Liveness.DEAD, host.age(), Optional.empty());
    SeenHost left = new SeenHost(3, "kvm1", 1, 0, 10, Liveness.LEFT, host.age(), Optional.empty());
    assertThat(host.fenced(List.of(host, twin))).endsWith("leasehold fenced 1");
    assertThat(host.afterDeath("", List.of(host, twin))).endsWith("leasehold fenced 1");
    assertThat(host.fenced(List.of(host, left))).endsWith("leasehold fenced kvm1");
  }

  @Test
  void theDeadLeaseOfAForgottenGuestIsNoAlarmUnlessAnotherGuestHasItsName() {
    report.addDeletedGuest("web");
    assertThat(status(kvm1(Liveness.DEAD, 200), "web")).isEmpty();
    assertThat(status(kvm1(Liveness.DEAD, 200), "web", "db"))
        .startsWith("GUESTS DOWN")
        .doesNotContain("web");

    down("web", "it was lost");
    assertThat(recorded().isDeleted("web")).isFalse();
    assertThat(status(kvm1(Liveness.DEAD, 200), "web")).startsWith("GUESTS DOWN");
  }
}
