// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.Failure;
import java.util.function.IntConsumer;

/**
 * What becomes of signals: before the command is started they call the run off, afterwards they are
 * passed on to the command. Thread-safe.
 */
final class Interruption {
  private int first;
  private IntConsumer receiver = signal -> {};

  /** A signal has come. */
  void signal(int number) {
    IntConsumer now;
    synchronized (this) {
      first = first == 0 ? number : first;
      now = receiver;
    }
    now.accept(number);
  }

  /** The number of the first one that has come. */
  synchronized int first() {
    return first;
  }

  /** From now on a signal calls off what is under way like this. */
  synchronized void abortWith(Runnable action) throws InterruptedException {
    receiver = signal -> action.run();
    check();
  }

  /** Ends the run if a signal has come; not to be asked once the command is started. */
  synchronized void check() throws InterruptedException {
    if (first != 0) {
      throw new InterruptedException("signal " + first);
    }
  }

  /** Starts something, unless a signal came first. */
  @FunctionalInterface
  interface Start {
    void start() throws Failure;
  }

  /** Starts the command; from now on it gets the signals. */
  synchronized void start(Start start, IntConsumer command) throws Failure, InterruptedException {
    check();
    receiver = command;

    start.start();
  }
}
