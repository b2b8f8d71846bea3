// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.kernel.Trace;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Plays a range of seeds, which must have no violation but the {@link KnownFailure}s. */
final class Seeds {
  /** A simulation that a seed drives. */
  @FunctionalInterface
  interface Run {
    SeedResult play(long seed, boolean isRecorded);
  }

  private Seeds() {}

  /**
   * Returns how often each event has happened. Prints the seeds of each known failure, and the
   * timeline of the first seed that fails.
   */
  static Map<String, Integer> play(Run run, long first, int seeds) {
    Map<String, Integer> counts = new TreeMap<>();
    Map<KnownFailure, List<Long>> known = new EnumMap<>(KnownFailure.class);
    List<String> violations = new ArrayList<>();
    for (long seed = first; seed < first + seeds; seed++) {
      SeedResult result = run.play(seed, false);
      if (result.violation().isPresent()) {
        if (violations.isEmpty()) {
          run.play(seed, true).timeline().forEach(Seeds::print);
        }
        violations.add("seed " + seed + ": " + result.violation().get());
        System.out.println(violations.getLast());
      }
      for (KnownFailure failure : result.knownFailures().keySet()) {
        known.computeIfAbsent(failure, _ -> new ArrayList<>()).add(seed);
      }
      result.counts().forEach((event, count) -> counts.merge(event, count, Integer::sum));
    }
    System.out.println(seeds + " clusters from seed " + first + ": " + counts);
    known.forEach((failure, where) ->
        System.out.printf(
            "%s in %d of %d seeds: %s%n", failure.mark(), where.size(), seeds, where));
    assertThat(violations).isEmpty();
    return counts;
  }

  private static void print(Trace.Line line) {
    System.out.printf("%9.3f s  %2d  %s%n", line.nanos() / 1e9, line.lane(), line.text());
  }
}
