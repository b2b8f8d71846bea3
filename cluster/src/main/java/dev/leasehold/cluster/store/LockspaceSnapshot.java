// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The lockspace of a store at one moment, as read by a program that need not have joined it.
 *
 * @param first the delta lease of host id 1, which has not been checked
 * @param used the delta leases that have ever had an owner
 */
public record LockspaceSnapshot(
    Geometry geometry,
    Optional<LockspaceIdentity> identity,
    LeaderRecord first,
    List<LeaderRecord> used) {

  /** Reads the lockspace from its open file. */
  static LockspaceSnapshot read(BlockStore file, Duration timeout) throws LeaseException {
    Geometry geometry = DeltaRecords.probe(file, 0, 0, timeout);
    try (Block area = new LeaseArea(file, 0, geometry).read(0, geometry.alignSize(), timeout)) {
      List<LeaderRecord> used = new ArrayList<>();
      for (long id = 1; id <= geometry.maxHosts(); id++) {
        long at = geometry.deltaOffset(id);
        if (LeaderRecord.ownerIdAt(area.bytes(), at) == id) {
          used.add(LeaderRecord.decode(area.bytes(), at));
        }
      }
      LeaderRecord first = LeaderRecord.decode(area.bytes(), 0);
      return new LockspaceSnapshot(
          geometry, LockspaceIdentity.decode(area.bytes(), geometry.identityOffset()), first, used);
    }
  }

  /** Whether the lockspace has this identity. */
  public boolean has(UUID id) {
    return identity.map(LockspaceIdentity::id).equals(Optional.of(id));
  }

  /** Returns the delta leases of the hosts that have not left. */
  public List<LeaderRecord> members() {
    return used.stream().filter(it -> !it.isFree()).toList();
  }

  /** Returns the delta lease of a host id; empty if that id was never used. */
  public Optional<LeaderRecord> recordOf(long hostId) {
    return used.stream().filter(it -> it.ownerId() == hostId).findFirst();
  }
}
