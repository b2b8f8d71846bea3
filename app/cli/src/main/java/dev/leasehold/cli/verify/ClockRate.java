// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * How fast the clock of another host runs, by the stamps of it that are seen here. A stamp may be
 * on its way for long, when that host or the storage is busy, but never arrives before it was made:
 * so of many that were seen at about the same time, the one that says the latest time is the
 * nearest to the truth. Thread-safe.
 */
final class ClockRate {
  /** What is seen within less says nothing about a clock. */
  private static final long LEAST_NANOS = 2_000_000_000L;

  /** Of those seen within so much time only the best is kept. */
  private static final long TOGETHER_NANOS = 100_000_000L;

  /** Of all the time: what is seen at its begin is compared with what is seen at its end. */
  private static final int PARTS = 3;

  /**
   * A stamp that was seen.
   *
   * @param at by our clock
   * @param ahead by how much it was later than that
   */
  private record Sighting(long at, long ahead) {}

  /**
   * What is known.
   *
   * @param drift how much faster the other clock runs, as a share; below zero if it is slower
   * @param nanos the time in which that was seen
   */
  record Rate(double drift, double nanos) {}

  private final List<Sighting> sightings = new ArrayList<>();

  /**
   * Adds a stamp, in the order in which they are seen.
   *
   * @param stamp nanoseconds of the other host's clock when it was made
   * @param at nanoseconds of ours once it was read
   */
  synchronized void seen(long stamp, long at) {
    Sighting now = new Sighting(at, stamp - at);
    if (!sightings.isEmpty() && at - sightings.getLast().at() < TOGETHER_NANOS) {
      if (now.ahead() > sightings.getLast().ahead()) {
        // Of the first's time, or a row of better ones would have no end.
        sightings.set(sightings.size() - 1, new Sighting(sightings.getLast().at(), now.ahead()));
      }
    } else {
      sightings.add(now);
    }
  }

  /** The rate, once that can be told. */
  synchronized Optional<Rate> rate() {
    long first = sightings.isEmpty() ? 0 : sightings.getFirst().at();
    long span = sightings.isEmpty() ? 0 : sightings.getLast().at() - first;
    if (span < LEAST_NANOS) {
      return Optional.empty();
    }
    List<Sighting> begin = between(first, first + span / PARTS);
    List<Sighting> end = between(first + span - span / PARTS, first + span);
    double time = best(end).at() - best(begin).at();
    return Optional.of(new Rate((best(end).ahead() - best(begin).ahead()) / time, time));
  }

  private List<Sighting> between(long from, long to) {
    return sightings.stream().filter(seen -> seen.at() >= from && seen.at() <= to).toList();
  }

  private static Sighting best(List<Sighting> some) {
    return Collections.max(some, Comparator.comparingLong(Sighting::ahead));
  }
}
