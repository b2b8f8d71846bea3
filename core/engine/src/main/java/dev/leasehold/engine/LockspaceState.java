// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

/**
 * The states of a lockspace, which are sanlock's three lists (docs/spec/algorithms.md 4.2), in the
 * order in which they are shown.
 */
public enum LockspaceState {
  /** The lockspace is joined, but may be failing; see {@link LockspaceView#dead()}. */
  JOINED,
  /** The lockspace has no users any more and is being left. */
  REMOVING,
  /** The lockspace is being joined. */
  ADDING
}
