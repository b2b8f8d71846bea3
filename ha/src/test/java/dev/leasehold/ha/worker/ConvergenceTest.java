// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ConvergenceTest {
  @Test
  void aSlowMigrationThatMakesProgressIsNeverGivenUp() {
    Convergence convergence = new Convergence(1024);
    for (int minute = 0; minute < 900; minute++) {
      String _ = convergence.note(minute / 9, MINUTES.toNanos(minute));
      assertThat(convergence.isGivenUp()).isFalse();
    }
  }

  @ParameterizedTest
  @CsvSource({"1024, 10", "65536, 64"})
  void aMigrationThatOnlyRepeatsItselfIsGivenUpForGood(long memory, int limit) {
    Convergence convergence = new Convergence(memory);
    assertThat(convergence.note(90, 0)).isEqualTo("90 %");
    assertThat(convergence.note(70, MINUTES.toNanos(limit - 1)))
        .isEqualTo("70 %%, no progress for %d of %d min", limit - 1, limit);
    assertThat(convergence.isGivenUp()).isFalse();
    String _ = convergence.note(90, MINUTES.toNanos(limit));
    String _ = convergence.note(91, MINUTES.toNanos(limit));
    assertThat(convergence.isGivenUp()).isTrue();
  }
}
