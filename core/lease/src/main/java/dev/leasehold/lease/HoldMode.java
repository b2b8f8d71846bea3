// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

/** How a Paxos lease is held. */
public enum HoldMode {
  /** Held by one host alone, which the leader record names. */
  EXCLUSIVE,
  /** Held together with other hosts; the mode block in each holder's sector says so. */
  SHARED
}
