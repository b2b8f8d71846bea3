// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.mutant;

import dev.leasehold.simulator.cluster.ClusterRun;
import dev.leasehold.simulator.cluster.Fault;
import dev.leasehold.simulator.cluster.Scenes;
import dev.leasehold.simulator.cluster.WorstCase;
import dev.leasehold.simulator.failover.FencingRun;
import dev.leasehold.simulator.failover.Scenario;
import dev.leasehold.simulator.kernel.Violation;
import dev.leasehold.simulator.watchdog.WatchdogScript;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;

/**
 * Runs one seed inside a mutant's class loader. Takes {@code seed,hosts,seconds,ioTimeout,FAULTS}
 * with the faults separated by a bar, or {@code seed,worst case,WAY,ioTimeout,fire,driftPpm}, or
 * {@code seed,scene,NAME}, or {@code seed,scenario,FILE}, {@code seed,watchdog[,FILE]} or {@code
 * seed,fencing}; gives the violation in words, or nothing.
 */
public final class MutantEntry implements UnaryOperator<String> {

  static final String WORST_CASE = "worst case";
  static final String WATCHDOG = "watchdog";
  static final String FENCING = "fencing";
  static final String SCENE = "scene";
  static final String SCENARIO = "scenario";

  @Override
  public String apply(String order) {
    String[] parts = order.split(",", -1);
    if (parts[1].equals(WATCHDOG) && parts.length > 2) {
      return WatchdogScript.violationIn(parts[2]).orElse("");
    }
    if (parts[1].equals(WATCHDOG)) {
      return WatchdogScript.playSeed(Long.parseLong(parts[0]), false).violation().orElse("");
    }
    if (parts[1].equals(FENCING)) {
      return FencingRun.violationIn(Long.parseLong(parts[0])).orElse("");
    }
    if (parts[1].equals(SCENE)) {
      return Scenes.violation(parts[2], Long.parseLong(parts[0]));
    }
    if (parts[1].equals(SCENARIO)) {
      Path root = Path.of(System.getProperty("leasehold.root"));
      return Scenario.violationIn(root.resolve("testing/simulator/scenarios/" + parts[2]))
          .orElse("");
    }
    Optional<Violation> violation =
        parts[1].equals(WORST_CASE)
            ? WorstCase.play(scene(parts)).violation()
            : ClusterRun.run(cluster(parts)).violation();
    return violation.map(found -> found.invariant() + ": " + found.message()).orElse("");
  }

  private static WorstCase.Scene scene(String... parts) {
    return new WorstCase.Scene(
        Long.parseLong(parts[0]),
        WorstCase.Way.valueOf(parts[2]),
        Integer.parseInt(parts[3]),
        Integer.parseInt(parts[4]),
        Long.parseLong(parts[5]));
  }

  private static ClusterRun.Order cluster(String... parts) {
    Set<Fault> faults = EnumSet.noneOf(Fault.class);
    for (String name : parts[4].split("\\|", -1)) {
      if (!name.isEmpty()) {
        faults.add(Fault.valueOf(name));
      }
    }
    return ClusterRun.Order.of(Long.parseLong(parts[0]))
        .withSize(Integer.parseInt(parts[1]), Long.parseLong(parts[2]))
        .withIoTimeout(Integer.parseInt(parts[3]))
        .withFaults(faults)
        .withEveryFault();
  }
}
