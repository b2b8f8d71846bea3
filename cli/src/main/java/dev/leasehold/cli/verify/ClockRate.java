// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Estimates how fast another host's clock runs, from the timestamps that it writes, as they are
 * read here. A stamp may arrive late when that host or the storage is busy, but never before it was
 * made. So among stamps that were seen at about the same time, the one with the latest time is the
 * most accurate. Thread-safe.
 */
final class ClockRate {
  /** The shortest observation from which a rate is computed. */
  private static final long MIN_NANOS = 2_000_000_000L;

  /** Of the stamps that are seen within this time, only the best is kept. */
  private static final long WINDOW_NANOS = 100_000_000L;

  /** The observation is split into this many parts, and the first is compared with the last. */
  private static final int PARTS = 3;

  /**
   * A stamp that was seen.
   *
   * @param at when it was seen, in nanoseconds of our clock
   * @param ahead by how many nanoseconds the stamp was ahead of {@code at}
   */
  private record Sighting(long at, long ahead) {}

  /**
   * The estimate.
   *
   * @param drift how much faster the other clock runs, as a fraction; negative if it is slower
   * @param nanos the length of the observation
   */
  record Rate(double drift, double nanos) {}

  private final List<Sighting> sightings = new ArrayList<>();

  /**
   * Adds a stamp, in the order in which they are seen.
   *
   * @param stamp nanoseconds of the other host's clock when it was made
   * @param at nanoseconds of this host's clock when it was read
   */
  synchronized void seen(long stamp, long at) {
    Sighting now = new Sighting(at, stamp - at);
    if (!sightings.isEmpty() && at - sightings.getLast().at() < WINDOW_NANOS) {
      if (now.ahead() > sightings.getLast().ahead()) {
        // Keep the first sighting's time, or a series of better ones would extend the
        // group for ever.
        sightings.set(sightings.size() - 1, new Sighting(sightings.getLast().at(), now.ahead()));
      }
    } else {
      sightings.add(now);
    }
  }

  /** The rate; empty until the observation is long enough. */
  synchronized Optional<Rate> rate() {
    long first = sightings.isEmpty() ? 0 : sightings.getFirst().at();
    long span = sightings.isEmpty() ? 0 : sightings.getLast().at() - first;
    if (span < MIN_NANOS) {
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
