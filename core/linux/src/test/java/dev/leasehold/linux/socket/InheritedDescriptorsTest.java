// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.socket;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.Map;
import org.junit.jupiter.api.Test;

class InheritedDescriptorsTest {

  private static InheritedDescriptors of(String pid, String count) throws IOException {
    return InheritedDescriptors.of(Map.of("LISTEN_PID", pid, "LISTEN_FDS", count), 1);
  }

  @Test
  void nothingIsInheritedThatWasNotMeantForUs() throws Exception {
    InheritedDescriptors none = InheritedDescriptors.of(Map.of(), 1);
    assertThat(none.takeUnnamed()).isEmpty();
    assertThat(none.takeAll("")).isEmpty();
    assertThat(none.closeRest()).isEmpty();
    assertThat(of("2", "1").takeUnnamed()).isEmpty();
    assertThat(of("1", "0").takeUnnamed()).isEmpty();
    assertThatThrownBy(() -> of("1", "60000"))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("is not open");
    assertThatThrownBy(() -> of("1", "x")).isInstanceOf(IOException.class);
  }

  @Test
  void whatIsNoListenerIsRefusedAsOne() {
    try (UnixSockets sockets = new UnixSockets()) {
      assertThatThrownBy(() -> sockets.inheritedListener(0))
          .isInstanceOf(IOException.class)
          .hasMessageContaining("no listening local socket");
    }
  }
}
