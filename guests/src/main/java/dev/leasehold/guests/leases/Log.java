// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.leases;

import dev.leasehold.cluster.ClusterLog;

/** Where an administrator reads what happens to the leases of guests. Thread-safe. */
@FunctionalInterface
public interface Log extends ClusterLog {
  /**
   * A guest runs here, and somebody else holds the lease of one of its disks.
   *
   * @param cause names the disk and its holder
   */
  default void splitBrain(Guest guest, String cause) {
    say(System.Logger.Level.ERROR, "split brain of " + guest + ": " + cause);
  }

  /** A guest that ran without a lease has got it, or has ended. */
  default void protectedAgain(Guest guest, String words) {
    warn(words);
  }
}
