// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.Failure;
import java.util.function.IntConsumer;

/**
 * Dispatches signals: before the command is started they cancel the run, afterwards they are passed
 * on to the command. Thread-safe.
 */
final class Interruption {
  private int first;
  private IntConsumer receiver = signal -> {};

  /** Handles a signal that this process has received. */
  void signal(int number) {
    IntConsumer now;
    synchronized (this) {
      first = first == 0 ? number : first;
      now = receiver;
    }
    now.accept(number);
  }

  /** The number of the first signal received, or 0 if there was none. */
  synchronized int first() {
    return first;
  }

  /**
   * Sets the action by which a signal cancels the current step. Throws if a signal has already
   * arrived.
   */
  synchronized void abortWith(Runnable action) throws InterruptedException {
    receiver = signal -> action.run();
    check();
  }

  /** Throws if a signal has arrived. Must not be called once the command is started. */
  synchronized void check() throws InterruptedException {
    if (first != 0) {
      throw new InterruptedException("signal " + first);
    }
  }

  /** A step on the way to the start of the command. */
  @FunctionalInterface
  interface Step {
    void run() throws Failure;
  }

  /** Starts the command, unless a signal came first. Later signals go to {@code command}. */
  synchronized void start(Step start, IntConsumer command) throws Failure, InterruptedException {
    check();
    receiver = command;

    start.run();
  }
}
