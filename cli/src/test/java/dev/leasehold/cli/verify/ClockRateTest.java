// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.verify.ClockRate.Rate;
import java.util.function.LongUnaryOperator;
import org.junit.jupiter.api.Test;

class ClockRateTest {
  private static final long MS = 1_000_000;
  private static final long BOOT = 77_000 * MS;

  /**
   * A host that makes a stamp each 10 ms, for 12 s.
   *
   * @param speed of its clock
   * @param delay milliseconds until a stamp is seen, by those since the start
   */
  private static Rate rate(double speed, LongUnaryOperator delay) {
    ClockRate clock = new ClockRate();
    long seen = 0;
    for (long made = 0; made < 12_000; made += 10) {
      if (made >= seen) { // else it was written over before anybody looked
        seen = made + delay.applyAsLong(made);
        clock.seen(BOOT + (long) (made * speed * MS), seen * MS);
      }
    }
    return clock.rate().orElseThrow();
  }

  @Test
  void tellsHowFastTheOtherClockRuns() {
    assertThat(rate(1, _ -> 2).drift()).isBetween(-0.001, 0.001);
    assertThat(rate(1.03, _ -> 2).drift()).isBetween(0.029, 0.031);
    assertThat(rate(0.97, _ -> 2).drift()).isBetween(-0.031, -0.029);
    assertThat(rate(1, _ -> 2).nanos()).isBetween(4e9, 12e9);
  }

  @Test
  void aHostThatStandsStillWithAStampInItsHandHasNoSlowClock() {
    assertThat(rate(1, made -> made == 0 ? 3000 : 2).drift()).isBetween(-0.001, 0.001);
    assertThat(rate(1, made -> made == 9000 ? 2990 : 2).drift()).isBetween(-0.001, 0.001);
  }

  @Test
  void aMomentSaysNothing() {
    ClockRate clock = new ClockRate();
    assertThat(clock.rate()).isEmpty();
    clock.seen(5, 10);
    clock.seen(5 + 1900 * MS, 10 + 1900 * MS);
    assertThat(clock.rate()).isEmpty();
  }
}
