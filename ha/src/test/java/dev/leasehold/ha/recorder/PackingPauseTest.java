// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class PackingPauseTest {
  private static final long MILLISECOND = 1_000_000;

  private final PackingPause pauses = new PackingPause();

  /** How often a guest that changes all the time is packed in 600 polls, two a second. */
  private int packings(long milliseconds) {
    int packings = 0;
    for (long poll = 0; poll < 600; poll++) {
      long now = poll * 500 * MILLISECOND;
      if (!pauses.isPaused(now)) {
        pauses.packed(now, now + milliseconds * MILLISECOND);
        packings++;
      }
    }
    return packings;
  }

  @Test
  void smallVariablesAreRecordedAtEachPoll() {
    assertThat(packings(10)).isEqualTo(600);
  }

  @Test
  void hugeVariablesTakeASmallShareOfTheTime() {
    assertThat(packings(1000)).isBetween(10, 11);
  }

  @Test
  void aStallOfTheStorageCausesNoLongPause() {
    assertThat(packings(40_000)).isEqualTo(5);
  }

  @Test
  void aFewSlowPackingsInARowAreNotDelayed() {
    for (long now = 0; now < 2000 * MILLISECOND; now += 500 * MILLISECOND) {
      pauses.packed(now, now + 200 * MILLISECOND);
      assertThat(pauses.isPaused(now + 500 * MILLISECOND)).isFalse();
    }
  }
}
