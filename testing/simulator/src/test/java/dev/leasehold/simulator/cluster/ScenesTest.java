// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.SeedCount;
import dev.leasehold.testkit.Slow;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** What once broke the promise does not any more. That the old code did is shown by the mutants. */
@Slow
class ScenesTest {

  private static final int SEEDS = SeedCount.of("scenes", 1, 4);

  @ParameterizedTest
  @EnumSource
  void keepsThePromise(Scenes scene) {
    for (long seed = 1; seed <= SEEDS; seed++) {
      assertThat(Scenes.violation(scene.name(), seed)).as("%s with seed %d", scene, seed).isEmpty();
    }
  }
}
