// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.RenewalRecord;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class MigrationPauseTest {
  private static final RenewalRecord FAST = renewal(5);
  private static final RenewalRecord SLOW = renewal(3000);

  private static RenewalRecord renewal(long millis) {
    return new RenewalRecord(1, Duration.ZERO, Duration.ofMillis(millis), 0, 0);
  }

  @Test
  void thePauseIsStatedIfMostRecentWritesWereSlow() {
    assertThat(MigrationPause.warning(List.of(FAST, FAST, FAST, SLOW, SLOW)).orElseThrow())
        .contains("3000 ms", "about 6 s");
    assertThat(MigrationPause.warning(List.of(SLOW, SLOW, SLOW, FAST, FAST))).isEmpty();
    assertThat(MigrationPause.warning(List.of())).isEmpty();
  }
}
