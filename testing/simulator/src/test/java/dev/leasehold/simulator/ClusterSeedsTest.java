// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.fail;

import dev.leasehold.simulator.cluster.Fault;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.OptionalLong;
import java.util.Set;
import org.junit.jupiter.api.Test;

/**
 * Plays clusters with random faults, from the same seeds in every build. {@code
 * -Dleasehold.simulate.seconds=N} plays fresh seeds for so long instead, and {@code
 * -Dleasehold.simulate.seed=N} says where to begin.
 */
class ClusterSeedsTest {

  private static final int SEEDS = SeedCount.of("clusters", 2, 40);
  private static final int PRINTED_LINES = 60;
  private static final Path TARGET = Path.of("target");
  private static final Path COMPLETE = TARGET.resolve("simulator-timeline.txt");

  /** All but one that nothing can make harmless: a host that was saved may not get to know it. */
  private static final Set<Fault> ALLOWED = EnumSet.complementOf(EnumSet.of(Fault.VM_SAVE));

  @Test
  void noViolation() throws IOException {
    Long seconds = Long.getLong("leasehold.simulate.seconds");
    long seed =
        Long.getLong("leasehold.simulate.seed", seconds == null ? 1 : Simulation.freshSeed());
    System.out.println("simulator: seeds from " + seed);
    SimulationReport report =
        Simulation.run(
            new SimulateOptions(
                OptionalLong.of(seed),
                seconds == null ? OptionalLong.of(SEEDS) : OptionalLong.empty(),
                seconds == null ? OptionalLong.empty() : OptionalLong.of(seconds),
                3,
                20,
                ALLOWED),
            Simulation.Progress.SILENT);
    System.out.println("simulator: " + report.verdict());
    if (report.failure().isPresent()) {
      SimulationReport.Failure failure = report.failure().get();
      Files.createDirectories(TARGET);
      Files.write(COMPLETE, failure.timeline());
      fail(
          failure.format(PRINTED_LINES)
              + "The complete timeline: "
              + COMPLETE.toAbsolutePath()
              + "\n");
    }
    assertThat(report.grants()).isPositive();
  }
}
