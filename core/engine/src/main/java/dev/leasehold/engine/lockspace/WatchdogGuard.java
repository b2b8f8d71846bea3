// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;

/**
 * The watchdog test of one lockspace. It keeps a renewal that is under way from arming the test
 * again after it was cleared, since the renewal task and the monitor task do not wait for each
 * other. Thread-safe.
 */
final class WatchdogGuard {

  private final Watchdog.Test test;
  private volatile boolean cleared;

  WatchdogGuard(Watchdog.Test test) {
    this.test = test;
  }

  /**
   * Arms the watchdog test until {@code expireSeconds}, unless the test was cleared.
   *
   * @param timestamp CLOCK_MONOTONIC seconds as on disk: never "now" (docs/spec/algorithms.md 6.3)
   */
  void live(long timestamp, long expireSeconds) throws WatchdogException {
    if (cleared) {
      return;
    }
    test.live(timestamp, expireSeconds);
    if (cleared) {
      test.clear();
    }
  }

  /**
   * Disarms the watchdog test permanently, because nobody uses the lockspace any more. Idempotent.
   */
  void clear() throws WatchdogException {
    cleared = true;
    test.clear();
  }

  /** Closes the connection to the watchdog. If the test is still armed, the host will be reset. */
  void close() {
    test.close();
  }
}
