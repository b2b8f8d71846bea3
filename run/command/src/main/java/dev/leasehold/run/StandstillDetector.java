// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.lease.Clock;
import dev.leasehold.linux.Threads;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Detects a standstill: a time in which this process did not run, for example between Ctrl-Z and
 * "fg". The user is then told that it caused the loss of the leases, or that nothing was lost.
 * Thread-safe.
 */
final class StandstillDetector {
  private static final long TICK_MILLIS = 250;

  /** The shortest pause that counts as a standstill. A busy machine may cause shorter ones. */
  private static final long MIN_NANOS = Duration.ofMillis(1500).toNanos();

  /** This long after a standstill, the leases have been renewed or are known to be lost. */
  private static final long SETTLED = Duration.ofSeconds(2).toNanos();

  /** For this long after a standstill, trouble with the leases is attributed to it. */
  private static final long RECENT = Duration.ofSeconds(5).toNanos();

  private final Clock clock;
  private long seen;
  private long ended;
  private Optional<String> unreported = Optional.empty();
  private Optional<String> last = Optional.empty();

  StandstillDetector(Clock clock) {
    this.clock = clock;
    this.seen = clock.bootNanos();
  }

  /**
   * Watches for standstills for as long as this process lives.
   *
   * @param settled is told of each standstill as soon as it is known whether the leases survived it
   */
  void watch(Consumer<String> settled) {
    Threads.start("standstill", () -> pollForever(settled));
  }

  private void pollForever(Consumer<String> settled) {
    while (true) {
      Threads.sleep(TICK_MILLIS);
      settled().ifPresent(settled);
    }
  }

  /** Describes a standstill that has not been reported yet, once {@link #SETTLED} has passed. */
  synchronized Optional<String> settled() {
    if (tick() - ended < SETTLED) {
      return Optional.empty();
    }
    Optional<String> message = unreported;
    unreported = Optional.empty();
    return message;
  }

  /** Says when and for how long this process stood still, if a standstill has just ended. */
  synchronized Optional<String> recent() {
    return tick() - ended > RECENT ? Optional.empty() : last;
  }

  private long tick() {
    long now = clock.bootNanos();
    if (now - seen >= MIN_NANOS) {
      ended = now;
      String from = Clocks.timeOfDay(clock, seen);
      long seconds = Duration.ofNanos(now - seen).toSeconds();
      last =
          Optional.of(
              "this run was paused from %s to %s (%s s: Ctrl-Z, SIGSTOP, or this host was suspended)"
                  .formatted(from, Clocks.timeOfDay(clock, now), seconds));
      unreported = last;
    }
    seen = now;
    return now;
  }
}
