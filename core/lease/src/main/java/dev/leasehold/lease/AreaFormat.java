// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.AreaImage;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Initialises areas (docs/spec/algorithms.md 2.5 and 3.4, docs/spec/ondisk.md 5.2 and 6.6). The old
 * content is overwritten without being read, so the caller must know that nobody uses the area.
 */
public final class AreaFormat {
  private AreaFormat() {}

  /**
   * Writes a lockspace in which no host id was ever used. It takes two writes, so that an
   * interrupted initialisation leaves no valid lockspace.
   *
   * @param slot the record of every host id
   * @param timeout deadline of each write (60 s by default, whatever the io timeout is)
   * @throws LeaseException an I/O error
   */
  public static void lockspace(LeaseArea area, LeaderRecord slot, Duration timeout)
      throws LeaseException {
    write(area, AreaImages.lockspaceFirstStep(area.geometry(), slot), timeout);
    area.writeSector(0, sector -> slot.encode(sector, 0), timeout, timeout, ValidityCheck.NONE);
  }

  /**
   * Writes a fresh or a cleared resource area on each disk.
   *
   * @param leader its leader record
   * @param timeout deadline of each write
   * @throws LeaseException on an I/O error; the disks after the one that failed are not written
   */
  public static void resource(
      List<LeaseDisk> disks, Geometry geometry, LeaderRecord leader, Duration timeout)
      throws LeaseException {
    for (LeaseDisk disk : disks) {
      LeaseArea area = new LeaseArea(disk.store(), disk.offset(), geometry);
      write(area, AreaImages.resource(geometry, leader), timeout);
    }
  }

  /**
   * Rewrites the delta record of a host as if that host had left. The record keeps its format.
   *
   * @param area the lockspace
   * @param host the host's id and generation
   * @param hostName see {@link Name#ofOwner}; may be empty
   * @param ioTimeout seconds to record
   * @param timeout deadline of each transfer
   * @throws LeaseException EBUSY if the host has joined and not left; WRONG_GENERATION if it has a
   *     higher generation already; what {@link DeltaRecords#read} throws; an I/O error
   */
  public static void host(
      LeaseArea area,
      Name lockspace,
      Member host,
      Name hostName,
      int ioTimeout,
      Duration timeout,
      Clock clock)
      throws LeaseException {
    // The write must follow the read closely, so that a host that joins at this moment detects our
    // write when it reads its record back.
    ValidityDeadline fresh = new ValidityDeadline(clock, clock.bootNanos() + timeout.toNanos());
    LeaderRecord found = DeltaRecords.read(area, lockspace, host.hostId(), timeout);
    String which = area.store().path() + ": host " + host.hostId() + " of lockspace " + lockspace;
    if (!found.isFree()) {
      throw ErrorCode.EBUSY.fault(
          which
              + " has joined and not left; writing its record would give its leases away. Leave the"
              + " lockspace there first");
    }
    if (Long.compareUnsigned(found.ownerGeneration(), host.generation()) > 0) {
      throw ErrorCode.WRONG_GENERATION.fault(
          "%s has had generation %s; give that or a higher one"
              .formatted(which, Long.toUnsignedString(found.ownerGeneration())));
    }
    LeaderRecord record =
        found.deltaInitialised(host.hostId(), host.generation(), hostName, ioTimeout);
    area.replaceDelta(host.hostId(), found, record, timeout, fresh);
  }

  /**
   * Sets or clears the flag NO_TIMEOUT in every record of a lockspace. With that flag, leases never
   * expire by time. Owners and generations are kept. No host may be using the lockspace.
   *
   * @throws LeaseException EBUSY if a host has joined and not left; EINVAL if the lockspace's
   *     format has no such flag; what {@link DeltaRecords#read} throws; an I/O error, after which
   *     only some records may be changed
   */
  public static void neverExpires(
      LeaseArea area, Name lockspace, boolean on, Duration timeout, Clock clock)
      throws LeaseException {
    // Check all records before changing any: a lockspace in which only some have the
    // flag is useless.
    List<LeaderRecord> before = new ArrayList<>();
    for (long hostId = 1; hostId <= area.geometry().maxHosts(); hostId++) {
      LeaderRecord found = DeltaRecords.read(area, lockspace, hostId, timeout);
      requireUnused(area, lockspace, hostId, found);
      if (on && !found.mayBeDeclaredDead()) {
        throw ErrorCode.EINVAL.fault(
            area.store().path()
                + ": lockspace "
                + lockspace
                + " has the format of sanlock 3, in which all leases expire; make a new one");
      }
      before.add(found);
    }
    int changed = 0;
    try {
      while (changed < before.size()) {
        neverExpires(area, lockspace, changed + 1, on, timeout, clock);
        changed++;
      }
    } catch (LeaseException e) {
      for (int i = 0; i < changed; i++) {
        boolean was = before.get(i).hasFlag(LeaderRecord.NO_TIMEOUT);
        try {
          neverExpires(area, lockspace, i + 1, was, timeout, clock);
        } catch (LeaseException f) {
          e.addSuppressed(f); // A host that has joined since keeps the flag that it found.
        }
      }
      throw e;
    }
  }

  private static void requireUnused(LeaseArea area, Name lockspace, long hostId, LeaderRecord found)
      throws LeaseException {
    if (!found.isFree()) {
      throw ErrorCode.EBUSY.fault(
          "%s: lockspace %s is in use by host %s; leave it there before it is changed"
              .formatted(area.store().path(), lockspace, hostId));
    }
  }

  /**
   * Changes the flag of one record. Reads it again just before the write, because a host may have
   * joined meanwhile.
   */
  private static void neverExpires(
      LeaseArea area, Name lockspace, long hostId, boolean on, Duration timeout, Clock clock)
      throws LeaseException {
    ValidityDeadline fresh = new ValidityDeadline(clock, clock.bootNanos() + timeout.toNanos());
    LeaderRecord found = DeltaRecords.read(area, lockspace, hostId, timeout);
    requireUnused(area, lockspace, hostId, found);
    int flags =
        on ? found.flags() | LeaderRecord.NO_TIMEOUT : found.flags() & ~LeaderRecord.NO_TIMEOUT;
    if (flags != found.flags()) {
      LeaderRecord record = found.toBuilder().flags(flags).build();
      area.replaceDelta(hostId, found, record, timeout, fresh);
    }
  }

  private static void write(LeaseArea area, AreaImage image, Duration timeout)
      throws LeaseException {
    int length = area.geometry().alignSize();
    area.write(0, length, bytes -> image.writeTo(bytes, 0), timeout, timeout, ValidityCheck.NONE);
  }
}
