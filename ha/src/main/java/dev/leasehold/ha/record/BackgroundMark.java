// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.linux.Threads;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Writes the change mark of a {@link RecordListing} for a daemon. No guest needs that mark, so on
 * slow storage the caller does not wait for it. Thread-safe.
 */
final class BackgroundMark implements Executor {
  /** How long the caller waits for the write, which then goes on by itself. */
  private static final Duration WAIT = Duration.ofSeconds(1);

  /** Whether a write has yet to begin. It serves all changes until then. */
  private final AtomicBoolean isQueued = new AtomicBoolean();

  @Override
  public void execute(Runnable write) {
    try {
      if (!isQueued.getAndSet(true)) {
        boolean _ = Threads.start("leasehold-mark", () -> runQueued(write)).join(WAIT);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (OutOfMemoryError e) {
      runQueued(write); // The system gives no further thread.
    }
  }

  private synchronized void runQueued(Runnable write) {
    isQueued.set(false);
    write.run();
  }
}
