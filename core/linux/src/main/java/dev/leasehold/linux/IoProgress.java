// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.time.Duration;

/**
 * Records when the storage has last answered a piece of work that makes many file calls. The thread
 * that waits for the work can so tell slow storage from storage that hangs, and apply its time
 * limit to each call instead of their sum. Thread-safe.
 */
public final class IoProgress {
  private static final ScopedValue<IoProgress> CURRENT = ScopedValue.newInstance();

  private volatile long answeredAt = System.nanoTime();

  /** Runs work on this thread, and records each answer that it notes. */
  public void track(Runnable work) {
    ScopedValue.where(CURRENT, this).run(work);
  }

  /** Notes that a file call of this thread has returned. Does nothing outside {@link #track}. */
  public static void noteAnswer() {
    if (CURRENT.isBound()) {
      CURRENT.get().answeredAt = System.nanoTime();
    }
  }

  /** The time since the last answer, or since this object was created if there was no answer. */
  public Duration unanswered() {
    return Duration.ofNanos(System.nanoTime() - answeredAt);
  }
}
