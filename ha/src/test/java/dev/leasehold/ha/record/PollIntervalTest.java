// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PollIntervalTest {
  @ParameterizedTest(name = "{0} guests: {1} s")
  @CsvSource({"0, 2", "60, 2", "500, 15", "2000, 60", "1000000, 60"})
  void growsWithTheClusterUpToAMinute(int guests, long seconds) {
    assertThat(PollInterval.of(Duration.ofSeconds(2), guests)).hasSeconds(seconds);
  }
}
