// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;

/**
 * Describes an acquisition that is waiting because the lease's owner does not renew but is not
 * provably dead.
 *
 * @param leader the leader record, which has the owner's host id and generation, and the time of
 *     its acquisition by its own clock
 * @param delta the delta lease of the owner's host id
 * @param sinceBootNanos {@link Clock#bootNanos()} of the last renewal seen, or of our first read
 * @param untilBootNanos when the owner is expected to count as dead, unless it renews again
 */
public record OwnerWait(
    LeaderRecord leader, LeaderRecord delta, long sinceBootNanos, long untilBootNanos) {

  /** The owner's host name in its delta lease. */
  public Name ownerName() {
    return delta.resourceName();
  }

  /** Receives notifications while an acquisition waits for an owner. */
  @FunctionalInterface
  public interface Listener {
    /** A listener that ignores all notifications. */
    Listener SILENT = wait -> {};

    /**
     * Called once a second during the wait, or once if the caller has asked not to wait. No locks
     * are held. Must return quickly.
     */
    void waiting(OwnerWait wait);

    /**
     * Called when we have won a ballot for a lease whose owner is gone and never released it.
     * Called once for each such ballot, without locks. The acquisition as a whole may still fail.
     */
    default void tookOver(LostOwner owner) {}
  }
}
