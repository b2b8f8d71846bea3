// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

/** What {@link Lockspaces#setUse} declares (docs/spec/algorithms.md 4.7). */
public enum LockspaceUse {
  /** The lockspace is in use by something outside of the engine. */
  USED,
  /** Withdraws {@link #USED}. */
  UNUSED,
  /** The lockspace counts as in use while it has orphaned leases. */
  USED_BY_ORPHANS,
  /** Withdraws {@link #USED_BY_ORPHANS}. */
  UNUSED_BY_ORPHANS
}
