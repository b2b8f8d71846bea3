// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.stores;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.SeedCount;
import dev.leasehold.simulator.kernel.Trace;
import dev.leasehold.testkit.Slow;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/**
 * Plays simulated {@link Site}s. {@code -Dleasehold.simulate.sites=N} sets how many, and {@code
 * -Dleasehold.simulate.sites.from=SEED} the first seed. The timeline of a seed that fails is
 * printed.
 */
class SiteTest {
  private static final long FIRST = Long.getLong("leasehold.simulate.sites.from", 1);
  private static final int ENOUGH_SEEDS = 16;
  private static final int SEEDS = SeedCount.of("sites", 1, ENOUGH_SEEDS);

  @Test
  void noDiskIsEverGrantedTwiceAndEveryGuestStartsInTheEnd() {
    Map<String, Integer> counts = new TreeMap<>();
    for (long seed = FIRST; seed < FIRST + SEEDS; seed++) {
      Site.Result result = Site.play(seed, false);
      if (result.violation().isPresent()) {
        Site.play(seed, true).timeline().forEach(SiteTest::print);
      }
      assertThat(result.violation()).as("seed %d", seed).isEmpty();
      result.counts().forEach((event, count) -> counts.merge(event, count, Integer::sum));
    }
    System.out.println(SEEDS + " sites from seed " + FIRST + " without a violation: " + counts);

    if (SEEDS >= ENOUGH_SEEDS) {
      assertThat(counts)
          .as("the seeds reach what they are meant to test")
          .containsKeys(
              "grant in directory",
              "grant in device",
              "grant in the client's lockspace",
              "change of settings",
              "reset: watchdog");
    }
  }

  @Slow
  @Test
  void aSeedAlwaysPlaysTheSame() {
    assertThat(Site.play(FIRST, true)).isEqualTo(Site.play(FIRST, true));
  }

  private static void print(Trace.Line line) {
    System.out.printf("%9.3f s  %2d  %s%n", line.nanos() / 1e9, line.lane(), line.text());
  }

  @Slow
  @Test
  void noFaultIsTakenForASplit() {
    for (long seed = 1; seed <= Long.getLong("leasehold.simulate.networks", 1); seed++) {
      Site.Result result = Site.playWithNetwork(seed);
      assertThat(result.violation()).as("seed %d", seed).isEmpty();
      assertThat(result.counts()).as("seed %d", seed).containsKey("answer");
    }
  }
}
