// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.Heartbeat.Mark;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.Report.Guest.State;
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

  private void guest(String name, State state, String host, String cause) {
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
    guest(guest, State.FAILED, "kvm1", cause);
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
    return lines(host.gone(holders, List.of(host), recorded(), NOW));
  }

  private String lines(List<Problem> found) {
    return ProblemText.lines(ProblemList.merge(report.build().problems(), found)).stream()
        .map(line -> line.labelled() + "\n")
        .collect(Collectors.joining());
  }

  @Test
  void aComingFailoverIsTheHeadlineAndIsSaidOnce() {
    Instant at = NOW.plusSeconds(50);
    guest("web", State.FAILING_OVER, "kvm1", "its host is unresponsive");
    report.addProblem(
        ProblemKind.FAILOVER_COMING
            .problem()
            .with(Field.HOST, "kvm1")
            .with(Field.HOLDER, "guest web")
            .with(Field.UNTIL, at)
            .because("is unresponsive"));
    String coming =
        "host kvm1 is unresponsive; the failover of guest web begins at %s, unless that host is back by then"
            .formatted(ClockTime.of(at, at));
    assertThat(status(kvm1(Liveness.UNRESPONSIVE, 50), "web")).isEqualTo(coming + "\n");
    assertThat(status(kvm1(Liveness.UNRESPONSIVE, 90), "web"))
        .isEqualTo(
            "GUESTS DOWN: " + coming + "; if you know that it is off: leasehold fenced kvm1\n");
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
    guest("moved", State.RUNNING, "kvm2", "");
    assertThat(status(kvm1(Liveness.DEAD, 200), "moved")).isEmpty();
    guest("web", State.FAILING_OVER, "kvm1", "");
    assertThat(status(kvm1(Liveness.DEAD, 200), "moved", "web"))
        .isEqualTo("GUESTS DOWN: host kvm1 is down; guest web is failing over\n");
  }

  @Test
  void aHostThatIsBackUnderAnotherHostIdIsNotCalledDead() {
    guest("web", State.WAITING_FOR_FENCING, "kvm1", "");
    HolderNames held = new HolderNames();
    held.addGuest("web");
    SeenHost back =
        new SeenHost(
            3, "kvm1", 1, 5, 10, Liveness.ALIVE, kvm1(Liveness.ALIVE, 3).age(), Optional.empty());
    List<SeenHost> hosts = List.of(kvm1(Liveness.DEAD, 200), back);
    assertThat(lines(hosts.getFirst().gone(held, hosts, recorded(), NOW)))
        .startsWith("GUESTS DOWN: host kvm1 is back, but its former host id 1 is down")
        .endsWith("if no other machine of that name runs: leasehold fenced 1\n");
    assertThat(recorded().ofGoneHosts(() -> hosts)).isEmpty();
  }

  @Test
  void theLeasesGiveTheAdviceForAGuestWithoutAState() {
    guest("moved", State.RUNNING, "kvm2", "");
    assertThat(status(kvm1(Liveness.DEAD, 200), "moved", "plain"))
        .startsWith("GUESTS DOWN: host kvm1 is down; the disks of guest plain are free since ")
        .endsWith("then start it on another host\n");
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

  @Test
  void aGuestOfAHostWithoutAWatchdogWaitsForFencing() {
    guest("web", State.WAITING_FOR_FENCING, "kvm1", "");
    assertThat(status(kvm1(Liveness.DEAD, 200), "web"))
        .isEqualTo(
            "GUESTS DOWN: host kvm1 is down and has no watchdog; guest web waits for fencing; if"
                + " you know that it is off: leasehold fenced kvm1\n");
  }

  @Test
  void guestsThatDoNotFailOverAreKnownWithoutTheLeases() {
    guest("web", State.UNKNOWN, "kvm1", "");
    assertThat(recorded().ofGoneHosts(() -> List.of(kvm1(Liveness.ALIVE, 3)))).isEmpty();
    assertThat(lines(recorded().ofGoneHosts(() -> List.of(kvm1(Liveness.UNRESPONSIVE, 50)))))
        .startsWith("host kvm1 is unresponsive; guest web is not failing over");
    recorded().ofGoneHosts(() -> List.of(kvm1(Liveness.DEAD, 200))).forEach(report::addProblem);
    String once =
        "GUESTS DOWN: host kvm1 is down; guest web is not failing over; \"leasehold why GUEST\""
            + " says what to do\n";
    assertThat(lines(List.of())).isEqualTo(once);
    assertThat(status(kvm1(Liveness.DEAD, 200), "web")).isEqualTo(once);
  }
}
