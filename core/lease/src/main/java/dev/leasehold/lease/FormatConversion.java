// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Converts a lockspace between sanlock's format and Leasehold's while hosts use it
 * (docs/internals/outage-design.md). A member converts its own delta lease with a renewal, and this
 * class converts those that no host uses.
 *
 * <p>sanlock 5 checks only the delta lease of its own host id (docs/spec/sanlock-5.md). So every
 * delta lease needs Leasehold's format, and none gets sanlock's format back while a host states
 * {@link OutageTerms}.
 */
public final class FormatConversion {
  private FormatConversion() {}

  /**
   * Converts the delta leases that no host uses now, and leaves the others alone.
   *
   * @param timeout the deadline of each transfer
   * @throws LeaseException what {@link DeltaRecords#read} throws; an I/O error While a host states
   *     outage terms, nothing is converted back to sanlock's format.
   */
  public static void convertUnused(
      LeaseArea area, Name lockspace, boolean toLeasehold, Duration timeout, Clock clock)
      throws LeaseException {
    List<Long> unused = new ArrayList<>();
    boolean isReliedOn = false;
    try (Block block = area.read(0, area.geometry().alignSize(), timeout)) {
      for (long hostId = area.geometry().maxHosts(); hostId >= 1; hostId--) {
        LeaderRecord record =
            LeaderRecord.decode(block.bytes(), area.geometry().deltaOffset(hostId));
        if (!record.isDelta(lockspace) || record.hasLeaseholdFormat() == toLeasehold) {
          continue;
        }
        if (isInUse(record)) {
          isReliedOn |= record.mayBeProlonged();
        } else {
          unused.add(hostId);
        }
      }
    }
    if (!isReliedOn) {
      for (long hostId : unused) {
        convert(area, lockspace, hostId, toLeasehold, timeout, clock);
      }
    }
  }

  private static boolean isInUse(LeaderRecord record) {
    return !record.isFree() && !record.hasFlag(LeaderRecord.DECLARED_DEAD);
  }

  /** Reads, compares and writes without a pause, because a host may have joined meanwhile. */
  private static void convert(
      LeaseArea area,
      Name lockspace,
      long hostId,
      boolean toLeasehold,
      Duration timeout,
      Clock clock)
      throws LeaseException {
    long begun = clock.bootNanos();
    LeaderRecord found = DeltaRecords.read(area, lockspace, hostId, timeout);
    if (isInUse(found)) {
      return;
    }
    // A joining host reads its record back after twice the io timeout that the record had, and our
    // write must land before that.
    Duration valid = Duration.ofSeconds(Math.clamp(found.ioTimeout(), 1, timeout.toSeconds()));
    LeaderRecord converted =
        toLeasehold ? found.inLeaseholdFormat(Optional.empty()) : found.inSanlockFormat();
    area.replaceDelta(
        hostId, found, converted, timeout, new ValidityDeadline(clock, begun + valid.toNanos()));
  }
}
