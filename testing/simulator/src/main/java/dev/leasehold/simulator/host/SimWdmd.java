// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.host;

import dev.leasehold.simulator.kernel.Scheduler;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;

/**
 * The watchdog of one boot of one machine, with wdmd in front of it: if a test is not renewed or
 * cleared before it expires, the machine is reset {@code W} seconds after the last keep-alive,
 * which is just before the expiry at the latest (docs/spec/algorithms.md 6.2).
 */
public final class SimWdmd {

  private static final long SECOND = 1_000_000_000L;

  private final Scheduler scheduler;
  private final SimClock clock;
  private final long fireSeconds;
  private final LongSupplier earlyNanos;
  private final Runnable reset;
  private final Set<Armed> tests = new LinkedHashSet<>();
  private final Map<String, Armed> connections = new HashMap<>();

  /** One test that has not been dropped. */
  private static final class Armed {
    long expireSeconds;
    long checks;
  }

  /**
   * Creates a watchdog without tests.
   *
   * @param clock the machine's clocks
   * @param fireSeconds the watchdog timeout (W)
   * @param earlyNanos supplies, at each renewal, how much earlier than the latest moment the
   *     watchdog fires
   * @param reset the action that resets the machine
   */
  public SimWdmd(
      Scheduler scheduler,
      SimClock clock,
      long fireSeconds,
      LongSupplier earlyNanos,
      Runnable reset) {
    this.scheduler = scheduler;
    this.clock = clock;
    this.fireSeconds = fireSeconds;
    this.earlyNanos = earlyNanos;
    this.reset = reset;
  }

  /** A handle to one wdmd test. An expiry of 0 disarms the test. */
  interface Test {
    void expireAt(long monotonicSeconds);

    /** Closes the test's connection. An armed test stays, and will fire. */
    void close();
  }

  /**
   * Opens a new test that is not armed, or takes over the test whose connection the previous daemon
   * has handed over.
   */
  Test open(String name, boolean handedOver) {
    Armed left = handedOver ? connections.get(name) : null;
    Armed armed = left == null ? new Armed() : left;
    connections.put(name, armed);
    return new Test() {
      @Override
      public void expireAt(long monotonicSeconds) {
        armed.expireSeconds = monotonicSeconds;
        armed.checks++;
        if (monotonicSeconds == 0) {
          tests.remove(armed);
        } else {
          tests.add(armed);
          plan(armed);
        }
      }

      @Override
      public void close() {
        if (armed.expireSeconds == 0) {
          tests.remove(armed);
        }
      }
    };
  }

  /** Whether any test is armed. */
  public boolean armed() {
    return !tests.isEmpty();
  }

  /** Drops all tests, because the machine was reset. */
  public void retire() {
    tests.clear();
    connections.clear();
  }

  /** Restarts the timers after the machine has woken from a suspension. */
  public void resume() {
    for (Armed armed : tests) {
      armed.checks++;
      plan(armed);
    }
  }

  private void plan(Armed armed) {
    long number = armed.checks;
    long due = (armed.expireSeconds + fireSeconds) * SECOND - earlyNanos.getAsLong();
    long wait = clock.trueNanos(due - clock.monotonicNanos());
    scheduler.after(
        wait,
        () -> {
          if (armed.checks == number && tests.contains(armed) && !clock.suspended()) {
            reset.run();
          }
        });
  }
}
