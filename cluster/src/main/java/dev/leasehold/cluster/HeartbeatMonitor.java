// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Watches the hosts of a store that this program need not have joined, by reading its lockspace
 * again and again. Not thread-safe.
 */
final class HeartbeatMonitor {
  private final LeaseStore store;
  private final HostSystem host;
  private final Timing own;
  private Map<Long, Change> changes = Map.of();

  /**
   * A host that has not left the store.
   *
   * @param renewed when its delta lease was first read with its current content, in boot-time
   *     nanoseconds
   */
  record Sighting(LeaderRecord record, Heartbeat heartbeat, long renewed) {
    Liveness liveness() {
      return heartbeat.liveness();
    }
  }

  private record Change(LeaderRecord record, long at, boolean wasSeen) {}

  /**
   * Creates a monitor.
   *
   * @param own the timeouts of this host, which apply to hosts that publish no longer timeouts
   */
  HeartbeatMonitor(LeaseStore store, HostSystem host, Timing own) {
    this.store = store;
    this.host = host;
    this.own = own;
  }

  /**
   * Reads the lockspace once more, and returns the hosts that may still hold leases.
   *
   * @throws LeaseException ENOENT if there is no lockspace; faults of the storage
   */
  List<Sighting> poll() throws LeaseException {
    // An unchanged record proves a lack of renewals only up to the start of the read. A changed
    // record may have been written as late as the end of the read.
    long begun = host.clock().bootNanos();
    LockspaceSnapshot lockspace =
        store
            .lockspace()
            .orElseThrow(() -> ErrorCode.ENOENT.fault("there is no lockspace in " + store.path()));
    long ended = host.clock().bootNanos();
    Map<Long, Change> next = new HashMap<>();
    List<Sighting> present = new ArrayList<>();
    for (LeaderRecord record : lockspace.members()) {
      Change before = changes.get(record.ownerId());
      Change last =
          before != null && before.record().equals(record)
              ? before
              : new Change(record, ended, before != null);
      next.put(record.ownerId(), last);
      Heartbeat heartbeat = heartbeat(last, Duration.ofNanos(Math.max(0, begun - last.at())));
      if (!heartbeat.liveness().isGone()) {
        present.add(new Sighting(record, heartbeat, last.at()));
      }
    }
    changes = next;
    return present;
  }

  private Heartbeat heartbeat(Change last, Duration age) throws LeaseException {
    LeaderRecord record = last.record();
    Heartbeat.Mark mark = Heartbeat.Mark.of(record);
    Timing timing = new Timing(own.orOwn(record.ioTimeout()), own.watchdogFire());
    Duration respite = Heartbeat.respiteOf(record);
    Heartbeat heartbeat = new Heartbeat(mark, age, last.wasSeen(), timing, respite);
    if (heartbeat.liveness() != Liveness.DEAD) {
      return heartbeat;
    }
    try {
      int published =
          HostRecord.fireTimeoutOf(
              HostRecord.readForTakeover(store.records(), record.ownerId()),
              record.ownerGeneration(),
              record.resourceName(),
              own.watchdogFire());
      Timing its = new Timing(timing.ioTimeout(), Math.max(own.watchdogFire(), published));
      return new Heartbeat(mark, age, last.wasSeen(), its, respite);
    } catch (IOException e) {
      throw ErrorCode.EIO.fault("the records in " + store.path() + ": " + Reason.of(e));
    }
  }
}
