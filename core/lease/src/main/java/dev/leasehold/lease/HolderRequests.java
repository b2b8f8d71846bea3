// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.RequestRecord;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Reads and writes the request record of a lease. A host that wants the lease writes a request, and
 * the holder examines it (docs/spec/algorithms.md 3.9). Only the first disk of a lease has a
 * request record.
 *
 * <p>Not thread-safe: one call per lease at a time.
 */
public final class HolderRequests {
  private final DiskSet disks;

  /**
   * Gives access to the request record of one lease.
   *
   * @param disk the lease's first disk
   * @param firstGuess the lockspace's sizes
   */
  public HolderRequests(Name resource, LeaseDisk disk, Geometry firstGuess, LeaseEnvironment env) {
    this.disks = new DiskSet(List.of(disk), resource, firstGuess, env);
  }

  /**
   * Writes a request.
   *
   * @param lver the version asked for, or 0; 0 together with {@link RequestRecord#NONE} erases the
   *     request
   * @param nextLver with {@code lver} 0: ask for the version after the current one
   * @param forceMode {@link RequestRecord#FORCE}, {@link RequestRecord#GRACEFUL} or NONE
   * @return the owner's host id, whose notification bit is to be set now; empty if the request that
   *     was there is erased, or nobody holds the lease exclusively, and then nothing was written
   * @throws LeaseException REQUEST_OLD, REQUEST_LVER, REQUEST_MAGIC, REQUEST_VERSION, LEADER_*; an
   *     I/O error; what {@link ValidityCheck} threw
   */
  public OptionalLong request(long lver, boolean nextLver, int forceMode) throws LeaseException {
    if (lver == 0 && forceMode == RequestRecord.NONE) {
      read().verify();
      write(RequestRecord.request(0, RequestRecord.NONE));
      return OptionalLong.empty();
    }
    LeaderRecord leader = disks.readLeader();
    disks.adopt(leader);
    if (leader.isFree()) {
      return OptionalLong.empty();
    }
    long wanted = lver == 0 && nextLver ? leader.lver() + 1 : lver;
    if (Long.compareUnsigned(leader.lver(), wanted) >= 0) {
      throw ErrorCode.REQUEST_OLD.fault(
          disks.name() + ": its version is already " + Long.toUnsignedString(leader.lver()));
    }
    RequestRecord present = read();
    present.verify();
    if (Long.compareUnsigned(present.lver(), wanted) > 0) {
      throw ErrorCode.REQUEST_LVER.fault(
          "%s: version %s is requested already"
              .formatted(disks.name(), Long.toUnsignedString(present.lver())));
    }
    write(RequestRecord.request(wanted, forceMode));
    return OptionalLong.of(leader.ownerId());
  }

  /**
   * Reads the request record, and returns a request that the holder must act on.
   *
   * @param heldLver version of the lease that we hold
   * @return a well-formed request with a force mode for a version above {@code heldLver}
   * @throws LeaseException an I/O error
   */
  public Optional<RequestRecord> examine(long heldLver) throws LeaseException {
    RequestRecord found = read();
    try {
      found.verify();
    } catch (LeaseException e) {
      return Optional.empty();
    }
    boolean asks =
        found.forceMode() != RequestRecord.NONE
            && found.lver() != 0
            && Long.compareUnsigned(found.lver(), heldLver) > 0;
    return asks ? Optional.of(found) : Optional.empty();
  }

  private RequestRecord read() throws LeaseException {
    long at = disks.geometry().requestOffset();
    return disks.firstArea().readRecord(at, disks.timeout(), RequestRecord::decode);
  }

  private void write(RequestRecord record) throws LeaseException {
    int sectorSize = disks.geometry().sectorSize();
    disks.writeFirst(
        disks.geometry().requestOffset(), sector -> record.encodeSector(sector, 0, sectorSize));
  }
}
