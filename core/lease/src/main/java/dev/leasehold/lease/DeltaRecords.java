// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import java.time.Duration;

/** Reads a lockspace's sizes and the delta records of other hosts (docs/spec/ondisk.md 5.7). */
public final class DeltaRecords {
  // Always 4096 bytes, whatever the sector size turns out to be.
  private static final int PROBE_LENGTH = 4096;

  private DeltaRecords() {}

  /**
   * Finds the sizes of a lockspace in its first record, the first step of a join.
   *
   * @param offset where the lockspace area starts, in bytes
   * @param hostId the host that wants to join, 0 for none
   * @throws LeaseException LEADER_MAGIC, LEADER_VERSION, LEADER_SECTORSIZE, ADDLS_SIZES,
   *     ADDLS_INVALID_HOSTID; an I/O error
   */
  public static Geometry probe(BlockStore store, long offset, long hostId, Duration timeout)
      throws LeaseException {
    // The sizes are not known yet; none of them matters for this read.
    LeaseArea area = new LeaseArea(store, offset, Geometry.SECTOR_512);
    try (Block block = area.read(0, PROBE_LENGTH, timeout)) {
      return LeaderRecord.decode(block.bytes(), 0).verifyLockspaceSizes(hostId);
    } catch (LeaseException e) {
      throw about(store, e);
    }
  }

  /**
   * Reads one host's record and checks it.
   *
   * @param area the lockspace
   * @param lockspace its name; an empty name skips that check
   * @throws LeaseException LEADER_MAGIC, LEADER_VERSION, LEADER_LOCKSPACE, LEADER_CHECKSUM; an I/O
   *     error; EINVAL if the area has no such host
   */
  public static LeaderRecord read(LeaseArea area, Name lockspace, long hostId, Duration timeout)
      throws LeaseException {
    if (!area.geometry().isHostId(hostId)) {
      throw ErrorCode.EINVAL.fault(
          "host id %s is not in 1 to %s"
              .formatted(Long.toUnsignedString(hostId), area.geometry().maxHosts()));
    }
    try {
      long at = area.geometry().deltaOffset(hostId);
      LeaderRecord record = area.readRecord(at, timeout, LeaderRecord::decode);
      record.verifyDelta(lockspace);
      return record;
    } catch (LeaseException e) {
      throw about(area.store(), e);
    }
  }

  /**
   * Declares a host dead by marking its delta record (docs/spec/sanlock-5.md 3). If the host is
   * alive, it finds the mark there. A renewal that is in flight would overwrite the mark, so use
   * this only for a host that is powered off.
   *
   * @param dead the host, and the generation that is declared dead
   * @param by the member that makes the declaration
   * @return false if the host was already declared dead
   * @throws LeaseException VERSION_INCOMPAT if the lockspace's format has no such mark;
   *     WRONG_GENERATION if the host has joined again since; what {@link #read} throws; an I/O
   *     error
   */
  public static boolean declareDead(
      LeaseArea area, Name lockspace, Member dead, Member by, Duration timeout, Clock clock)
      throws LeaseException {
    ValidityDeadline fresh = new ValidityDeadline(clock, clock.bootNanos() + timeout.toNanos());
    LeaderRecord found = read(area, lockspace, dead.hostId(), timeout);
    String which = area.store().path() + ": host " + dead.hostId() + " of lockspace " + lockspace;
    if (!found.mayBeDeclaredDead()) {
      throw ErrorCode.VERSION_INCOMPAT.fault(
          which + " cannot be declared dead: the lockspace has the format of sanlock 3");
    }
    if (Long.compareUnsigned(found.ownerGeneration(), dead.generation()) > 0) {
      throw ErrorCode.WRONG_GENERATION.fault(
          which
              + " has joined again since: generation "
              + Long.toUnsignedString(found.ownerGeneration()));
    }
    if (found.hasFlag(LeaderRecord.DECLARED_DEAD)) {
      return false;
    }
    LeaderRecord marked = found.deltaDeclaredDead(dead.generation(), by.hostId(), by.generation());
    area.replaceDelta(dead.hostId(), found, marked, timeout, fresh);
    return true;
  }

  /**
   * Adds the path and the remedy to a fault. I/O faults name the path already and stay as they are.
   */
  private static LeaseException about(BlockStore store, LeaseException e) {
    String path = store.path() + ": ";
    return e.detail().startsWith(path)
        ? e
        : e.code().fault(path + e.detail() + "; " + e.code().remedy(), e);
  }
}
