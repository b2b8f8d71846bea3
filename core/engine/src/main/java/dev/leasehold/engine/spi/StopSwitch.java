// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.spi;

import dev.leasehold.engine.port.Tasks;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Pause;
import java.time.Duration;
import java.util.function.BooleanSupplier;

/**
 * A {@link Pause} that any thread can cancel. The cancellation wakes every current wait and is
 * permanent. Thread-safe.
 */
public final class StopSwitch implements Pause {

  private final Clock clock;
  private final Tasks.Signal signal;
  private final BooleanSupplier over;
  private volatile boolean off;

  /** Creates a switch whose waits are not cancelled. */
  public StopSwitch(Clock clock, Tasks tasks) {
    this(clock, tasks.newSignal(), () -> false);
  }

  /**
   * Creates a switch that also counts as cancelled while {@code over} is true.
   *
   * @param signal must be raised by the code that makes {@code over} true, so that the waits end
   */
  public StopSwitch(Clock clock, Tasks.Signal signal, BooleanSupplier over) {
    this.clock = clock;
    this.signal = signal;
    this.over = over;
  }

  /** Cancels every wait, now and later. Idempotent. */
  public void cancel() {
    off = true;
    signal.raise();
  }

  @Override
  public boolean isCancelled() {
    return off || over.getAsBoolean();
  }

  /** Has every {@link #sleepUnless} look at its condition again. */
  public void wake() {
    signal.raise();
  }

  @Override
  public boolean sleep(Duration duration) {
    return sleepUnless(duration, () -> false);
  }

  /**
   * Like {@link #sleep}, but returns true early once a condition holds. Whoever makes that
   * condition true must call {@link #wake}.
   */
  public boolean sleepUnless(Duration duration, BooleanSupplier condition) {
    long end = clock.bootNanos() + duration.toNanos();
    while (true) {
      long seen = signal.version();
      if (isCancelled()) {
        return false;
      }
      long left = end - clock.bootNanos();
      if (left <= 0 || condition.getAsBoolean()) {
        return true;
      }
      signal.await(seen, Duration.ofNanos(left));
    }
  }
}
