// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.function.IntPredicate;
import java.util.function.IntUnaryOperator;
import org.junit.jupiter.api.Test;

class StartDeadlineTest {
  private static final int HOUR = 3600;

  private int second;

  /** Returns when a start is given up whose QEMU has used so many ticks by each second. */
  private int givenUpAt(IntUnaryOperator ticks) {
    return givenUpAt(ticks, _ -> false);
  }

  private int givenUpAt(IntUnaryOperator ticks, IntPredicate isInLeaseIo) {
    second = 0;
    StartDeadline deadline =
        new StartDeadline(
            () -> Duration.ofSeconds(second).toNanos(),
            () -> isInLeaseIo.test(second),
            () -> ticks.applyAsInt(second));
    while (second < HOUR && !deadline.pollForHang()) {
      second++;
    }
    return second;
  }

  @Test
  void aStartThatHangsIsGivenUpAfterFiveMinutes() {
    assertThat(givenUpAt(_ -> 0)).isEqualTo(300);
    assertThat(givenUpAt(time -> Math.min(time, 3) * 50 + time / 20)).isEqualTo(303);
  }

  @Test
  void theTimeOfItsLeaseIoDoesNotCount() {
    assertThat(givenUpAt(_ -> 0, time -> time > 100 && time <= 700)).isEqualTo(900);
  }

  @Test
  void occasionalLeaseIoDoesNotKeepAHangingStartAlive() {
    assertThat(givenUpAt(_ -> 0, time -> time % 20 == 0)).isEqualTo(315);
  }

  @Test
  void aStartMayTakeAsLongAsItsQemuWorks() {
    assertThat(givenUpAt(time -> time)).isEqualTo(HOUR);
    assertThat(givenUpAt(time -> Math.min(time, 600) * 100)).isEqualTo(900);
  }
}
