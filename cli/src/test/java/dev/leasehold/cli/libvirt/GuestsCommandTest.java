// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.SampleGuests;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.status.GuestHistory;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class GuestsCommandTest {
  private static final GuestRecord WEB = SampleGuests.running("web");

  private static Guest row(UUID uuid, GuestState state, String host) {
    return new Guest(
        "web", Optional.of(uuid), state, host, true, Guest.Ha.ON, Optional.empty(), "");
  }

  /** Returns the state of web by its record, beside a daemon that reports only these rows. */
  private static GuestState stateBeside(Guest... rows) {
    Report.Builder report = new Report.Builder("kvm1");
    List.of(rows).forEach(report::addGuest);
    return GuestsCommand.Listing.ofRecords(
            List.of(WEB), Map.of(), Optional.of(report.build()), Instant.EPOCH)
        .guests()
        .getFirst()
        .state();
  }

  @Test
  void aGuestIsNotMixedUpWithAFormerGuestOfItsName() {
    String host = WEB.run().host();
    assertThat(
            stateBeside(
                row(new UUID(7, 7), GuestState.STOPPED, host),
                row(WEB.uuid(), GuestState.RUNNING, host)))
        .isEqualTo(GuestState.RUNNING);
  }

  @Test
  void theRowOfAnotherHostThanTheRecordsDoesNotCount() {
    assertThat(stateBeside(row(WEB.uuid(), GuestState.FAILING_OVER, "former")))
        .isEqualTo(GuestState.UNKNOWN);
  }

  @Test
  void theRecordDoesNotReplaceTheDaemonsAdviceForAGuestThatIsDown() {
    Guest down = row(WEB.uuid(), GuestState.FAILED, "kvm1").because("a block job; find its images");
    Guest stopped = row(WEB.uuid(), GuestState.STOPPED, "kvm1");
    for (Optional<Instant> pause : List.of(Optional.<Instant>empty(), Optional.of(Instant.EPOCH))) {
      GuestHistory history =
          new GuestHistory(WEB.uuid(), Instant.EPOCH, List.of(), pause, Optional.of("a block job"));

      assertThat(GuestsCommand.withNoteOfRecord(down, history, Instant.EPOCH)).isEqualTo(down);
      assertThat(GuestsCommand.withNoteOfRecord(stopped, history, Instant.EPOCH).cause())
          .startsWith(pause.isPresent() ? "its failover is paused" : "a block job");
    }
  }

  @Test
  void deletedAndForgottenGuestsAreNotListed() {
    GuestRecord web = SampleGuests.running("web");
    GuestRecord forgotten = SampleGuests.running("db").forgotten();

    assertThat(GuestsCommand.byName(List.of(SampleGuests.deleted("old"), forgotten, web)))
        .containsExactly(web);
  }
}
