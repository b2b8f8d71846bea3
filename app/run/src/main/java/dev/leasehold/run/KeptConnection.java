// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.run.local.RunRecord.Peer;

/**
 * A connection that must not end with this process: a run's guard inherits a copy of it, and keeps
 * it until no process of the run lives and nothing that they wrote can land.
 */
interface KeptConnection {
  /** To whom. Of one to the daemon the command has a copy too, and with it all that it starts. */
  Peer peer();

  /** Its number in this process, unless the peer is {@link Peer#NOTHING}. */
  int descriptor();

  /** Whether something is left to be done with it once the command has ended. */
  boolean isNeeded();
}
