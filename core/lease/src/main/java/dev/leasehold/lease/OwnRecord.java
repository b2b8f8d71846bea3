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
 * The delta record of our host id: its location, and the clock and timeouts by which it is renewed.
 *
 * @param name the host name that we write into the record
 * @param reader reads the whole lockspace area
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

  /** Replaces {@code found} with {@code record}, if {@code validity} still allows the write. */
  void replace(LeaderRecord found, LeaderRecord record, ValidityCheck validity)
      throws LeaseException {
    area.replaceDelta(hostId, found, record, timing.io(), validity);
  }

  /** Like {@link #replace}, for a renewal, whose write has a longer deadline. */
  void renew(LeaderRecord found, DeltaSector sector, ValidityCheck validity) throws LeaseException {
    Consumer<MemorySegment> content =
        bytes -> sector.encode(bytes, 0, area.geometry().sectorSize());
    area.replaceSector(offset(), found, content, timing.io(), timing.renewalWrite(), validity);
  }

  /** The offset of our record, in bytes from the start of the area. */
  long offset() {
    return area.geometry().deltaOffset(hostId);
  }

  /**
   * A check that passes for 8 io timeouts after we wrote a record. In that time no other host can
   * take our host id.
   */
  ValidityDeadline validity(Written written) {
    return new ValidityDeadline(clock, written.bootNanos() + timing.renewalFail().toNanos());
  }
}
