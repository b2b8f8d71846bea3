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

  /** A host whose last renewal was seen at second 100, and whose leases end at {@code lostAt}. */
  private static HostView seen(long lastRead, long lostAt) {
    Respite respite = new Respite(Duration.ofSeconds(lostAt - 180), Duration.ZERO, false, false);
    return new HostView(
        2,
        2,
        1,
        Name.of("kvm2"),
        9,
        10,
        1,
        lastRead,
        99,
        0,
        HostState.LIVE,
        false,
        false,
        15,
        respite);
  }

  private static Liveness at(long second, HostView host) {
    return Heartbeat.of(host, 10, Duration.ofSeconds(second).toNanos()).liveness();
  }

  @Test
  void withFastFailoverADeadHostIsFoundUnresponsiveBeforeItsLeasesEnd() {
    assertThat(Heartbeat.isFoundUnresponsive(seen(109, 118), 10)).isFalse();
    assertThat(Heartbeat.isFoundUnresponsive(seen(113, 118), 10)).isTrue();
    assertThat(at(133, seen(113, 118))).isEqualTo(Liveness.UNRESPONSIVE);
    assertThat(at(134, seen(113, 118))).isEqualTo(Liveness.DEAD);
  }

  /** It asks for a promise of 16 s every second. */
  @Test
  void aHostThatKeepsItsGuestsByPromisesIsNeverDead() {
    assertThat(Heartbeat.isFoundUnresponsive(seen(140, 140 + 15), 10)).isFalse();
    for (long second = 146; second < 1000; second++) {
      assertThat(at(second, seen(second, second + 15))).isEqualTo(Liveness.UNRESPONSIVE);
    }
  }

  @Test
  void timeWithoutAReadMakesNoHostUnresponsive() {
    assertThat(at(170, seen(100, 180))).isEqualTo(Liveness.UNRESPONSIVE);
    assertThat(Heartbeat.isFoundUnresponsive(seen(100, 180), 10)).isFalse();
  }

  /** The previous daemon saw the last renewal at second 99, and this one first read at 200. */
  @Test
  void aRestartOfTheDaemonDoesNotMakeADeadHostSeemAlive() {
    HostView host =
        new HostView(
            2,
            2,
            1,
            Name.of("kvm2"),
            9,
            10,
            200,
            200,
            99,
            0,
            HostState.FAIL,
            false,
            false,
            60,
            Respite.NONE);

    assertThat(Heartbeat.isFoundUnresponsive(host, 10)).isTrue();
    assertThat(Heartbeat.atLastRead(host, 10).age()).hasSeconds(100);
    assertThat(at(240, host)).isEqualTo(Liveness.UNRESPONSIVE);
    assertThat(at(241, host)).isEqualTo(Liveness.DEAD);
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
