// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/**
 * Plays simulated {@link FencingRun}s. {@code -Dleasehold.simulate.fencings=N} sets how many, and
 * {@code -Dleasehold.simulate.fencings.from=SEED} the first seed. The timeline of the first seed
 * that fails is printed.
 */
class FencingSeedsTest {
  private static final long FIRST = Long.getLong("leasehold.simulate.fencings.from", 1);
  private static final int SEEDS = Integer.getInteger("leasehold.simulate.fencings", 20);

  @Test
  void noHarmlessFaultGetsAHostFencedEarlyAndAPowerCutDoes() {
    Map<String, Integer> counts = new TreeMap<>();
    List<String> violations = new ArrayList<>();
    for (long seed = FIRST; seed < FIRST + SEEDS; seed++) {
      FencingRun.Result result = FencingRun.play(seed, false);
      if (result.violation().isPresent()) {
        if (violations.isEmpty()) {
          FencingRun.play(seed, true).lines().forEach(FailoverSeedsTest::print);
        }
        violations.add("seed " + seed + ": " + result.violation().get());
        System.out.println(violations.getLast());
      }
      result.counts().forEach((event, count) -> counts.merge(event, count, Integer::sum));
    }
    System.out.println(SEEDS + " clusters from seed " + FIRST + ": " + counts);
    assertThat(violations).isEmpty();
  }
}
