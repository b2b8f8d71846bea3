// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.lease.Clock;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;

class StandstillDetectorTest {
  private long now = Duration.ofHours(1).toNanos();

  private final Clock clock =
      new Clock() {
        @Override
        public long monotonicSeconds() {
          return Duration.ofNanos(now).toSeconds();
        }

        @Override
        public long bootNanos() {
          return now;
        }

        @Override
        public Instant wallTime() {
          return Instant.EPOCH.plusNanos(now);
        }
      };

  private final StandstillDetector standstill = new StandstillDetector(clock);

  /** Looks four times a second, as its thread does. */
  private void runFor(Duration time) {
    for (long end = now + time.toNanos(); now < end; ) {
      now += Duration.ofMillis(250).toNanos();
      assertThat(standstill.settled()).isEmpty();
    }
  }

  @Test
  void whoRunsAllTheTimeHasNotStoodStill() {
    runFor(Duration.ofMinutes(1));
    now += Duration.ofSeconds(1).toNanos();
    assertThat(standstill.recent()).isEmpty();
  }

  @Test
  void itIsToldOnceWhenTheLeasesHadTimeToBeRenewed() {
    runFor(Duration.ofSeconds(10));
    now += Duration.ofSeconds(70).toNanos();
    // Whoever asks first, before the thread has looked, hears of it.
    assertThat(standstill.recent().orElseThrow()).contains(" (70 s: ");
    runFor(Duration.ofMillis(1750));
    now += Duration.ofMillis(250).toNanos();
    assertThat(standstill.settled().orElseThrow()).contains(" (70 s: ");
    runFor(Duration.ofSeconds(10));
    assertThat(standstill.recent()).isEmpty();
  }
}
