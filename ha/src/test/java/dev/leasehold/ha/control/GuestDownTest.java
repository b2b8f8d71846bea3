// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.rules.Decision;
import dev.leasehold.ha.rules.Downtime;
import dev.leasehold.ha.rules.GuestReason;
import dev.leasehold.ha.rules.GuestState;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** In which states a guest is reported as down. */
class GuestDownTest {
  private static final GuestRecord WEB = SampleRecords.of("web");
  private static final Duration REBOOT_WAIT = Duration.ofMinutes(5);

  private static boolean isDown(GuestState state, GuestReason reason, boolean hasHa) {
    return new GuestScheduler.Status(WEB, Decision.of(state, reason), hasHa, false, false)
        .isDown(0, REBOOT_WAIT);
  }

  private static boolean isDownAfter(int minutes, End end, GuestState state, GuestReason reason) {
    GuestRecord lost = WEB.ended(end);
    Downtime time =
        new Downtime(Optional.of(lost), 0, 0, Optional.empty(), Optional.empty(), false);
    return new GuestScheduler.Status(
            lost, Decision.of(state, reason).during(time), true, false, false)
        .isDown(Duration.ofMinutes(minutes).toNanos(), REBOOT_WAIT);
  }

  @Test
  void aLostGuestIsDownAtOnceEvenIfAnotherHostIsToStartIt() {
    assertThat(isDownAfter(0, End.CRASHED, GuestState.FAILING_OVER, GuestReason.LEFT_TO_HOST))
        .isTrue();
    assertThat(isDownAfter(0, End.NONE, GuestState.WAITING_FOR_FENCING, GuestReason.NOT_FENCED))
        .isTrue();
  }

  @Test
  void aGuestThatMayStillRunOrWasSuspendedIsNotDown() {
    assertThat(isDown(GuestState.FAILING_OVER, GuestReason.HOST_UNRESPONSIVE, true)).isFalse();
    assertThat(isDown(GuestState.PAUSED, GuestReason.SUSPENDED, true)).isFalse();
  }

  @Test
  void aFailedGuestIsDownAndAHaltedOneOnlyIfItHasHa() {
    for (boolean hasHa : new boolean[] {true, false}) {
      assertThat(isDown(GuestState.UNKNOWN, GuestReason.CRASH_UNRECORDED, hasHa)).isEqualTo(hasHa);
      assertThat(isDown(GuestState.PAUSED, GuestReason.HALTED, hasHa)).isEqualTo(hasHa);
      assertThat(isDown(GuestState.FAILED, GuestReason.LOST_WITHOUT_HA, hasHa)).isTrue();
    }
  }

  @Test
  void aGuestThatWasStoppedForMaintenanceIsDownOnlyIfNoHostStartsItInTime() {
    assertThat(isDownAfter(6, End.HOST_SHUTDOWN, GuestState.FAILING_OVER, GuestReason.STARTING))
        .isFalse();
    assertThat(isDownAfter(10, End.DRAINED, GuestState.FAILING_OVER, GuestReason.LEAVES_THIS_HOST))
        .isTrue();
  }
}
