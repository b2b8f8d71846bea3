// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.lease.Clock;
import dev.leasehold.linux.Threads;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Notices that this process did not run for a while, so that the user is told what a loss comes
 * from, or that nothing was lost: Ctrl-Z and "fg" is enough. Thread-safe.
 */
final class Standstill {
  private static final long TICK_MILLIS = 250;

  /** A busy machine may keep a process waiting for less than this. */
  private static final long SHORTEST = Duration.ofMillis(1500).toNanos();

  /** So long after it the leases have been renewed, or are known to be lost. */
  private static final long SETTLED = Duration.ofSeconds(2).toNanos();

  /** So long after it what goes wrong with the leases is put down to it. */
  private static final long RECENT = Duration.ofSeconds(5).toNanos();

  private final Clock clock;
  private long seen;
  private long ended;
  private Optional<String> untold = Optional.empty();
  private Optional<String> last = Optional.empty();

  Standstill(Clock clock) {
    this.clock = clock;
    this.seen = clock.bootNanos();
  }

  /**
   * Looks for as long as this process lives.
   *
   * @param settled is told of each one as soon as it is known what became of the leases
   */
  void watch(Consumer<String> settled) {
    Threads.start("standstill", () -> look(settled));
  }

  private void look(Consumer<String> settled) {
    while (true) {
      Threads.sleep(TICK_MILLIS);
      settled().ifPresent(settled);
    }
  }

  /** What nobody was told yet, once there is something to tell. */
  synchronized Optional<String> settled() {
    if (tick() - ended < SETTLED) {
      return Optional.empty();
    }
    Optional<String> words = untold;
    untold = Optional.empty();
    return words;
  }

  /** When and how long it was, if it has just ended. */
  synchronized Optional<String> recent() {
    return tick() - ended > RECENT ? Optional.empty() : last;
  }

  private long tick() {
    long now = clock.bootNanos();
    if (now - seen >= SHORTEST) {
      ended = now;
      last =
          Optional.of(
              "this run stood still from "
                  + Clocks.timeOfDay(clock, seen)
                  + " to "
                  + Clocks.timeOfDay(clock, now)
                  + " ("
                  + Duration.ofNanos(now - seen).toSeconds()
                  + " s: Ctrl-Z, SIGSTOP, or this host was suspended)");
      untold = last;
    }
    seen = now;
    return now;
  }
}
