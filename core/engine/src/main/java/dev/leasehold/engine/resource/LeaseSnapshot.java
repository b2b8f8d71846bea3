// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.PaxosHold;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * One resource of this engine as it was at one moment, for status and for resuming.
 *
 * @param member this host's id and generation in its lockspace
 * @param hold what is needed to keep holding the lease; empty before it is acquired
 * @param since when it was acquired or converted; empty before it is
 * @param diskPath the disk that it protects, if any
 * @param lvb its lock value block, if that was requested with the acquisition
 * @param holders the holders that have or are acquiring the lease, oldest first
 */
public record LeaseSnapshot(
    ResourceLocation where,
    ResourceState state,
    HoldMode mode,
    Member member,
    Optional<PaxosHold> hold,
    Optional<Instant> since,
    Optional<String> diskPath,
    Optional<LockValue> lvb,
    List<Share> holders) {

  /** Copies the list. */
  public LeaseSnapshot {
    holders = List.copyOf(holders);
  }

  /** Whether the lease was granted to a holder; otherwise it is being acquired or given up. */
  public boolean granted() {
    return switch (state) {
      case HELD, CONVERTING, ORPHAN -> true;
      case ACQUIRING, RELEASING -> holders.stream().anyMatch(share -> share.slot() >= 0);
    };
  }

  /**
   * Whether writes of a former holder may still land on the disk. That is possible if the lease has
   * no holders and waits for such writes, or if it is shared and other holders remain.
   */
  public boolean mayHaveFormerHolders() {
    return holders.isEmpty() || mode == HoldMode.SHARED;
  }

  /** Version of the lease, 0 before it is acquired. */
  public long lver() {
    return hold.map(PaxosHold::lver).orElse(0L);
  }

  /**
   * One holder's part in a lease.
   *
   * @param slot the holder's slot, -1 before the lease is granted
   * @param persistent becomes an orphan when the holder ends
   */
  public record Share(HolderId holder, int pid, int slot, boolean persistent) {}
}
