// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fence;

import dev.leasehold.ondisk.LeaderRecord;
import java.util.HashMap;
import java.util.Map;

/** Tracks since when the record of each host has been unchanged. Thread-safe. */
final class LastHeartbeats {
  /**
   * The last record of each host. The key is the host id of the sector, which bounds the map,
   * because the host id inside a record may be anything.
   */
  private final Map<Long, SeenRenewal> changes = new HashMap<>();

  private record SeenRenewal(LeaderRecord record, long since) {}

  /**
   * Notes the record that was just read from a host's sector. A record that names another host
   * proves nothing about either host.
   *
   * @param now the boot-time clock, in nanoseconds
   */
  synchronized void observe(long hostId, LeaderRecord record, long now) {
    SeenRenewal before = changes.get(hostId);
    if (record.ownerId() != hostId) {
      changes.remove(hostId);
    } else if (before == null || !before.record().equals(record)) {
      changes.put(hostId, new SeenRenewal(record, now));
    }
  }

  /** When a host was last seen to have written its record; {@code now} if that is not known. */
  synchronized long last(long hostId, long now) {
    SeenRenewal sign = changes.get(hostId);
    return sign == null ? now : sign.since();
  }

  /**
   * When a host's record was first seen with a timestamp; {@code now} if the last record that was
   * observed has another one. The caller may know of a renewal that has not been observed yet.
   */
  synchronized long firstSeenWith(long hostId, long timestamp, long now) {
    SeenRenewal sign = changes.get(hostId);
    return sign == null || sign.record().timestamp() != timestamp ? now : sign.since();
  }
}
