// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import java.time.Instant;

/**
 * One entry of a store, according to a quick and perhaps stale read. Nothing is removed because of
 * this read alone.
 *
 * @param owned whether its leader record names an owner
 * @param notedDisk the path in the note of its last exclusive holder; empty if there is none
 * @param hasSavedMemory whether the memory of the guest that has run last on its disk is saved
 * @param bytes how much space it takes
 * @param written when it was last taken, released or made, as far as the store keeps that
 */
public record StoreEntry(
    String name,
    Content content,
    boolean owned,
    String notedDisk,
    boolean hasSavedMemory,
    long bytes,
    Instant written) {

  /** What an entry seems to be. */
  public enum Content {
    /** A lease. */
    LEASE,
    /** A lease whose removal was interrupted, and that must be held again to be removed. */
    HALF_REMOVED,
    /** A lease that was marked for removal. No host can acquire it any more. */
    CLEARED,
    /** An empty file whose creation was interrupted. */
    UNFINISHED,
    /** A file that was being made under a temporary name. */
    TEMPORARY,
    /** Something that is not a lease. */
    OTHER
  }
}
