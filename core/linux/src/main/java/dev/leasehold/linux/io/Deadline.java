// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.Alarms;
import dev.leasehold.linux.IoProgress;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * The time until which a caller waits. An interrupt does not cut a wait short: the port has no
 * outcome for that. The interrupt flag is kept.
 *
 * <p>It uses the clock that stands still while the host is suspended, as the storage does then.
 * Whether a lease is still good after a wait is judged by boot time, and not here (safety rule 4 of
 * docs/internals/design.md).
 *
 * @param nanos a moment of {@link System#nanoTime}
 */
record Deadline(long nanos) {

  private static final long FOREVER = Duration.ofDays(36_500).toNanos();

  static Deadline in(Duration timeout) {
    // The conversion saturates instead of overflowing.
    long length = TimeUnit.NANOSECONDS.convert(timeout);
    return new Deadline(System.nanoTime() + Math.clamp(length, 0, FOREVER));
  }

  /** Nanoseconds left; zero or negative when it has passed. */
  long left() {
    return nanos - System.nanoTime();
  }

  /**
   * Parks until a condition holds. Whoever changes the condition must unpark this thread, so
   * register the thread before this call.
   *
   * @return whether the condition held in time
   */
  boolean park(Object blocker, BooleanSupplier holds) {
    boolean isInTime = Alarms.park(blocker, this::left, holds);
    if (isInTime) {
      IoProgress.noteAnswer();
    }
    return isInTime;
  }

  /** Acquires a permit; returns false if the deadline passed first. */
  boolean acquire(Semaphore semaphore) {
    boolean interrupted = false;
    try {
      while (true) {
        try {
          return semaphore.tryAcquire()
              || semaphore.tryAcquire(Math.max(0, left()), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
          interrupted = true;
        }
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }
}
