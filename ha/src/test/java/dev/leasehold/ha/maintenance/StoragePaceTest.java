// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.RenewalRecord;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class StoragePaceTest {
  private static final Duration IO_TIMEOUT = Duration.ofSeconds(10);
  private static final RenewalRecord FAST = renewal(5, 0);
  private static final RenewalRecord SLOW = renewal(3000, 0);
  private static final RenewalRecord BEFORE_STALL = renewal(5, 4);

  private static RenewalRecord renewal(long millis, int nextTimeouts) {
    return new RenewalRecord(1, Duration.ZERO, Duration.ofMillis(millis), nextTimeouts, 0);
  }

  private static StoragePace after(RenewalRecord... history) {
    return StoragePace.of(List.of(history), IO_TIMEOUT, false);
  }

  @Test
  void thePauseIsStatedIfMostRecentWritesWereSlow() {
    assertThat(after(FAST, FAST, FAST, SLOW, SLOW).pauseWarning().orElseThrow())
        .contains("3000 ms", "about " + 3 * StoragePace.WRITES_IN_PAUSE + " s");
    assertThat(after(SLOW, SLOW, SLOW, FAST, FAST).pauseWarning()).isEmpty();
    assertThat(after().pauseWarning()).isEmpty();
  }

  @Test
  void oneSlowWriteProlongsTheWaits() {
    assertThat(after(FAST, FAST, SLOW).allowance()).hasMinutes(2);
    assertThat(after(FAST, FAST, FAST).allowance()).hasMillis(200);
  }

  @Test
  void aStallCountsFromTheOverdueRenewalUntilThreeHaveSucceeded() {
    StoragePace stalled = new StoragePace(FAST.writeTime(), IO_TIMEOUT, true);
    assertThat(StoragePace.of(List.of(FAST), IO_TIMEOUT, true)).isEqualTo(stalled);
    assertThat(after(BEFORE_STALL, FAST, FAST)).isEqualTo(stalled);
    assertThat(after(BEFORE_STALL, FAST, FAST, FAST).hasStalled()).isFalse();
  }
}
