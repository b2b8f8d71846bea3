// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;

/**
 * Finds out, after a restart, whether another host owns a lease exclusively in spite of our shared
 * mark. A host that is only trying to acquire the lease gives up as soon as it sees the mark of a
 * live host, so the leader record is polled for one io timeout.
 *
 * <p>A host that states outage terms may have lost its storage before it could give up, and may
 * survive that outage. So the wait for such a host begins only when it is seen to renew, and is
 * long enough for it to retry its release.
 */
record RivalOwner(DiskSet disks, LeaseEnvironment env, Pause pause) {
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

  /** After an outage, a transfer that has hung may end this much later than the first renewal. */
  private static final Duration CATCH_UP = Duration.ofSeconds(30);

  /**
   * Waits until the rival has given up or is gone, or until the wait described above has ended.
   *
   * @param own our dblock on the disk
   * @return the leader record, which names another host only if that host keeps the lease
   */
  LeaderRecord settle(LeaderRecord first, Dblock own) throws LeaseException {
    long until = env.clock().bootNanos() + env.timing().io().toNanos();
    boolean hasRenewed = false;
    LeaderRecord now = first;
    while (!now.isFree() && now.ownerId() != env.member().hostId()) {
      // We begin a ballot only after an owner that has given its version up. Such an owner may
      // still be named if it has handed the lease over to us (see HandoverShare).
      boolean isPredecessor = Long.compareUnsigned(own.lver(), now.lver()) > 0;
      if (isPredecessor || now.hasFlag(LeaderRecord.SHORT_HOLD)) {
        return Acquisition.asFreed(now, env);
      }
      LeaderRecord delta = env.hosts().readDelta(now.ownerId());
      if (OwnerLiveness.isOver(delta, now.ownerId(), now.ownerGeneration())
          || OwnerLiveness.hasGivenUpUnasked(disks, now)) {
        return Acquisition.asFreed(now, env);
      }
      if (!hasRenewed && delta.outageTerms().isPresent()) {
        try {
          if (!new OwnerLiveness(disks, env, false, pause, _ -> {}).evaluate(now).leaderChanged()) {
            return Acquisition.asFreed(now, env);
          }
        } catch (LeaseException e) {
          if (e.code() != ErrorCode.ACQUIRE_IDLIVE) {
            throw e;
          }
          hasRenewed = true;
          // A release that has failed is tried again as often as a renewal is.
          Duration retry = env.timing().renewedWithin(delta.ioTimeout());
          until = env.clock().bootNanos() + retry.plus(CATCH_UP).toNanos();
        }
      } else if (env.clock().bootNanos() >= until || !pause.sleep(POLL_INTERVAL)) {
        return now;
      }
      now = disks.readLeader();
    }
    return now;
  }
}
