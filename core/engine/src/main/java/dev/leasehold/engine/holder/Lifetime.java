// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.holder;

/**
 * The event that ends a registration automatically. Every registration can also be closed
 * explicitly.
 */
public enum Lifetime {
  /** The registration ends when the process exits, which its pidfd reports. */
  PROCESS,

  /**
   * Only an explicit close ends the registration: it lives as long as a connection, which a child
   * of the process may have inherited together with the leases (docs/spec/algorithms.md 5.3).
   */
  CONNECTION
}
