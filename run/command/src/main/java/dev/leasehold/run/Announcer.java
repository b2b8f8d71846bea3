// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.Terminal;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * Prints messages on a separate thread. A terminal that accepts no output (Ctrl-S, a full pipe)
 * blocks the writing thread, and that must not be a thread that renews the leases, informs the
 * guard or ends the command. Thread-safe.
 */
final class Announcer implements AutoCloseable {
  /** The capacity of the queue, in messages. Messages that do not fit are dropped. */
  private static final int CAPACITY = 100;

  private final Terminal terminal;
  private final ThreadPoolExecutor thread =
      new ThreadPoolExecutor(
          1,
          1,
          0,
          TimeUnit.SECONDS,
          new ArrayBlockingQueue<>(CAPACITY),
          Thread.ofPlatform().daemon().name("messages").factory(),
          new ThreadPoolExecutor.DiscardPolicy());

  Announcer(Terminal terminal) {
    this.terminal = terminal;
  }

  /** Queues a message and returns at once. */
  void announce(String message) {
    thread.execute(() -> terminal.printError(message));
  }

  /** Waits until all queued messages are printed. */
  @Override
  public void close() {
    thread.close();
  }
}
