// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.failover.UnrecordedGuests.HostList;
import dev.leasehold.daemon.failover.UnrecordedGuests.Rows;
import dev.leasehold.ha.record.PublishedGuests;
import dev.leasehold.ha.record.PublishedGuests.Activity;
import dev.leasehold.ha.record.PublishedGuests.Listed;
import dev.leasehold.ha.record.PublishedGuests.Protection;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class UnrecordedGuestsTest {
  private static final Instant START = Instant.parse("2027-01-01T00:00:00Z");
  private static final Listed WIKI =
      new Listed(
          new UUID(0, 1),
          "wiki",
          Activity.RUNNING,
          7,
          START,
          512,
          Protection.NOT_NEEDED,
          Optional.of("/local/wiki"));
  private static final Listed WEB =
      new Listed(
          new UUID(0, 2),
          "web",
          Activity.RUNNING,
          8,
          START,
          256,
          Protection.LEASES,
          Optional.empty());

  private static HostList on(String host, Liveness liveness, Listed... guests) {
    return new HostList(host, false, Optional.of(liveness), PublishedGuests.of(List.of(guests)));
  }

  private static Rows rows(HostList... hosts) {
    return UnrecordedGuests.allRows(List.of(), List.of(), List.of(hosts));
  }

  private static Listed stopped(Listed guest) {
    return guest.ended(Activity.STOPPED, START);
  }

  @Test
  void aLocalGuestHasItsFactsAndIsNoProblem() {
    Rows rows = rows(on("kvm1", Liveness.ALIVE, WIKI));
    Guest row = rows.guests().getFirst();
    assertThat(row.localDisk()).contains("/local/wiki");
    assertThat(row.memoryMib()).contains(512L);
    assertThat(row.runningSince()).contains(START);
    assertThat(row.ha()).isEqualTo(Guest.Ha.OFF);
    assertThat(row.cause()).contains("cannot fail over");
    assertThat(rows.problems()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({
    "ALIVE, RUNNING, 0",
    "LATE, RUNNING, 0",
    "UNRESPONSIVE, UNKNOWN, 1",
    "DEAD, FAILED, 1",
    "FENCED, FAILED, 1",
    "LEFT, UNKNOWN, 0",
    "REPLACED, UNKNOWN, 0"
  })
  void aLocalGuestFollowsItsHost(Liveness host, GuestState state, int problems) {
    Rows rows = rows(on("kvm1", host, WIKI, stopped(WEB)));
    assertThat(rows.guests())
        .extracting(Guest::name, Guest::state)
        .containsExactly(tuple("wiki", state), tuple("web", GuestState.STOPPED));
    assertThat(rows.problems())
        .hasSize(problems)
        .allMatch(it ->
            it.kind() == ProblemKind.GUEST_DOWN
                && it.subject().equals("wiki")
                && it.get(Field.HOST).equals("kvm1"));
  }

  @ParameterizedTest
  @CsvSource({"ALIVE, 1", "UNRESPONSIVE, 0", "DEAD, 0", "FENCED, 0"})
  void anApplianceOfLibguestfsIsNotMissedWhenItsHostFails(Liveness host, int listed) {
    Listed appliance =
        new Listed(
            new UUID(0, 3),
            "guestfs-0123456789abcdef",
            Activity.RUNNING,
            9,
            START,
            64,
            Protection.LEASES,
            Optional.empty());
    Rows rows = rows(on("kvm1", host, appliance));
    assertThat(rows.guests()).hasSize(listed);
    assertThat(rows.problems()).isEmpty();
  }

  @Test
  void aHostThatCannotReadTheStoreRaisesNoAlarmAboutOtherHosts() {
    Rows rows =
        rows(new HostList("kvm1", false, Optional.empty(), PublishedGuests.of(List.of(WIKI))));
    assertThat(rows.guests()).extracting(Guest::state).containsExactly(GuestState.UNKNOWN);
    assertThat(rows.problems()).isEmpty();
  }

  @Test
  void aGuestThatSeveralHostsListHasOneRowOnTheHostOfItsLastStart() {
    Listed again =
        new Listed(
            WEB.uuid(),
            "web",
            Activity.RUNNING,
            9,
            START.plusSeconds(99),
            256,
            Protection.LEASES,
            Optional.empty());
    Rows rows =
        rows(
            on("kvm1", Liveness.DEAD, WEB),
            on("kvm2", Liveness.ALIVE, stopped(WEB)),
            on("kvm3", Liveness.ALIVE, again));
    assertThat(rows.guests())
        .extracting(Guest::host, Guest::state)
        .containsExactly(tuple("kvm3", GuestState.RUNNING));
    assertThat(rows.problems()).isEmpty();
  }

  @Test
  void aGuestThatIsStartingHasOneRow() {
    Report.Builder report = new Report.Builder("kvm1");
    rows(on("kvm1", Liveness.ALIVE, stopped(WEB))).guests().forEach(report::addGuest);
    assertThat(report.build().hasGuestRecords()).isFalse();
    report.addActiveGuest("web");
    assertThat(report.build().guests()).extracting(Guest::state).containsExactly(GuestState.ACTIVE);
  }

  @Test
  void aLocalGuestThatAResetHasEndedIsLostUntilItRunsOrADayHasPassed() {
    UnrecordedGuests own = new UnrecordedGuests(_ -> true);
    own.take(List.of(stopped(WIKI)));
    own.recall(PublishedGuests.of(List.of(WIKI)), START);
    List<Listed> lost = own.own(Optional.empty(), START);
    assertThat(rows(on("kvm1", Liveness.ALIVE, lost.getFirst())).guests())
        .extracting(Guest::state)
        .containsExactly(GuestState.FAILED);
    assertThat(own.own(Optional.empty(), START.plus(Duration.ofHours(25))))
        .extracting(Listed::activity)
        .containsExactly(Activity.STOPPED);

    own.take(List.of(WIKI));
    own.take(List.of(stopped(WIKI)));
    assertThat(own.own(Optional.empty(), START))
        .extracting(Listed::activity)
        .containsExactly(Activity.STOPPED);
  }

  @Test
  void aGuestWithLeasesIsPublishedOnlyIfItsRecordFailsToCome() {
    UnrecordedGuests own = new UnrecordedGuests(_ -> true);
    own.take(List.of(WEB, WIKI));
    assertThat(own.own(Optional.of(List.of()), START.plusSeconds(5))).containsExactly(WIKI);
    assertThat(own.own(Optional.empty(), START.plusSeconds(60))).containsExactly(WIKI);
    assertThat(own.own(Optional.of(List.of()), START.plusSeconds(60))).containsExactly(WEB, WIKI);
  }

  @Test
  void theNoticeOfADrainNamesTheGuestsThatStillRun() {
    List<Guest> guests =
        rows(on("kvm1", Liveness.ALIVE, WIKI), on("kvm2", Liveness.ALIVE, stopped(WEB))).guests();
    Problem busy = ClusterOverview.drain("kvm1", guests);
    assertThat(busy.get(Field.CAUSE)).contains("wiki");
    assertThat(ClusterOverview.drain("kvm2", guests).get(Field.CAUSE)).isEmpty();
  }
}
