// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Limits the time that the daemon spends on the record of one guest. A guest can change its UEFI
 * variables all the time, and each change makes the daemon compress up to 128 MiB. So each packing
 * is followed by a pause that is much longer than the packing was. With variables of the usual size
 * the pause is shorter than a second. Times are nanoseconds of the boot-time clock. Thread-safe.
 */
final class PackingPauses {
  private static final int PAUSE_PER_WORK = 30;
  private static final Duration LONGEST = Duration.ofMinutes(1);

  private final Map<UUID, Long> ends = new ConcurrentHashMap<>();

  /** Begins the pause after a packing, whether that has succeeded or failed. */
  void packed(UUID guest, long begun, long ended) {
    ends.put(guest, ended + Math.min((ended - begun) * PAUSE_PER_WORK, LONGEST.toNanos()));
  }

  /** Whether changes that the guest has made by itself must still wait. */
  boolean isPaused(UUID guest, long now) {
    return now - ends.getOrDefault(guest, now) < 0;
  }

  /** Forgets all guests but these. */
  void retain(Set<UUID> guests) {
    ends.keySet().retainAll(guests);
  }
}
