// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

/**
 * The state of a resource, which corresponds to sanlock's lists (docs/spec/algorithms.md 3.7,
 * docs/spec/wire.md 4.21).
 */
public enum ResourceState {
  /** The lease is being acquired (the list "add"). */
  ACQUIRING,
  /** Held by at least one holder. */
  HELD,
  /** Held, and being converted to the other mode. */
  CONVERTING,
  /**
   * The lease is being released or retracted, or was given up with a write that may still land (the
   * list "rem"). Nobody on this host can acquire it before that is settled.
   */
  RELEASING,
  /**
   * Still owned on the disk after its holder has ended, because the lease is persistent or is kept
   * for a successor.
   */
  ORPHAN
}
