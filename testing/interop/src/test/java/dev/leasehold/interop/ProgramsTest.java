// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ProgramsTest {
  @Test
  void bothOutputsAndTheStatusAreCollected() {
    assertThat(Programs.run(Map.of(), List.of("sh", "-c", "echo out; echo err >&2; exit 3")))
        .isEqualTo(new Programs.Result(3, "out\nerr\n"));
  }

  @Test
  void aProgramThatHangsWithItsOutputOpenFailsTheTest() {
    assertThatThrownBy(() -> Programs.run(Map.of(), List.of("sleep", "600"), Duration.ZERO))
        .hasMessageContaining("did not end");
  }
}
