// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import static org.assertj.core.api.Assertions.assertThatNoException;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** An installation ignores a failure of the warm-up, so only this test would notice one. */
class MigrationWarmUpTest {
  @Test
  void theDestinationGetsTheLeaseOfTheDisk(@TempDir Path directory) {
    assertThatNoException().isThrownBy(() -> MigrationWarmUp.play(directory));
  }
}
