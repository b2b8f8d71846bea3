// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.port.Processes.Handle;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.Scripts;
import java.io.BufferedReader;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Which processes count as those of a run. */
class RunProcessesTest {
  /** Prints a role and a pid for each process; all of them end with their standard input. */
  private static final String FAMILY = Scripts.text(RunProcessesTest.class, "family.sh");

  @Test
  void descendantsAreListedExceptForKeepersGuardsAndTheirHelpers() throws Exception {
    Process family = new ProcessBuilder("sh", "-c", FAMILY).start();
    try (Handle ancestor = HostPorts.processes().find((int) family.pid()).orElseThrow()) {
      BufferedReader said = family.inputReader();
      List<Integer> listed =
          said.lines()
              .limit(6)
              .filter(line -> line.startsWith("listed "))
              .map(line -> Integer.valueOf(line.substring("listed ".length())))
              .toList();
      ProcessId ended = new ProcessId(4_000_000, 1);
      try (RunProcesses.Found found =
          new RunProcesses(HostPorts.processes()).find(ancestor.id(), ended, Set.of())) {
        assertThat(found.doubt()).isEmpty();
        assertThat(found.alive())
            .extracting(process -> process.id().pid())
            .hasSize(4)
            .containsExactlyInAnyOrderElementsOf(listed);
      }
    } finally {
      family.getOutputStream().close();
      family.waitFor();
    }
  }
}
