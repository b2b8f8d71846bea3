// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.SeedCount;
import org.junit.jupiter.api.Test;

/**
 * Plays simulated {@link FencingRun}s. {@code -Dleasehold.simulate.fencings=N} sets how many, and
 * {@code -Dleasehold.simulate.fencings.from=SEED} the first seed. The timeline of the first seed
 * that fails is printed.
 */
class FencingSeedsTest {
  private static final long FIRST = Long.getLong("leasehold.simulate.fencings.from", 1);
  private static final int SEEDS = SeedCount.of("fencings", 1, 20);

  @Test
  void noHarmlessFaultGetsAHostFencedEarlyAndAPowerCutDoes() {
    assertThat(Seeds.play(FencingRun::play, FIRST, SEEDS).keySet())
        .anyMatch(it -> it.startsWith("failover within"));
  }
}
