// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;

class ForwardingTest {
  @Test
  void theInputStaysOpenWithoutAnInterruption() throws IOException {
    assertThat(Forwarding.await(List.of("timeout", "0.3", "cat"), () -> false)).isEqualTo(124);
  }

  @Test
  void anInterruptionClosesTheInputAndAwaitsTheOutcome() throws IOException {
    List<String> command = List.of("sh", "-c", "timeout 60 cat && exit 130");
    assertThat(Forwarding.await(command, () -> true)).isEqualTo(130);
  }
}
