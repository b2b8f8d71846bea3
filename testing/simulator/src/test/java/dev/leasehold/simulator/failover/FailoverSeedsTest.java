// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.SeedCount;
import dev.leasehold.testkit.Slow;
import java.util.Map;
import org.junit.jupiter.api.Test;

/**
 * Plays simulated {@link FailoverRun}s. {@code -Dleasehold.simulate.failovers=N} sets how many, and
 * {@code -Dleasehold.simulate.failovers.from=SEED} the first seed. The timeline of the first seed
 * that fails is printed. {@code -Dleasehold.simulate.failovers.slow=N} sets how many runs have slow
 * storage; their seeds are negative.
 */
class FailoverSeedsTest {
  private static final long FIRST = Long.getLong("leasehold.simulate.failovers.from", 1);

  /** So many seeds reach every kind of event. */
  private static final int ENOUGH_SEEDS = 200;

  private static final int SEEDS = SeedCount.of("failovers", 2, ENOUGH_SEEDS);
  private static final int SLOW_SEEDS = SeedCount.of("failovers.slow", 1, 8);

  @Test
  void everyGuestThatShouldRunDoesSoOnceAndNoneThatWasStopped() {
    Map<String, Integer> counts = Seeds.play(FailoverRun::play, FIRST, SEEDS);
    if (SEEDS >= ENOUGH_SEEDS) {
      assertThat(counts)
          .as("the seeds reach what they are meant to test")
          .containsKeys(
              "restart after a loss on its host",
              "restart after a loss elsewhere",
              "restart after CRASHED on its host",
              "restart after CRASHED elsewhere",
              "restart after HOST_SHUTDOWN on its host",
              "restart after HOST_SHUTDOWN elsewhere",
              "stop on purpose",
              "migration",
              "request: migrated to",
              "request: moved cold to",
              "request: was started on",
              "request: was stopped on",
              "request: is empty",
              "wish: a run after COLD_MOVE",
              "wish: a run after START",
              "memory: used up",
              "rules: a restricted guest is placed",
              "forecast: fails over",
              "forecast: breaks a rule",
              "forecast: stays down",
              "home: follows a person",
              "home: stays",
              "forget",
              "leftover: removed",
              "definition: recorded",
              "lease file: put back",
              "command: SHARED",
              "undefine",
              "firmware: the newest",
              "firmware: the last recorded",
              "fenced: MARKED",
              "reset: watchdog",
              "headline while a guest is down",
              "arrival: recorded by its host",
              "arrival: recorded by another host",
              "write that does not count");
    }
  }

  @Test
  @Slow
  void guestsStartAndFailOverWhileTheStorageIsSlow() {
    assertThat(Seeds.play(FailoverRun::play, -SLOW_SEEDS, SLOW_SEEDS))
        .containsKeys("restart after a loss elsewhere", "restart after CRASHED on its host");
  }

  @Test
  @Slow
  void aSeedAlwaysPlaysTheSame() {
    assertThat(FailoverRun.play(FIRST, true)).isEqualTo(FailoverRun.play(FIRST, true));
  }
}
