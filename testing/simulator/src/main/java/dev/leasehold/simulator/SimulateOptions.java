// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator;

import dev.leasehold.simulator.cluster.Fault;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The options of a simulation.
 *
 * @param seed the seed of the first run; empty for a random seed
 * @param seeds the number of runs; empty to continue until {@code seconds} are over
 * @param seconds the real time after which no further run begins; empty for no limit. If {@code
 *     seeds} is empty too, only a violation ends the simulation
 * @param hosts the number of machines in the cluster, 1 to 20
 * @param minutes the simulated time during which each run injects faults
 * @param faults the allowed faults, from which each seed picks some
 */
public record SimulateOptions(
    OptionalLong seed,
    OptionalLong seeds,
    OptionalLong seconds,
    int hosts,
    long minutes,
    Set<Fault> faults) {

  private static final String ALL = "all";
  private static final String NONE = "none";

  /** One run with a random seed: three hosts, twenty minutes, and every fault allowed. */
  public static final SimulateOptions DEFAULT =
      new SimulateOptions(
          OptionalLong.empty(),
          OptionalLong.of(1),
          OptionalLong.empty(),
          3,
          20,
          EnumSet.allOf(Fault.class));

  /**
   * Checks the ranges.
   *
   * @throws IllegalArgumentException naming the value and its range
   */
  public SimulateOptions {
    if (hosts < 1 || hosts > 20) {
      throw new IllegalArgumentException("hosts is " + hosts + ", expected 1 to 20");
    }
    if (minutes < 1 || minutes > 100_000) {
      throw new IllegalArgumentException("minutes is " + minutes + ", expected 1 to 100000");
    }
    faults = Set.copyOf(faults);
  }

  /**
   * Parses a list of faults: {@code all}, {@code none}, or names separated by commas. If each name
   * has a minus sign before it, the list means all faults except these. Case does not matter, and a
   * minus sign inside a name equals an underscore.
   *
   * @return empty if the list has a {@link #wrongFault}
   */
  public static Optional<Set<Fault>> faults(String names) {
    if (wrongFault(names).isPresent()) {
      return Optional.empty();
    }
    EnumSet<Fault> named = EnumSet.noneOf(Fault.class);
    for (String name : parts(names)) {
      if (name.equals(ALL)) {
        named.addAll(EnumSet.allOf(Fault.class));
      }
      fault(name).ifPresent(named::add);
    }
    return Optional.of(allBut(names) ? EnumSet.complementOf(named) : named);
  }

  /**
   * Returns the first invalid part of a list for {@link #faults(String)}: an unknown name, or a
   * name that mixes the forms with and without a minus sign.
   */
  public static Optional<String> wrongFault(String names) {
    boolean allBut = allBut(names);
    for (String name : parts(names)) {
      boolean word = !allBut && (name.equals(ALL) || name.equals(NONE));
      if (!word && (name.startsWith("-") != allBut || fault(name).isEmpty())) {
        return Optional.of(name);
      }
    }
    return Optional.empty();
  }

  private static boolean allBut(String names) {
    return names.strip().startsWith("-");
  }

  private static List<String> parts(String names) {
    return Stream.of(names.split(",", -1))
        .map(String::strip)
        .filter(name -> !name.isEmpty())
        .toList();
  }

  private static Optional<Fault> fault(String part) {
    String name = part.startsWith("-") ? part.substring(1) : part;
    for (Fault fault : Fault.values()) {
      if (fault.name().equalsIgnoreCase(name.replace('-', '_'))) {
        return Optional.of(fault);
      }
    }
    return Optional.empty();
  }
}
