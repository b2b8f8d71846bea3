// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.GuestRecord;
import java.time.Duration;
import java.util.Optional;

/**
 * The timers of a guest that waits for a start. Times are nanoseconds of the boot-time clock.
 *
 * @param lost the record with which the guest was found lost; empty for an autostart
 * @param since when this host found the guest lost
 * @param dueSince since when the guest could have been started. A wait for its own host, or for an
 *     earlier group of {@code restart_first}, does not count
 * @param blockedSince since when this host has known an obstacle to the start
 * @param leftSince since when this host has left the guest to a host that the placement prefers
 * @param isDown whether the obstacle has lasted so long that it is reported
 */
public record Downtime(
    Optional<GuestRecord> lost,
    long since,
    long dueSince,
    Optional<Long> blockedSince,
    Optional<Long> leftSince,
    boolean isDown) {

  /** Returns this downtime for a guest whose time has not come yet. */
  Downtime notDueAt(long now) {
    return new Downtime(lost, since, now, blockedSince, leftSince, isDown);
  }

  Downtime unblocked() {
    return new Downtime(lost, since, dueSince, Optional.empty(), leftSince, false);
  }

  /** Returns this downtime with an obstacle, which is reported once it has lasted for a time. */
  Downtime blockedAt(long now, Duration reportDelay) {
    long begin = blockedSince.orElse(now);
    return new Downtime(
        lost, since, dueSince, Optional.of(begin), leftSince, now - begin >= reportDelay.toNanos());
  }

  Downtime leftAt(long now) {
    return new Downtime(
        lost, since, dueSince, blockedSince, leftSince.or(() -> Optional.of(now)), isDown);
  }
}
