// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.e2e;

import dev.leasehold.testkit.Polling;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.NoSuchFileException;
import java.time.Duration;

/** Waiting for a condition, never for a time. */
final class Waiting {
  private static final long POLL_MILLIS = 20;

  /** What is waited for. */
  interface Condition {
    boolean holds() throws IOException;
  }

  private Waiting() {}

  static void until(String what, Duration patience, Condition condition) {
    long end = System.nanoTime() + patience.toNanos();
    Polling polling = new Polling(POLL_MILLIS);
    while (!holds(condition)) {
      if (System.nanoTime() > end) {
        throw new AssertionError("waited in vain for " + what);
      }
      polling.pause();
    }
  }

  private static boolean holds(Condition condition) {
    try {
      return condition.holds();
    } catch (NoSuchFileException e) {
      return false; // not yet
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
