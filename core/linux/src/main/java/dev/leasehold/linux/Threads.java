// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** Threads for what may hang in the kernel. They never keep the program from ending. */
public final class Threads {
  private Threads() {}

  /** Runs it on a thread of its own, which is no virtual one. */
  public static Thread start(String name, Runnable body) {
    return Thread.ofPlatform().daemon().name(name).start(body);
  }

  /** The same for work that has a result. */
  public static <T> CompletableFuture<T> supply(String name, Supplier<T> work) {
    return CompletableFuture.supplyAsync(work, task -> start(name, task));
  }

  /**
   * Sleeps. An interrupt cuts that short and is forgotten: so this is for threads that nobody
   * interrupts, and for those that may look again early.
   */
  public static void sleep(long millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException e) {
      // It is no reason to give up watching or waiting.
    }
  }
}
