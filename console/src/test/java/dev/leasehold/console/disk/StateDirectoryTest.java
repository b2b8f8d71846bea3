// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;

class StateDirectoryTest {
  @Test
  void theEnvironmentCountsBeforeTheAccount() {
    assertThat(StateDirectory.ofUser(Map.of("HOME", "/h", "XDG_STATE_HOME", "/state")))
        .isEqualTo(Path.of("/state/leasehold"));
    assertThat(StateDirectory.ofUser(Map.of("HOME", "/h", "XDG_STATE_HOME", "state")))
        .isEqualTo(Path.of("/h/.local/state/leasehold"));
    assertThat(StateDirectory.ofUser(Map.of()))
        .isEqualTo(Path.of(System.getProperty("user.home"), ".local/state/leasehold"));
  }
}
