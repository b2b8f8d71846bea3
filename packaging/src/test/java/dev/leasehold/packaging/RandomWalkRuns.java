// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.packaging.walk.RandomWalk;
import dev.leasehold.packaging.walk.Settings;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** A short {@link RandomWalk}. docs/internals/testing.md says how to run a long one. */
@NeedsRoot
@Order(2) // This class takes long, so it begins early.
@Execution(ExecutionMode.CONCURRENT)
class RandomWalkRuns {
  @Test
  void noOperationHarmsADiskOrIsRefusedWithoutNeed() throws Exception {
    Settings settings = Settings.fromSystemProperties();
    Needs.compiler();
    DebianHost.base(settings.suite()); // Skips the test where no host can be booted.
    assertThat(new RandomWalk(settings).run()).as("the findings of the walk").isEmpty();
  }
}
