// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.SampleGuests;
import dev.leasehold.console.report.Report.Guest;
import dev.leasehold.console.report.Report.Guest.State;
import dev.leasehold.guests.record.GuestRecord;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class GuestsCommandTest {
  private static final UUID WEB = new UUID(0, 1);
  private static final List<String> WEB_ON_KVM2 = List.of(WEB.toString(), "kvm2");

  private int pauses;

  private static Guest row(UUID uuid, State state, String host) {
    Optional<UUID> recorded = Optional.of(uuid).filter(_ -> state != State.ACTIVE);
    return new Guest("web", recorded, state, host, true, Guest.Ha.ON, Optional.empty(), "");
  }

  private static Optional<List<Guest>> report(State state, String host) {
    return Optional.of(List.of(row(WEB, state, host)));
  }

  /** Returns the state of web on kvm2. The daemon gives the next report after each pause. */
  private Optional<State> stateAfter(List<Optional<List<Guest>>> reports) {
    return Optional.ofNullable(
            GuestsCommand.awaitRows(
                    List.of(WEB_ON_KVM2),
                    () -> reports.get(Math.min(pauses, reports.size() - 1)),
                    () -> pauses++)
                .get(WEB_ON_KVM2))
        .map(Guest::state);
  }

  @Test
  void aGuestThatHasJustFailedOverIsRunningAndNotUnknown() {
    assertThat(
            stateAfter(
                List.of(
                    report(State.FAILING_OVER, "kvm1"),
                    report(State.ACTIVE, "kvm2"),
                    report(State.RUNNING, "kvm2"))))
        .contains(State.RUNNING);
    assertThat(pauses).isEqualTo(2);
  }

  @Test
  void aGuestIsNotMixedUpWithAFormerGuestOfItsName() {
    List<Guest> rows =
        List.of(row(new UUID(0, 2), State.STOPPED, "kvm2"), row(WEB, State.RUNNING, "kvm2"));
    assertThat(stateAfter(List.of(Optional.of(rows)))).contains(State.RUNNING);
  }

  @Test
  void aDaemonThatNeverLearnsOfTheGuestIsNotAskedForEver() {
    assertThat(stateAfter(List.of(report(State.UNKNOWN, "kvm1")))).isEmpty();
  }

  @Test
  void deletedAndForgottenGuestsAreNeitherListedNorAwaited() {
    GuestRecord web = SampleGuests.running("web");
    GuestRecord forgotten = SampleGuests.running("db").forgotten();

    assertThat(GuestsCommand.byName(List.of(SampleGuests.deleted("old"), forgotten, web)))
        .containsExactly(web);
  }

  @Test
  void withoutADaemonTheCommandDoesNotWait() {
    assertThat(stateAfter(List.of(Optional.empty()))).isEmpty();
    assertThat(pauses).isZero();
  }
}
