// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

/** The demonstration from its beginning to its end. */
class DemoTest {

  @Test
  void tellsItsStoryAndLeavesNothing() throws Exception {
    try (Sandbox sandbox = Sandbox.create()) {
      Cli demo = sandbox.start("demo");
      assertThat(demo.code()).as(demo.err()).isZero();
      String guest =
          demo.out().replaceFirst("(?s).*?granted: (guest web1 runs as process \\d+ ).*", "$1");
      assertThat(demo.out())
          .containsSubsequence(
              "kvm1: has joined",
              "kvm2: has joined",
              "kvm1: granted",
              "kvm2: refused: disk ",
              "in use by guest web1 (pid ",
              ") on host kvm1 (host id 1)",
              "Storage outage",
              "kvm1: keeps its leases after ",
              "kvm1: writes heartbeats again; " + guest,
              "kvm1 loses its power",
              "kvm2: has restarted guest web1, which was lost with host kvm1; guest web1 runs",
              "That was all; ");
      String out = demo.out();
      String directory = out.substring(out.indexOf("happens in ") + 11, out.indexOf(",\n"));
      assertThat(Files.exists(Path.of(directory))).isFalse();
    }
  }
}
