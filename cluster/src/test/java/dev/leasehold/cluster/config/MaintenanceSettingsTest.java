// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MaintenanceSettingsTest {
  @ParameterizedTest
  @CsvSource({
    "--auto-converge, false, --auto-converge --p2p --tunnelled",
    "--p2p --tunnelled, false, --p2p --tunnelled",
    "--parallel, false, --parallel --p2p --tunnelled",
    "--auto-converge, true, --auto-converge",
    "--tls, false, --tls",
    "--migrateuri tcp://{host}-m, false, --migrateuri tcp://kvm2-m"
  })
  void theMemoryIsTunnelledUnlessTheSiteNamesAnotherWay(
      String options, boolean isPlain, String expected) {
    MaintenanceSettings settings =
        new MaintenanceSettings(Duration.ZERO, "", List.of(options.split(" ", -1)), isPlain);

    assertThat(String.join(" ", settings.optionsFor("kvm2"))).isEqualTo(expected);
  }
}
