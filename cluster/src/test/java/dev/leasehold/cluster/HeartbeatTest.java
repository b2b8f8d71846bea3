// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HeartbeatTest {

  @ParameterizedTest
  @CsvSource({
    "HELD, 32, true, ALIVE",
    "HELD, 32, false, UNKNOWN",
    "HELD, 33, true, LATE",
    "HELD, 46, false, UNRESPONSIVE",
    "HELD, 140, true, UNRESPONSIVE",
    "HELD, 141, true, DEAD",
    "HELD_UNTIL_FENCED, 99999, true, UNRESPONSIVE",
    "FENCED, 0, true, FENCED",
    "FREE, 0, true, LEFT"
  })
  void theRuleWithTheUsualTimes(Heartbeat.Mark mark, int age, boolean seen, Liveness expected) {
    assertThat(
            new Heartbeat(mark, Duration.ofSeconds(age), seen, Timing.DEFAULT, Duration.ZERO)
                .liveness())
        .isEqualTo(expected);
  }

  @Test
  void aHostIsJudgedByItsOwnTimesAndNotByOurs() {
    HostView slow =
        new HostView(
            2,
            2,
            1,
            Name.of("kvm2"),
            9,
            20,
            1,
            50,
            99,
            0,
            HostState.FAIL,
            false,
            false,
            120,
            Respite.NONE);
    long dead = Duration.ofSeconds(100 + 8 * 20 + 120 + 1).toNanos();

    assertThat(Heartbeat.of(slow, 1, dead - 1).liveness()).isEqualTo(Liveness.UNRESPONSIVE);
    assertThat(Heartbeat.of(slow, 1, dead).liveness()).isEqualTo(Liveness.DEAD);
  }
}
