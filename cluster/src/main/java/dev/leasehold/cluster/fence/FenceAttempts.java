// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fence;

import java.time.Duration;

/**
 * Limits the attempts to fence one host: one at a time, with a pause between them, and at most
 * {@link #MAX_FAILURES} that fail. The failures count only until the host renews its lease again,
 * so a host that has survived a stall is still fenced when it dies later. Thread-safe.
 */
final class FenceAttempts {
  static final int MAX_FAILURES = 3;
  static final Duration PAUSE = Duration.ofSeconds(10);

  /** How an attempt has ended. */
  enum Result {
    /** The host is fenced or alive, or the attempt has not come as far as the command. */
    NOT_COUNTED,
    /** The attempt has failed, and counts towards {@link #MAX_FAILURES}. */
    FAILED,
    /**
     * The attempt on a silent host has failed. It uses up none of the later attempts, because a
     * controller that has just lost its power may need a while before it answers again.
     */
    FAILED_AT_ONCE,
    /** The configuration forbids fencing this host, so further attempts would be useless. */
    REFUSED
  }

  /** The timestamp that the host's delta lease had at the last attempt. */
  private long renewal;

  private int failed;
  private boolean hasFailedAtOnce;
  private boolean isInProgress;
  private long notBefore = Long.MIN_VALUE;

  /** Whether a silent host with this last renewal may be fenced without the usual wait. */
  synchronized boolean mayTryAtOnce(long timestamp) {
    return timestamp != renewal || !hasFailedAtOnce;
  }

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
      hasFailedAtOnce = false;
    }
    isInProgress = failed < MAX_FAILURES;
    return isInProgress;
  }

  /** Ends the attempt. */
  synchronized void end(Result result, long now) {
    isInProgress = false;
    switch (result) {
      case NOT_COUNTED -> {}
      case FAILED -> failed++;
      case FAILED_AT_ONCE -> hasFailedAtOnce = true;
      case REFUSED -> failed = MAX_FAILURES;
    }
    notBefore = now + PAUSE.toNanos();
  }
}
