// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

/** Why a lockspace, and every lease in it, was given up. */
public enum LossReason {
  /**
   * The host lease was not renewed in time: within 8 io timeouts, or within what its outage terms
   * allow.
   */
  EXPIRED,
  /** Our record on disk was overwritten. */
  CORRUPT,
  /** The lockspace's file was replaced by another, in which other hosts do not see this host. */
  REPLACED,
  /** A client asked for the lockspace to be removed. */
  REMOVED,
  /** The engine was shut down by force. */
  SHUTDOWN
}
