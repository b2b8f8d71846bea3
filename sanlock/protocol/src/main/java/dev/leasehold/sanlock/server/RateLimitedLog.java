// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import java.time.Duration;

/**
 * Rate-limits log lines that a client can cause at will, so that they do not push other lines out
 * of the log. A few lines pass at once, then one a second, with the number of those suppressed.
 */
final class RateLimitedLog {
  private static final long INTERVAL = Duration.ofSeconds(1).toNanos();

  private final DaemonSide daemon;
  private final long ahead;
  private long nextNanos = System.nanoTime();
  private long suppressed;

  /**
   * @param atOnce how many lines may follow each other without a pause
   */
  RateLimitedLog(DaemonSide daemon, int atOnce) {
    this.daemon = daemon;
    this.ahead = (atOnce - 1) * INTERVAL;
  }

  synchronized void log(System.Logger.Level level, String line) {
    long now = System.nanoTime();
    if (nextNanos - now > ahead) {
      suppressed++;
      return;
    }
    nextNanos = (nextNanos - now > 0 ? nextNanos : now) + INTERVAL;
    daemon.logLine(level, suppressed == 0 ? line : line + " (and " + suppressed + " more before)");
    suppressed = 0;
  }
}
