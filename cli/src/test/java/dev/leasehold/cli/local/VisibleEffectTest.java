// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.report.Report;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;

class VisibleEffectTest {
  private int pauses;

  private boolean await(Supplier<Optional<Report>> daemon) {
    return VisibleEffect.await(
        daemon,
        report -> report.host().name().equals("changed"),
        Duration.ofSeconds(10),
        () -> pauses++);
  }

  private static Optional<Report> report(boolean isChanged) {
    return Optional.of(new Report.Builder(isChanged ? "changed" : "as before").build());
  }

  @Test
  void aCommandReturnsWithTheFirstReportThatShowsItsChange() {
    assertThat(await(() -> report(pauses >= 3))).isTrue();
    assertThat(pauses).isEqualTo(3);
  }

  @Test
  void aDaemonThatGivesNoReportIsNotWaitedFor() {
    assertThat(await(Optional::empty)).isTrue();
    assertThat(pauses).isZero();
  }

  @Test
  void theWaitEndsIfTheChangeNeverShows() {
    assertThat(await(() -> report(false))).isFalse();
  }
}
