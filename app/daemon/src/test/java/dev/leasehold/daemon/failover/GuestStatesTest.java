// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.report.Report.Guest;
import dev.leasehold.console.report.Report.Guest.State;
import dev.leasehold.guests.failover.Definition;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.Restarter.Life;
import dev.leasehold.guests.failover.Restarter.Lost;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class GuestStatesTest {
  private static final Instant FREE = Instant.parse("2026-05-03T10:00:00Z");

  private boolean hasHa = true;
  private boolean watchdog = true;
  private boolean isSuspended;
  private String bound = "";
  private Optional<String> obstacle = Optional.empty();
  private Optional<Lost> lost = Optional.empty();

  private GuestRecord record(End end) {
    List<String> none = List.of();
    return new GuestRecord(
        new GuestRecord.Traits(
            new UUID(1, 1),
            "web",
            hasHa && !isSuspended,
            Definition.UNKNOWN,
            1,
            none,
            none,
            none,
            none,
            List.of(),
            List.of(),
            bound,
            "",
            0),
        new GuestRecord.Run(
            "m1", "kvm1", new Member(1, 1), watchdog, 60, 42, FREE, FREE, isSuspended, end),
        List.of(),
        List.of(),
        false,
        Optional.empty());
  }

  private Guest row(End end, Life life) {
    return GuestStates.of(
        record(end), new GuestStates.Known(hasHa, life, Optional.of(FREE), obstacle, lost));
  }

  @Test
  void aFailoverIsAnnouncedOnlyIfItWillHappen() {
    assertThat(row(End.NONE, Life.UNRESPONSIVE).state()).isEqualTo(State.FAILING_OVER);
    assertThat(row(End.NONE, Life.UNRESPONSIVE).failoverAt()).contains(FREE);
    obstacle = Optional.of("it has a device of the host");
    assertThat(row(End.NONE, Life.LIVES).ha()).isEqualTo(Guest.Ha.BLOCKED);
    assertThat(row(End.NONE, Life.UNRESPONSIVE).state()).isEqualTo(State.UNKNOWN);
    assertThat(row(End.NONE, Life.UNRESPONSIVE).failoverAt()).isEmpty();
  }

  @Test
  void withoutAWatchdogAGuestWaitsForFencing() {
    watchdog = false;
    assertThat(row(End.NONE, Life.UNRESPONSIVE).state()).isEqualTo(State.WAITING_FOR_FENCING);
    lost = Optional.of(new Lost(Optional.of("no watchdog"), Optional.empty()));
    assertThat(row(End.NONE, Life.DEAD).cause()).endsWith("leasehold fenced kvm1");
    assertThat(row(End.NONE, Life.OFF).state()).isEqualTo(State.FAILED);
  }

  @Test
  void aGuestWithoutHaFailsWhenItCrashesOrIsLostButNotWhenItIsStopped() {
    hasHa = false;
    assertThat(row(End.CRASHED, Life.LIVES).state()).isEqualTo(State.FAILED);
    assertThat(row(End.NONE, Life.DEAD).state()).isEqualTo(State.FAILED);
    assertThat(row(End.ON_PURPOSE, Life.DEAD).state()).isEqualTo(State.STOPPED);
    assertThat(row(End.HOST_SHUTDOWN, Life.LEFT).state()).isEqualTo(State.STOPPED);
  }

  @Test
  void aSuspendedGuestIsSaidToStayDownForThatReason() {
    isSuspended = true;
    assertThat(row(End.NONE, Life.LIVES).cause()).contains("does not fail over");
    assertThat(row(End.NONE, Life.DEAD).cause()).contains("while it was suspended");
  }

  @Test
  void aLostGuestWithALocalDiskIsToBeStartedOnlyOnItsOwnHost() {
    hasHa = false;
    bound = "the local disk /d";
    assertThat(row(End.NONE, Life.DEAD).cause()).endsWith("only on host kvm1");
  }

  @Test
  void theGuestOfARebootingHostWaitsForIt() {
    lost = Optional.of(new Lost(Optional.empty(), Optional.of(FREE)));
    assertThat(row(End.HOST_SHUTDOWN, Life.LEFT).state()).isEqualTo(State.WAITING_FOR_HOST);
    lost = Optional.of(new Lost(Optional.empty(), Optional.empty()));
    assertThat(row(End.HOST_SHUTDOWN, Life.LEFT).state()).isEqualTo(State.FAILING_OVER);
  }
}
