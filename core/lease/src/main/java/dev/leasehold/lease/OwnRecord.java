// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.lease.DeltaLease.Written;
import dev.leasehold.ondisk.DeltaSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.lang.foreign.MemorySegment;
import java.util.function.Consumer;

/**
 * The record of our host id in a lockspace: where it is, and by what clock and times it is kept.
 *
 * @param name as it is signed
 * @param reader reads the whole area
 */
record OwnRecord(
    LeaseArea area,
    Name lockspace,
    long hostId,
    Name name,
    Timing timing,
    Clock clock,
    LockspaceReader reader) {

  LeaderRecord read() throws LeaseException {
    return DeltaRecords.read(area, lockspace, hostId, timing.io());
  }

  /** Writes it in the place of what was found, if that is still allowed at that moment. */
  void replace(LeaderRecord found, LeaderRecord record, ValidityCheck validity)
      throws LeaseException {
    area.replaceDelta(hostId, found, record, timing.io(), validity);
  }

  /** The same for a renewal, whose write has a long deadline. */
  void renew(LeaderRecord found, DeltaSector sector, ValidityCheck validity) throws LeaseException {
    Consumer<MemorySegment> content =
        bytes -> sector.encode(bytes, 0, area.geometry().sectorSize());
    area.replaceSector(offset(), found, content, timing.io(), timing.renewalWrite(), validity);
  }

  /** Bytes from the start of the area. */
  long offset() {
    return area.geometry().deltaOffset(hostId);
  }

  /** Until when what was written then keeps others away. */
  ValidityDeadline validity(Written written) {
    return new ValidityDeadline(clock, written.bootNanos() + timing.renewalFail().toNanos());
  }
}
