// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.Failure;
import dev.leasehold.linux.Threads;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/**
 * Does work on a thread of its own, and waits for it even if the caller is interrupted.
 * Applications interrupt their threads, and an interrupt in the middle of a request to the storage
 * or the daemon would leave its outcome unknown. The caller keeps its interrupt status.
 */
final class Uninterrupted {
  private static final String THREAD = "leasehold request";

  private Uninterrupted() {}

  /** Work that has a result or fails. */
  @FunctionalInterface
  interface Work<T> {
    T run() throws Failure;
  }

  static <T> T get(Work<T> work) throws Failure {
    try {
      return Threads.supply(THREAD, () -> unchecked(work)).join();
    } catch (CompletionException e) {
      if (e.getCause() instanceof Failure failure) {
        throw failure;
      }
      throw e;
    }
  }

  private static <T> T unchecked(Work<T> work) {
    try {
      return work.run();
    } catch (Failure e) {
      throw new CompletionException(e);
    }
  }

  static void run(Runnable work) {
    CompletableFuture.runAsync(work, task -> Threads.start(THREAD, task)).join();
  }
}
