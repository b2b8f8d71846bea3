// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.libvirt.conf.Place;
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
 * The lockspace of a place as it was at one moment, seen by somebody who need not have joined it.
 *
 * @param members the records of hosts that had not left it
 */
record Look(
    Place place,
    Geometry geometry,
    Optional<LockspaceIdentity> identity,
    List<LeaderRecord> members) {

  /** Reads it. */
  static Look at(String path, BlockStore store, Duration timeout) throws LeaseException {
    Geometry geometry = DeltaRecords.probe(store, 0, 0, timeout);
    try (Block area = new LeaseArea(store, 0, geometry).read(0, geometry.alignSize(), timeout)) {
      List<LeaderRecord> members = new ArrayList<>();
      for (long id = 1; id <= geometry.maxHosts(); id++) {
        LeaderRecord record = LeaderRecord.decode(area.bytes(), geometry.deltaOffset(id));
        if (record.ownerId() == id && !record.isFree()) {
          members.add(record);
        }
      }
      return new Look(
          new Place(path, LeaderRecord.decode(area.bytes(), 0).spaceName().toString()),
          geometry,
          LockspaceIdentity.decode(area.bytes(), geometry.identityOffset()),
          members);
    }
  }

  /** Whether that is its identity. */
  boolean has(UUID id) {
    return identity.map(LockspaceIdentity::id).equals(Optional.of(id));
  }

  /** Of a further place: whether it is not being removed or moved. */
  boolean isOpen() {
    return identity.map(it -> Place.further(place.path(), it.id())).equals(Optional.of(place));
  }
}
