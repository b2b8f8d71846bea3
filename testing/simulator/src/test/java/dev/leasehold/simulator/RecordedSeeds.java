// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.leasehold.simulator.cluster.ClusterRun;
import dev.leasehold.simulator.kernel.Trace;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;

/**
 * Shows that a change of the code changes no behaviour: a fixed set of seeds must do the same I/O,
 * in the same order and at the same moments, before and after it. Run by name only
 * (docs/internals/simulator.md, "Moving code"), since most changes are meant to change something.
 */
class RecordedSeeds {

  private static final long FIRST = 900_000;
  private static final int SEEDS = 150;

  /**
   * Writes the digest of every run to the file {@code leasehold.simulate.runs}, or compares them
   * with it if it is there.
   */
  @Test
  void sameAsRecorded() throws IOException {
    Path file = Path.of(System.getProperty("leasehold.simulate.runs", "target/runs.txt"));
    List<String> digests = new ArrayList<>();
    for (long seed = FIRST; seed < FIRST + SEEDS; seed++) {
      digests.add(seed + " " + digest(lines(seed)));
    }
    if (Files.exists(file)) {
      assertThat(digests).isEqualTo(Files.readAllLines(file));
    } else {
      Files.write(file, digests);
    }
  }

  /** Writes all that happens in the run of {@code leasehold.simulate.seed} to a file. */
  @Test
  void toRead() throws IOException {
    Long seed = Long.getLong("leasehold.simulate.seed");
    assumeTrue(seed != null, "no leasehold.simulate.seed whose run is to be written down");
    Files.write(Path.of("target", "run-" + seed + ".txt"), lines(seed));
  }

  /** Every transfer with what it wrote or read, every change of a name, and every fault. */
  private static List<String> lines(long seed) {
    ClusterRun.Order order = ClusterRun.Order.of(seed).recorded(Long.MAX_VALUE);
    List<String> lines = new ArrayList<>();
    for (Trace.Line line : ClusterRun.run(order).lines()) {
      lines.add(line.nanos() + " " + line.lane() + " " + line.text());
    }
    return lines;
  }

  private static String digest(List<String> lines) {
    try {
      MessageDigest sha = MessageDigest.getInstance("SHA-256");
      for (String line : lines) {
        sha.update((line + "\n").getBytes(StandardCharsets.UTF_8));
      }
      return HexFormat.of().formatHex(sha.digest());
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }
}
