// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.watchdog;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.SeedCount;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Checks the rules of {@link Host}. {@code -Dleasehold.simulate.watchdogs=N} sets the number of
 * seeds, and {@code -Dleasehold.simulate.watchdogs.from=SEED} the first one.
 */
class WatchdogRulesTest {
  private static final long FIRST = Long.getLong("leasehold.simulate.watchdogs.from", 1);
  private static final int ENOUGH_SEEDS = 100;
  private static final int SEEDS = SeedCount.of("watchdogs", 10, 300);

  static List<Path> scenarios() throws IOException {
    try (Stream<Path> files = Files.list(WatchdogScript.DIRECTORY)) {
      return files
          .map(Path::getFileName)
          .filter(it -> it.toString().endsWith(".txt"))
          .sorted()
          .toList();
    }
  }

  @ParameterizedTest
  @MethodSource("scenarios")
  void scenario(Path file) throws IOException {
    WatchdogScript.Result result =
        WatchdogScript.play(1, Files.readAllLines(WatchdogScript.DIRECTORY.resolve(file)), true);
    assertThat(result.violation()).as(result::timeline).isEmpty();
  }

  /**
   * The script has a start, two joins, grants, a new timeout, a restart, a departure, and a loss
   * that must end in a reset.
   */
  @Slow
  @ParameterizedTest
  @CsvSource({"device, daemon", "device no-sysfs, both", "device; start wdmd, both"})
  void theDaemonIsKilledAtEveryStep(String watchdog, String victim) {
    String life =
        "start daemon; wait 55; A gets a guest; B gets an unkillable guest; wait 5; B gets an"
            + " unkillable guest; wait 5; timeout 15; wait 5; kill daemon; start daemon; wait 8; A"
            + " is left; B hangs; wait 200";
    boolean wasKilled = true;
    for (int step = 0; wasKilled; step++) {
      List<String> lines =
          List.of(
              "%s; crash %s at step %d; %s".formatted(watchdog, victim, step, life).split("; "));
      WatchdogScript.Result result = WatchdogScript.play(1, lines, false);
      assertThat(result.violation())
          .as(() -> WatchdogScript.play(1, lines, true).timeline())
          .isEmpty();
      wasKilled = result.counts().containsKey("kill at a step");
      if (!wasKilled) {
        assertThat(step).as("the number of steps").isGreaterThan(100);
        assertThat(result.counts()).containsEntry("grant", 3).containsKey("reset");
      }
    }
  }

  @Test
  void seeds() {
    Map<String, Integer> counts = new TreeMap<>();
    List<String> violations = new ArrayList<>();
    for (long seed = FIRST; seed < FIRST + SEEDS; seed++) {
      WatchdogScript.Result result = WatchdogScript.playSeed(seed, false);
      if (result.violation().isPresent()) {
        if (violations.isEmpty()) {
          System.out.print(WatchdogScript.playSeed(seed, true).timeline());
        }
        violations.add("seed " + seed + ": " + result.violation().get());
      }
      result.counts().forEach((event, count) -> counts.merge(event, count, Integer::sum));
    }
    System.out.println(SEEDS + " hosts from seed " + FIRST + ": " + counts);
    assertThat(violations).isEmpty();
    if (SEEDS >= ENOUGH_SEEDS) {
      assertThat(counts).containsKeys("reset", "grant", "new timeout", "kill at a step");
    }
  }
}
