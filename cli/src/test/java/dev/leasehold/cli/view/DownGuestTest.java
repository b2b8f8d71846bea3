// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.json.Json;
import java.time.Instant;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** What {@code why} says on host kvm2 while host kvm1 is gone. */
class DownGuestTest {
  private static final Instant NOW = Instant.parse("2026-01-02T12:04:05Z");

  private final Report.Builder report = new Report.Builder("kvm2");

  private void guest(String name, GuestState state, String host, String cause) {
    report.addGuest(
        new Guest(name, Optional.empty(), state, host, true, Guest.Ha.ON, Optional.empty(), cause));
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

  private Optional<String> why(String guest) {
    return DownGuest.explain(report.build(), guest, NOW).map(WhyAnswer::line);
  }

  @Test
  void nobodyIsToldToStartAGuestThatRunsOrIsBeingRestarted() {
    guest("moved", GuestState.RUNNING, "kvm2", "");
    guest("web", GuestState.FAILING_OVER, "kvm1", "");
    assertThat(why("moved")).isEmpty();
    assertThat(why("web"))
        .hasValue(
            "guest web of host kvm1 is failing over; HA restarts it, so do not start it by hand");
    report.addProblem(ProblemKind.GUEST_DOWN.problem().with(Field.GUEST, "web"));
    assertThat(why("web").orElseThrow()).contains("is DOWN").doesNotContain("HA restarts it");
  }

  @Test
  void aLostGuestMayStillRunUnlessItsHostHasAWatchdog() {
    guest("web", GuestState.FAILED, "kvm1", "it was lost");
    assertThat(why("web").orElseThrow()).contains("may still run");
    report.addHost(new Report.Host(1, Json.unsigned(1), "kvm1", "1", true, 60, 0));
    assertThat(why("web")).hasValue("guest web of host kvm1 is DOWN: it was lost");
  }

  @Test
  void eachGuestThatIsDownIsToldItsOwnCause() {
    down("web10", "cause 10");
    down("web1", "cause 1");
    assertThat(why("web1")).hasValue("guest web1, lost with host kvm1, is DOWN: cause 1");
    assertThat(why("web")).isEmpty();
  }
}
