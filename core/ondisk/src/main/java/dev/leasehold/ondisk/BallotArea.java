// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.lang.foreign.MemorySegment;
import java.util.stream.LongStream;

/**
 * A view of the sectors that a ballot reads: the start of a resource area, up to and including the
 * host sector of the last host (docs/spec/ondisk.md 6.9). Sectors of hosts that never used the
 * lease cost a few memory reads each and allocate no object, so that scanning 2000 of them stays
 * cheap.
 *
 * <p>The view changes when the segment does, and is as thread-safe as the segment.
 */
public final class BallotArea {
  private static final MemorySegment ZEROS = MemorySegment.ofArray(new byte[1 << 16]);

  private final MemorySegment segment;
  private final Geometry geometry;
  private final int numHosts;

  /** Receives host sectors. */
  @FunctionalInterface
  public interface Visitor {
    /** Receives one host's sector, whose dblock has not been checked. */
    void visit(long hostId, HostSector sector);
  }

  /**
   * Creates a view of the sectors that a ballot has read into a segment.
   *
   * @param segment starts at the leader and has at least {@code numHosts + 2} sectors
   * @param numHosts the num_hosts of a leader that passed {@link LeaderRecord#verifyPaxos}, or less
   * @throws IllegalArgumentException if the segment is too short, or the area cannot have that many
   */
  public BallotArea(MemorySegment segment, Geometry geometry, long numHosts) {
    if (numHosts < 0 || numHosts > geometry.maxHosts()) {
      throw new IllegalArgumentException(
          "an area for %s hosts cannot have %s"
              .formatted(geometry.maxHosts(), Long.toUnsignedString(numHosts)));
    }
    if (segment.byteSize() < (numHosts + 2) * geometry.sectorSize()) {
      throw new IllegalArgumentException(
          segment.byteSize() + " bytes do not hold the sectors of " + numHosts + " hosts");
    }
    this.segment = segment;
    this.geometry = geometry;
    this.numHosts = (int) numHosts;
  }

  /** The leader record; nothing is checked. */
  public LeaderRecord leader() {
    return LeaderRecord.decode(segment, 0);
  }

  /**
   * Returns the lowest host id, starting at {@code hostId}, whose sector is not all zero; a number
   * above numHosts if there is none. The bytes are compared in bulk, because a loop over 2000
   * sectors would cost more than reading them.
   */
  private long touched(long hostId) {
    long first = geometry.hostSectorOffset(1);
    long end = first + (long) numHosts * geometry.sectorSize();
    long at = first + (hostId - 1) * geometry.sectorSize();
    while (at < end) {
      long length = Math.min(ZEROS.byteSize(), end - at);
      long differs = MemorySegment.mismatch(segment, at, at + length, ZEROS, 0, length);
      if (differs >= 0) {
        return (at + differs - first) / geometry.sectorSize() + 1;
      }
      at += length;
    }
    return numHosts + 1L;
  }

  private long offset(long hostId) {
    if (hostId < 1 || hostId > numHosts) {
      throw new IllegalArgumentException(
          "host id " + Long.toUnsignedString(hostId) + " is not in 1 to " + numHosts);
    }
    return geometry.hostSectorOffset(hostId);
  }

  /**
   * A host's sector; its dblock is not checked.
   *
   * @throws IllegalArgumentException if the host is not among those scanned
   */
  public HostSector hostSector(long hostId) {
    return HostSector.decode(segment, offset(hostId));
  }

  /** A host's dblock; it is not checked. */
  public Dblock dblock(long hostId) {
    return Dblock.decode(segment, offset(hostId));
  }

  /**
   * Whether the leader record was written by a third host on the owner's behalf, and the owner's
   * dblock proves that the owner has given the lease up (docs/spec/algorithms.md 3.2, 3.5).
   */
  public boolean isGivenBack() {
    LeaderRecord leader = leader();
    long owner = leader.ownerId();
    return leader.writeId() != owner
        && owner >= 1
        && owner <= numHosts
        && dblock(owner).provesGivenUp(leader.lver());
  }

  /** Whether a host's dblock was never used; its mode block is ignored. */
  public boolean isUnused(long hostId) {
    return Dblock.isUnused(segment, offset(hostId));
  }

  /** Whether a host's mode block says that it holds the lease shared. */
  public boolean isShared(long hostId) {
    return (Bytes.u32(segment, offset(hostId) + HostSector.MODE_OFFSET) & ModeBlock.SHARED) != 0;
  }

  /** Visits, by ascending host id, each host whose dblock was used or that is a shared holder. */
  public void forEachUsed(Visitor visitor) {
    for (long hostId = touched(1); hostId <= numHosts; hostId = touched(hostId + 1)) {
      if (!isUnused(hostId) || isShared(hostId)) {
        visitor.visit(hostId, hostSector(hostId));
      }
    }
  }

  /**
   * A summary of the first read of an acquisition. It is gathered in one pass, because a pass over
   * 2000 sectors is a large part of the cost.
   *
   * @param maxMbal the largest mbal, unsigned; 0 if there is none
   * @param highestUsed the highest host whose dblock was used or that is a shared holder, else 0
   */
  public record Survey(long maxMbal, long highestUsed) {}

  /**
   * Checks every dblock, as the first read of an acquire must (docs/spec/ondisk.md 6.9), and
   * summarises them.
   *
   * @throws LeaseException DBLOCK_CHECKSUM, naming the first host whose dblock is invalid
   */
  public Survey survey() throws LeaseException {
    long max = 0;
    long highest = 0;
    for (long hostId = touched(1); hostId <= numHosts; hostId = touched(hostId + 1)) {
      boolean unused = isUnused(hostId);
      if (!unused) {
        Dblock dblock = verified(hostId);
        max = Long.compareUnsigned(dblock.mbal(), max) > 0 ? dblock.mbal() : max;
      }
      highest = unused && !isShared(hostId) ? highest : hostId;
    }
    return new Survey(max, highest);
  }

  /**
   * The hosts that are shared holders. Dblocks are not checked for this (docs/spec/ondisk.md 6.6).
   */
  public HostBitmap sharedHosts() {
    return HostBitmap.of(
        LongStream.rangeClosed(1, numHosts).filter(this::isShared).boxed().toList());
  }

  private Dblock verified(long hostId) throws LeaseException {
    Dblock dblock = dblock(hostId);
    if (!dblock.isValid()) {
      throw ErrorCode.DBLOCK_CHECKSUM.fault(
          "the dblock of host id %s has checksum %s, expected %s"
              .formatted(
                  hostId, Bytes.hex(dblock.checksum()), Bytes.hex(dblock.computeChecksum())));
    }
    return dblock;
  }
}
