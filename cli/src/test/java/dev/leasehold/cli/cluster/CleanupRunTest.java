// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.EngineConfig.Setting;
import org.junit.jupiter.api.Test;

class CleanupRunTest {
  @Test
  void itWaitsForTheWatchdogOfTheOtherHosts() {
    assertThat(StoreClaims.engine(10, 120).get(Setting.WATCHDOG_FIRE_TIMEOUT)).isEqualTo(120);
    assertThat(StoreClaims.engine(10, 5).get(Setting.WATCHDOG_FIRE_TIMEOUT)).isEqualTo(5);
  }
}
