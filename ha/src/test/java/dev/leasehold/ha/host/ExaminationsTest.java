// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class ExaminationsTest {
  private static final Duration LONG = Duration.ofMinutes(5);
  private static final Set<String> NAS = Set.of("/nas");
  private static final Set<String> BOTH = Set.of("/nas", "/san");

  private final Examinations examinations = new Examinations();

  @Test
  void aMountThatHangsHoldsUpOnlyTheGuestsOnIt() throws IOException {
    CountDownLatch mount = new CountDownLatch(1);
    try {
      assertThatThrownBy(
              () -> examinations.run(() -> NAS, Duration.ZERO, () -> mount.await(1, TimeUnit.DAYS)))
          .hasMessageContaining("does not answer");
      assertThatThrownBy(() -> examinations.run(() -> BOTH, LONG, () -> true))
          .hasMessageContaining("does not answer");
      assertThat(examinations.run(() -> Set.of("/san"), LONG, () -> true)).isTrue();
      assertThat(examinations.hanging()).containsExactly(NAS);
    } finally {
      mount.countDown();
    }
    while (!examinations.hanging().isEmpty()) {
      Thread.onSpinWait();
    }
    assertThat(examinations.run(() -> BOTH, LONG, () -> true)).isTrue();
  }
}
