// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.fence;

import dev.leasehold.ondisk.LeaderRecord;
import java.util.HashMap;
import java.util.Map;

/** Since when the record of each host is as it is. Thread-safe. */
final class SignsOfLife {
  /** By the sector, of which there are few: what a record says of itself may be anything. */
  private final Map<Long, Sign> signs = new HashMap<>();

  private record Sign(LeaderRecord record, long since) {}

  /**
   * Takes what was just read in the sector of a host. A record that names another host proves
   * nothing of either.
   *
   * @param now boot-time clock, in nanoseconds
   */
  synchronized void look(long hostId, LeaderRecord record, long now) {
    Sign before = signs.get(hostId);
    if (record.ownerId() != hostId) {
      signs.remove(hostId);
    } else if (before == null || !before.record().equals(record)) {
      signs.put(hostId, new Sign(record, now));
    }
  }

  /** When a host was last seen to have written its record; now if that is not known. */
  synchronized long last(long hostId, long now) {
    Sign sign = signs.get(hostId);
    return sign == null ? now : sign.since();
  }
}
