// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.simulator.kernel.Trace;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * What became of a {@link World} that a seed has driven.
 *
 * @param violation the invariant that did not hold, a colon, and the details
 * @param knownFailures the details of the first time of each
 * @param counts how often each kind of event has happened
 * @param timeline what has happened, if it was recorded
 */
record SeedResult(
    Optional<String> violation,
    Map<KnownFailure, String> knownFailures,
    Map<String, Integer> counts,
    List<Trace.Line> timeline) {

  static SeedResult of(World world) {
    return new SeedResult(
        world.violation(),
        new TreeMap<>(world.knownFailures()),
        new TreeMap<>(world.counts()),
        List.copyOf(world.scheduler().trace().lines()));
  }
}
