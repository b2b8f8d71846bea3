// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.Heartbeat.Mark;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.report.verdict.HostAge;
import dev.leasehold.report.verdict.HostAge.Known;
import dev.leasehold.report.verdict.SeenHost;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class HoldingTest {
  private static final Instant NOW = Instant.parse("2026-11-22T10:21:07Z");

  /** A daemon does not tell when a lease was taken: that is not when its host was started. */
  @Test
  void sinceWhenIsReckonedOnlyFromWhatIsKnown() {
    HostAge age =
        HostAge.of(Mark.HELD, Duration.ofSeconds(3), Known.EXACTLY, 10, 60, Duration.ZERO, NOW);
    SeenHost host = new SeenHost(7, "kvm7", 1, 1000, 10, Liveness.ALIVE, age, Optional.empty());
    Optional<SeenHost> line = Optional.of(host);
    assertThat(
            new Holding(new HolderLine(7, 1, false, 900, Optional.empty()), line, false, NOW)
                .since())
        .contains(NOW.minusSeconds(103));
    assertThat(
            new Holding(new HolderLine(7, 1, false, 0, Optional.empty()), line, false, NOW).since())
        .isEmpty();
  }
}
