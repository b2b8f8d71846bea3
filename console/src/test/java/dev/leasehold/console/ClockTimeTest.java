// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import org.junit.jupiter.api.Test;

class ClockTimeTest {
  private static Instant local(String time) {
    return LocalDateTime.parse(time).atZone(ZoneId.systemDefault()).toInstant();
  }

  @Test
  void aTimeHasWholeSecondsEvenIfTheyAreZero() {
    Instant now = local("2026-07-01T18:00:00");
    assertThat(ClockTime.of(local("2026-07-01T09:05:00.7"), now)).isEqualTo("09:05:00");
    assertThat(ClockTime.of(local("2026-07-01T09:05:07.7"), now)).isEqualTo("09:05:07");
  }

  @Test
  void aTimeOfAnotherDayHasItsDateAndTheOffsetOfItsSeason() {
    Instant winter = local("2026-01-15T23:59:59");
    assertThat(ClockTime.of(winter, local("2026-07-01T18:00:00"))).isEqualTo("2026-01-15 23:59:59");
    assertThat(ClockTime.withDate(winter)).isEqualTo("2026-01-15 23:59:59");
  }
}
