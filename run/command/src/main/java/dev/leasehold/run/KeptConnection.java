// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.run.local.RunRecord.Peer;

/**
 * A connection that must not end with this process: a run's guard inherits a copy of it, and keeps
 * it until no process of the run lives and none of their writes can still reach the storage.
 */
interface KeptConnection {
  /**
   * The other end of the connection. If that is the daemon, the command and all its descendants
   * have a copy too.
   */
  Peer peer();

  /** The connection's file descriptor. Must not be called if the peer is {@link Peer#NOTHING}. */
  int descriptor();

  /**
   * Whether the connection still holds leases or an armed watchdog test after the command's end.
   */
  boolean isNeeded();
}
