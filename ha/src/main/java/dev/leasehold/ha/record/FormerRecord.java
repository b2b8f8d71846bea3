// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import java.util.Optional;

/**
 * A guest's record as Leasehold 0.5.0 has stored it: the file {@code guest-UUID}, which all hosts
 * replaced, with a serial number from the clock instead of a {@link RecordVersion}. This class
 * gives it a version, so that the usual rules on order and replays hold for it. The file stays
 * until the guest's record is next written. Does no I/O.
 */
record FormerRecord(GuestRecord record, long serial) {
  /**
   * The lowest rank of a former record, and of the records that are derived from it. It is above
   * the version of any lease, so a former record comes last in its epoch.
   */
  private static final long RANK = 1L << 62;

  static FormerRecord of(Fields head) throws DamagedRecordException {
    return new FormerRecord(RecordFormat.parse(head), SerialMemory.serialIn(head));
  }

  /**
   * Returns the version that a record of 0.5.0 gets if its guest has no record in today's format.
   */
  static RecordVersion versionOf(long serial) {
    return new RecordVersion(0, RANK, serial, 0, RecordName.FORMER_ID);
  }

  /** Whether a version belongs to a record of 0.5.0, or to a later update of such a record. */
  static boolean isOriginOf(RecordVersion version) {
    return version.rank() >= RANK;
  }

  /**
   * Returns the version of this record if it is newer than a record in the present format, because
   * a host with 0.5.0 has written it during the upgrade of the cluster. Returns nothing if this
   * file is a leftover, a late write or a replay.
   *
   * @throws DamagedRecordException if the leases and the clocks disagree. Either a clock is wrong,
   *     or this file was put back after a cleanup had restarted the versions of the leases
   */
  Optional<RecordVersion> versionAbove(GuestRecord other, RecordVersion version)
      throws DamagedRecordException {
    int order = compareRuns(other);
    boolean hasNeverRun = version.epoch() == 0 && !isOriginOf(version);
    boolean isUpdate = order == 0 && isOriginOf(version) && serial > version.revision();
    if (order <= 0 && !hasNeverRun && !isUpdate) {
      return Optional.empty();
    }
    if (!hasNeverRun && record.run().disksSince().isBefore(other.run().disksSince())) {
      throw new DamagedRecordException(
          "guest %s has records of two versions of Leasehold, and it is unknown which is newer (a start by hand replaces both)"
              .formatted(record.guest().name()));
    }
    long rank = isUpdate ? version.rank() : Math.max(RANK, version.rank() + 1);
    return Optional.of(new RecordVersion(version.epoch(), rank, serial, 0, RecordName.FORMER_ID));
  }

  /**
   * Returns a positive number if this record is of a later run than the other, and 0 for the same
   * run. The version of a common lease decides, because the source of a migration writes its end
   * after the destination's record. Without a common lease, only the clocks can tell.
   */
  private int compareRuns(GuestRecord other) {
    for (RecordedLease own : record.leases()) {
      for (RecordedLease its : other.leases()) {
        if (own.name().equals(its.name())) {
          return Long.compare(own.lver(), its.lver());
        }
      }
    }
    return record.run().disksSince().compareTo(other.run().disksSince());
  }
}
