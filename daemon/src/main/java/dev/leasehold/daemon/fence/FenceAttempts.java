// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.fence;

import java.time.Duration;

/**
 * Limits the attempts to fence one host: one at a time, with a pause between them, and at most
 * {@link #MAX_FAILURES} that fail. The failures count only until the host renews its lease again,
 * so a host that has survived a stall is still fenced when it dies later. Thread-safe.
 */
final class FenceAttempts {
  static final int MAX_FAILURES = 3;
  static final Duration PAUSE = Duration.ofSeconds(10);

  /** The timestamp that the host's delta lease had at the last attempt. */
  private long renewal;

  private int failed;
  private boolean isInProgress;
  private long notBefore = Long.MIN_VALUE;

  /**
   * Begins an attempt if one is allowed now. The caller must then call {@link #end}.
   *
   * @param timestamp the timestamp of the host's last renewal
   * @param now the boot-time clock, in nanoseconds
   */
  synchronized boolean begin(long timestamp, long now) {
    if (isInProgress || now < notBefore) {
      return false;
    }
    if (timestamp != renewal) {
      renewal = timestamp;
      failed = 0;
    }
    isInProgress = failed < MAX_FAILURES;
    return isInProgress;
  }

  /**
   * Ends the attempt.
   *
   * @param failures 1 if it has failed, 0 if it is not to count, or {@link #MAX_FAILURES} to give
   *     up until the host renews again
   */
  synchronized void end(int failures, long now) {
    isInProgress = false;
    failed += failures;
    notBefore = now + PAUSE.toNanos();
  }
}
