// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.dist;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.dist.walk.RandomWalk;
import dev.leasehold.dist.walk.Settings;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** A short {@link RandomWalk}. docs/internals/testing.md says how to run a long one. */
@Execution(ExecutionMode.CONCURRENT)
class RandomWalkRuns {
  @Test
  void noOperationHarmsADiskOrIsRefusedWithoutNeed() throws Exception {
    Settings settings = Settings.fromSystemProperties();
    Tool.need("gcc");
    DebianHost.base(settings.suite()); // Skips the test where no host can be booted.
    assertThat(new RandomWalk(settings).run()).as("the findings of the walk").isEmpty();
  }
}
