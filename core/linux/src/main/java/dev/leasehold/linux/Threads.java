// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Supplier;

/** Starts threads for work that may hang in the kernel. They never keep the program from ending. */
public final class Threads {
  private Threads() {}

  /** Runs {@code body} on a new platform daemon thread. */
  public static Thread start(String name, Runnable body) {
    return Thread.ofPlatform().daemon().name(name).start(body);
  }

  /** Like {@link #start}, for work that keeps leases and so needs {@link RealTime} priority. */
  public static Thread startVital(String name, Runnable body) {
    return start(
        name,
        () -> {
          RealTime.enter();
          body.run();
        });
  }

  /** Like {@link #start}, for work that has a result. */
  public static <T> CompletableFuture<T> supply(String name, Supplier<T> work) {
    return CompletableFuture.supplyAsync(work, task -> start(name, task));
  }

  /** Returns the result of a task that has ended, or throws its IOException on this thread. */
  static <T> T resultOf(Future<T> task) throws IOException {
    if (task.state() == Future.State.SUCCESS) {
      return task.resultNow();
    }
    if (task.exceptionNow() instanceof IOException failure) {
      throw failure;
    }
    throw new IllegalStateException(task.exceptionNow());
  }

  /**
   * Sleeps. An interrupt ends the sleep and is discarded, so use this only on threads that are
   * never interrupted, or that may safely wake early.
   */
  public static void sleep(long millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException e) {
      // An interrupt is no reason to stop watching or waiting.
    }
  }
}
