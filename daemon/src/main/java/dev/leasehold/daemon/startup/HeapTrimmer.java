// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.startup;

import dev.leasehold.engine.port.Tasks;
import java.time.Duration;

/**
 * Keeps the heap near what the daemon needs. The serial collector lets garbage fill the heap up to
 * its ceiling before it collects the old generation. That ceiling has room for the largest cluster
 * that forged records on the storage can describe, and the daemon's memory is locked.
 */
public final class HeapTrimmer {
  /** A heap of this size is not worth a full collection. */
  private static final long SMALL = 32 << 20;

  private static final Duration POLL = Duration.ofSeconds(5);

  private HeapTrimmer() {}

  /** From now on, collects all garbage whenever the heap has grown by a quarter. */
  public static void start(Tasks tasks) {
    tasks.start(
        "heap",
        () -> {
          Runtime runtime = Runtime.getRuntime();
          long limit = SMALL;
          while (true) {
            tasks.sleep(POLL);
            if (runtime.totalMemory() > limit) {
              runtime.gc();
              limit = Math.max(SMALL, runtime.totalMemory() * 5 / 4);
            }
          }
        });
  }
}
