// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.cleanup;

import java.time.Duration;

/**
 * Which leases a cleanup removes.
 *
 * @param olderThan only leases that were last taken, released or made at least this long ago
 * @param onlyGone only leases whose disk is known and does not exist any more
 * @param dryRun whether only to report what would be done
 */
public record CleanupOptions(Duration olderThan, boolean onlyGone, boolean dryRun) {
  /** The options that remove every lease that is not held. */
  public static final CleanupOptions ALL = new CleanupOptions(Duration.ZERO, false, false);

  /**
   * The least age at which the leftover of an interrupted creation is removed. A creation takes
   * seconds; a creator whose storage hangs for this long finds its file gone, and fails.
   */
  public static final Duration LEFTOVER_AGE = Duration.ofHours(1);
}
