// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.mutant;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Shows that the simulator catches bugs: every deliberate one, within a stated number of seeds, and
 * in a run that lacks that violation without the mutant. The seeds are counted from a seed near one
 * that is known to show it; {@code -Dleasehold.simulate.mutants.from=1} searches from there on
 * instead. {@code -Dleasehold.simulate.mutants=TEXT} runs those whose name contains the text.
 */
@Slow
@Isolated
// A class that is initialized under a mutant might keep a wrong constant, so no test comes later.
@Order(Integer.MAX_VALUE)
class MutantsTest {

  @AutoClose private static final Patcher PATCHER = new Patcher();

  /** What each run finds without a mutant. Several mutants show in the same run. */
  private static final Map<String, String> UNMUTATED = new HashMap<>();

  @TempDir Path work;

  static List<Mutant> all() {
    String only = System.getProperty("leasehold.simulate.mutants", "");
    return Mutants.all().stream().filter(mutant -> mutant.name().contains(only)).toList();
  }

  @ParameterizedTest
  @MethodSource("all")
  void isFound(Mutant mutant) throws IOException {
    long seed = Mutation.during(PATCHER.compile(mutant, work), run -> seedThatShows(mutant, run));

    String without = UNMUTATED.computeIfAbsent(mutant.search().order(seed), new MutantEntry());
    assertThat(isExpected(mutant, without))
        .as("seed %d has this violation even without the mutant: %s", seed, without)
        .isFalse();
  }

  private static long seedThatShows(Mutant mutant, UnaryOperator<String> run) {
    Mutant.Search search = mutant.search();
    long first = Long.getLong("leasehold.simulate.mutants.from", search.from());
    for (long seed = first; seed < first + search.seeds(); seed++) {
      String found = run.apply(search.order(seed));
      if (isExpected(mutant, found)) {
        System.out.printf(
            "mutant \"%s\": seed %d, from %d: %s%n", mutant, seed, first, brief(found));
        return seed;
      }
    }
    return fail(
        "mutant \"%s\" is not found within %d seeds from %d", mutant, search.seeds(), first);
  }

  private static boolean isExpected(Mutant mutant, String found) {
    return !found.isEmpty() && found.startsWith(mutant.expected());
  }

  private static String brief(String found) {
    return found.length() > 160 ? found.substring(0, 160) + "…" : found;
  }
}
