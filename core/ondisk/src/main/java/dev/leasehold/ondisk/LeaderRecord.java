// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.lang.foreign.MemorySegment;
import java.util.Optional;

/**
 * The leader record: 200 bytes, either the delta lease of a host in a lockspace or the head of a
 * resource's Paxos lease (docs/spec/ondisk.md section 4).
 *
 * <p>The methods that derive a record from another carry over everything they do not name
 * (docs/spec/ondisk.md 4.2) and return it with the right checksum. {@link #equals} compares all 200
 * bytes, residue of names included.
 *
 * @param numHosts Paxos: hosts that may use the lease; delta: 0, or a part of {@link #outageTerms}
 * @param maxHosts Paxos: hosts that the area has room for; delta: 1
 * @param resourceName Paxos: the resource; delta: the owner's host name
 * @param timestamp CLOCK_MONOTONIC seconds of the owner; 0 is free
 * @param checksum as stored
 * @param ioTimeout seconds, 16 bits; only in a delta lease
 * @param writeId Paxos: the host that wrote the record; delta: {@link HostEvent#generation}
 * @param writeGeneration Paxos: that host's generation; delta: {@link HostEvent#event}
 * @param writeTimestamp Paxos: that host's time; delta: {@link HostEvent#data}
 */
public record LeaderRecord(
    int magic,
    int version,
    int flags,
    int sectorSize,
    long numHosts,
    long maxHosts,
    long ownerId,
    long ownerGeneration,
    long lver,
    Name spaceName,
    Name resourceName,
    long timestamp,
    long unused1,
    int checksum,
    int unused2,
    int ioTimeout,
    long writeId,
    long writeGeneration,
    long writeTimestamp) {
  /** The size of the record in bytes. */
  public static final int SIZE = 200;

  /** How many bytes of the record the checksum covers. */
  public static final int CHECKSUM_LENGTH = 168;

  private static final int COPY_LENGTH = 152;

  /** First four bytes of a delta lease. */
  public static final int DELTA_MAGIC = 0x12212010;

  /** First four bytes of a Paxos lease. */
  public static final int PAXOS_MAGIC = 0x06152010;

  /** First four bytes of a Paxos lease that was cleared. */
  public static final int CLEARED_MAGIC = 0x11282016;

  /** The version of new delta leases, unless {@link LeaseFormat} says otherwise. */
  public static final int DELTA_VERSION = 0x00030004;

  /** The version of new Paxos leases, unless {@link LeaseFormat} says otherwise. */
  public static final int PAXOS_VERSION = 0x00060004;

  /**
   * Paxos lease: the owner holds the lease exclusively only for the moment that it needs to make it
   * shared.
   */
  public static final int SHORT_HOLD = 0x1;

  /** Delta lease: the leases of the lockspace never expire by time (docs/spec/sanlock-5.md 3). */
  public static final int NO_TIMEOUT = 0x2;

  /** Delta lease: another host has declared this host dead, and its leases are free. */
  public static final int DECLARED_DEAD = 0x4;

  /** Leader records of the area are written by SCSI COMPARE AND WRITE only; since sanlock 5. */
  public static final int COMPARE_AND_WRITE = 0x8;

  /** The flags that a delta lease may have. Older versions allow only some of them. */
  public static final int KNOWN_DELTA_FLAGS =
      Geometry.ALIGN_FLAGS | NO_TIMEOUT | DECLARED_DEAD | COMPARE_AND_WRITE;

  /**
   * The major version of a delta lease in Leasehold's format, "LH". sanlock's daemon refuses it.
   * The lower two bytes keep the major and the minor version that the record has in sanlock's
   * format.
   */
  private static final int LEASEHOLD_MAJOR = 0x4C48;

  /** In Leasehold's format, the bit of {@link #numHosts} that marks a {@link #isClaim claim}. */
  private static final long CLAIM = 1L << 48;

  private static final int FIRST_WITH_DEATHS = 4;
  private static final int FIRST_DELTA_WITH_SWAPS = 5;
  private static final int FIRST_PAXOS_WITH_SWAPS = 7;

  /** The flags that a Paxos lease may have; COMPARE_AND_WRITE only since version 7. */
  public static final int KNOWN_PAXOS_FLAGS = Geometry.ALIGN_FLAGS | SHORT_HOLD | COMPARE_AND_WRITE;

  /** Reads only the owner id of the record at {@code offset}, to pass over unused records. */
  public static long ownerIdAt(MemorySegment segment, long offset) {
    return LeaderField.OWNER_ID.read(segment, offset);
  }

  /** Whether there is a delta lease at {@code offset} whose version sanlock's daemon may accept. */
  public static boolean admitsSanlockAt(MemorySegment segment, long offset) {
    return (int) LeaderField.VERSION.read(segment, offset) >>> 16 != LEASEHOLD_MAJOR
        && (int) LeaderField.MAGIC.read(segment, offset) == DELTA_MAGIC;
  }

  /** Reads the 200 bytes at {@code offset}; nothing is checked. */
  public static LeaderRecord decode(MemorySegment segment, long offset) {
    return new LeaderRecord(
        (int) LeaderField.MAGIC.read(segment, offset),
        (int) LeaderField.VERSION.read(segment, offset),
        (int) LeaderField.FLAGS.read(segment, offset),
        (int) LeaderField.SECTOR_SIZE.read(segment, offset),
        LeaderField.NUM_HOSTS.read(segment, offset),
        LeaderField.MAX_HOSTS.read(segment, offset),
        LeaderField.OWNER_ID.read(segment, offset),
        LeaderField.OWNER_GENERATION.read(segment, offset),
        LeaderField.LVER.read(segment, offset),
        Name.of(segment, offset + LeaderField.SPACE_NAME.offset),
        Name.of(segment, offset + LeaderField.RESOURCE_NAME.offset),
        LeaderField.TIMESTAMP.read(segment, offset),
        LeaderField.UNUSED1.read(segment, offset),
        (int) LeaderField.CHECKSUM.read(segment, offset),
        (int) LeaderField.UNUSED2.read(segment, offset),
        (int) LeaderField.IO_TIMEOUT.read(segment, offset),
        LeaderField.WRITE_ID.read(segment, offset),
        LeaderField.WRITE_GENERATION.read(segment, offset),
        LeaderField.WRITE_TIMESTAMP.read(segment, offset));
  }

  /** Writes the 200 bytes at {@code offset}, the checksum as it is in this record. */
  public void encode(MemorySegment segment, long offset) {
    LeaderField.MAGIC.write(segment, offset, magic);
    LeaderField.VERSION.write(segment, offset, version);
    LeaderField.FLAGS.write(segment, offset, flags);
    LeaderField.SECTOR_SIZE.write(segment, offset, sectorSize);
    LeaderField.NUM_HOSTS.write(segment, offset, numHosts);
    LeaderField.MAX_HOSTS.write(segment, offset, maxHosts);
    LeaderField.OWNER_ID.write(segment, offset, ownerId);
    LeaderField.OWNER_GENERATION.write(segment, offset, ownerGeneration);
    LeaderField.LVER.write(segment, offset, lver);
    spaceName.encode(segment, offset + LeaderField.SPACE_NAME.offset);
    resourceName.encode(segment, offset + LeaderField.RESOURCE_NAME.offset);
    LeaderField.TIMESTAMP.write(segment, offset, timestamp);
    LeaderField.UNUSED1.write(segment, offset, unused1);
    LeaderField.CHECKSUM.write(segment, offset, checksum);
    LeaderField.UNUSED2.write(segment, offset, unused2);
    LeaderField.IO_TIMEOUT.write(segment, offset, ioTimeout);
    LeaderField.WRITE_ID.write(segment, offset, writeId);
    LeaderField.WRITE_GENERATION.write(segment, offset, writeGeneration);
    LeaderField.WRITE_TIMESTAMP.write(segment, offset, writeTimestamp);
  }

  /** Writes the whole sector at {@code offset}, everything after the record zero. */
  public void encodeSector(MemorySegment segment, long offset, int sectorSize) {
    Bytes.zero(segment, offset, sectorSize);
    encode(segment, offset);
  }

  /** The unsigned value of a numeric field. */
  public long get(LeaderField field) {
    return field.read(bytes(), 0);
  }

  /** Returns a builder that starts with this record. The caller must keep the fields consistent. */
  public LeaderBuilder toBuilder() {
    return new LeaderBuilder(this);
  }

  /** The checksum that belongs to the values. */
  public int computeChecksum() {
    return Checksum.of(bytes(), 0, CHECKSUM_LENGTH);
  }

  private MemorySegment bytes() {
    MemorySegment bytes = MemorySegment.ofArray(new byte[SIZE]);
    encode(bytes, 0);
    return bytes;
  }

  /**
   * Whether the record has no owner: its timestamp is 0. A Paxos lease may still be held shared
   * (docs/spec/ondisk.md 6.2).
   */
  public boolean isFree() {
    return timestamp == 0;
  }

  /** Whether the lease was cleared, so that its file or area must no longer be used. */
  public boolean isCleared() {
    return magic == CLEARED_MAGIC;
  }

  /** Whether all bits of {@code flag} are set. */
  public boolean hasFlag(int flag) {
    return (flags & flag) == flag;
  }

  /**
   * The flag bits that we do not know for this record's version. If there are any, the record must
   * not be written to, and its owner must not be taken for dead.
   */
  public int unknownFlags() {
    boolean delta = magic == DELTA_MAGIC;
    int known = delta ? KNOWN_DELTA_FLAGS : KNOWN_PAXOS_FLAGS;
    if (delta && !mayBeDeclaredDead()) {
      known = Geometry.ALIGN_FLAGS;
    }
    if (sanlockVersion() >>> 16 < (delta ? FIRST_DELTA_WITH_SWAPS : FIRST_PAXOS_WITH_SWAPS)) {
      known &= ~COMPARE_AND_WRITE;
    }
    return flags & ~known;
  }

  /** Whether this delta lease is in a format that knows {@link #DECLARED_DEAD}. */
  public boolean mayBeDeclaredDead() {
    return sanlockVersion() >>> 16 >= FIRST_WITH_DEATHS;
  }

  /** Whether this is a delta lease in Leasehold's format, which may state {@link OutageTerms}. */
  public boolean hasLeaseholdFormat() {
    return magic == DELTA_MAGIC && version >>> 16 == LEASEHOLD_MAJOR;
  }

  /** The version of sanlock whose rules hold for this record, in whichever format it is. */
  int sanlockVersion() {
    return hasLeaseholdFormat() ? ((version & 0xFF00) << 8) | (version & 0xFF) : version;
  }

  /** The terms that this delta lease states. They lie in two fields that sanlock leaves zero. */
  public Optional<OutageTerms> outageTerms() {
    return hasLeaseholdFormat() ? OutageTerms.decode(numHosts, lver) : Optional.empty();
  }

  /**
   * Whether this delta lease in Leasehold's format was written by a join, and not renewed since.
   * The write of a join may land late, on the record of a rival that has joined meanwhile.
   */
  public boolean isClaim() {
    return hasLeaseholdFormat() && (numHosts & CLAIM) != 0;
  }

  /** Whether the host with this delta lease may keep its leases for more than 8 io timeouts. */
  public boolean mayBeProlonged() {
    return isClaim() || outageTerms().isPresent();
  }

  /**
   * This delta lease in Leasehold's format.
   *
   * @param terms the terms to state; witnesses for which the record has no room are left out
   */
  public LeaderRecord inLeaseholdFormat(Optional<OutageTerms> terms) {
    int original = sanlockVersion();
    return toBuilder()
        .version((LEASEHOLD_MAJOR << 16) | ((original >>> 8) & 0xFF00) | (original & 0xFF))
        .numHosts(terms.map(OutageTerms::encodeTimes).orElse(0L))
        .lver(terms.map(OutageTerms::encodeBitmap).orElse(0L))
        .build();
  }

  /** This delta lease in the format of sanlock that it had at first, and so without terms. */
  public LeaderRecord inSanlockFormat() {
    return hasLeaseholdFormat()
        ? toBuilder().version(sanlockVersion()).numHosts(0).lver(0).build()
        : this;
  }

  /** The sizes that the record states, or empty if they are not a valid pair. */
  public Optional<Geometry> geometry() {
    try {
      return Optional.of(Geometry.ofLeader(flags, sectorSize));
    } catch (LeaseException e) {
      return Optional.empty();
    }
  }

  /** The event fields of a delta lease (docs/spec/ondisk.md 5.6). */
  public HostEvent event() {
    return new HostEvent(writeId, writeGeneration, writeTimestamp);
  }

  /**
   * Whether bytes 0 to 151 are equal: how copies on several disks are compared (docs/spec/ondisk.md
   * 6.10).
   */
  public boolean sameCopy(LeaderRecord other) {
    return MemorySegment.mismatch(bytes(), 0, COPY_LENGTH, other.bytes(), 0, COPY_LENGTH) < 0;
  }

  /**
   * Checks a delta lease in the order of docs/spec/ondisk.md 5.7. The sizes are not checked.
   *
   * @param space the lockspace expected; an empty name skips that check
   * @throws LeaseException LEADER_MAGIC, LEADER_VERSION (also for unknown flags), LEADER_LOCKSPACE,
   *     LEADER_CHECKSUM
   */
  public void verifyDelta(Name space) throws LeaseException {
    LeaderChecks.delta(this, space);
  }

  /** Whether {@link #verifyDelta} finds nothing wrong. */
  public boolean isDelta(Name space) {
    try {
      verifyDelta(space);
      return true;
    } catch (LeaseException e) {
      return false;
    }
  }

  /**
   * Checks a Paxos lease in the order of docs/spec/ondisk.md 6.9, then that its sizes exist and its
   * host counts fit them (11.4), so that offsets can safely be computed from a record that passes.
   *
   * @param space the lockspace expected; an empty name skips that check
   * @param resource the resource expected; an empty name skips that check
   * @param ownHostId the host that wants to use the lease, 0 for a plain read
   * @throws LeaseException LEADER_MAGIC, LEADER_VERSION (also for unknown flags), LEADER_LOCKSPACE,
   *     LEADER_RESOURCE, LEADER_NUMHOSTS, LEADER_CHECKSUM, LEADER_SECTORSIZE
   */
  public void verifyPaxos(Name space, Name resource, long ownHostId) throws LeaseException {
    LeaderChecks.paxos(this, space, resource, ownHostId);
  }

  /**
   * Checks the record of sector 0 of a lockspace for its sizes, before joining (docs/spec/ondisk.md
   * 5.7). Name and checksum are not checked.
   *
   * @param ownHostId the host that wants to join, 0 to skip that check
   * @return the sizes
   * @throws LeaseException LEADER_MAGIC, LEADER_VERSION (also for unknown flags),
   *     LEADER_SECTORSIZE, ADDLS_SIZES, ADDLS_INVALID_HOSTID
   */
  public Geometry verifyLockspaceSizes(long ownHostId) throws LeaseException {
    return LeaderChecks.lockspaceSizes(this, ownHostId);
  }

  /**
   * The delta record of a freshly initialised lockspace (docs/spec/ondisk.md 5.2).
   *
   * @param ioTimeout seconds, 16 bits; 1 to 255 is what every reader understands (11.7)
   */
  public static LeaderRecord freshDelta(Name space, Geometry geometry, int ioTimeout) {
    return new LeaderBuilder()
        .magic(DELTA_MAGIC)
        .version(DELTA_VERSION)
        .flags(geometry.alignFlag())
        .sectorSize(geometry.sectorSize())
        .maxHosts(1)
        .spaceName(space)
        .ioTimeout(ioTimeout)
        .build();
  }

  /**
   * The leader record of a freshly initialised resource (docs/spec/ondisk.md 6.6).
   *
   * @param numHosts unsigned; 0 or more than the area holds gives what the area holds
   *     (docs/spec/ondisk.md 6.2)
   */
  public static LeaderRecord freshPaxos(
      Name space, Name resource, Geometry geometry, long numHosts) {
    boolean all = numHosts == 0 || Long.compareUnsigned(numHosts, geometry.maxHosts()) > 0;
    return new LeaderBuilder()
        .magic(PAXOS_MAGIC)
        .version(PAXOS_VERSION)
        .flags(geometry.alignFlag())
        .sectorSize(geometry.sectorSize())
        .numHosts(all ? geometry.maxHosts() : numHosts)
        .maxHosts(geometry.maxHosts())
        .spaceName(space)
        .resourceName(resource)
        .build();
  }

  /**
   * Returns the record that a join writes: this delta lease, taken by a host with the next
   * generation (docs/spec/ondisk.md 5.3). The bitmap of the sector is to be written as zero. In
   * Leasehold's format the terms of the former owner are dropped, and the record is a {@link
   * #isClaim claim}, unless compare-and-write excludes a rival.
   *
   * @param ownerName see {@link Name#ofOwner}; the whole field is replaced (11.10)
   * @param now CLOCK_MONOTONIC seconds; a clock at 0 is stored as 1, since 0 means free
   * @param ioTimeout seconds, 1 to 255 (11.7)
   */
  public LeaderRecord deltaAcquired(long hostId, Name ownerName, long now, int ioTimeout) {
    LeaderBuilder joined = toBuilder();
    if (hasLeaseholdFormat()) {
      joined = joined.numHosts(hasFlag(COMPARE_AND_WRITE) ? 0 : CLAIM).lver(0);
    }
    return joined
        .flags(flags & ~DECLARED_DEAD)
        .timestamp(heldSince(now))
        .ioTimeout(checkedIoTimeout(ioTimeout))
        .ownerId(hostId)
        .ownerGeneration(ownerGeneration + 1)
        .resourceName(ownerName)
        .build();
  }

  /**
   * A partial record that only carries a host's id, generation and name, to request a new record
   * for it. All other fields are zero, including magic and checksum.
   */
  public static LeaderRecord ofHost(long hostId, long generation, Name ownerName) {
    return new LeaderBuilder()
        .ownerId(hostId)
        .ownerGeneration(generation)
        .resourceName(ownerName)
        .withChecksum(0);
  }

  /**
   * A new, free delta record for a host, to replace this record. It has the same format.
   *
   * @param ioTimeout seconds, 1 to 255 (11.7)
   */
  public LeaderRecord deltaInitialised(
      long hostId, long generation, Name ownerName, int ioTimeout) {
    return new LeaderBuilder()
        .magic(magic)
        .version(version)
        .flags(flags & ~DECLARED_DEAD)
        .sectorSize(sectorSize)
        .maxHosts(maxHosts)
        .spaceName(spaceName)
        .ownerId(hostId)
        .ownerGeneration(generation)
        .resourceName(ownerName)
        .ioTimeout(checkedIoTimeout(ioTimeout))
        .build();
  }

  /**
   * Returns a renewal of this delta lease, with the event to send (docs/spec/ondisk.md 5.3). {@code
   * now} and {@code ioTimeout} are as in {@link #deltaAcquired}.
   */
  public LeaderRecord deltaRenewed(long now, int ioTimeout, HostEvent event) {
    return toBuilder()
        .numHosts(isClaim() ? 0 : numHosts)
        .timestamp(heldSince(now))
        .ioTimeout(checkedIoTimeout(ioTimeout))
        .writeId(event.generation())
        .writeGeneration(event.event())
        .writeTimestamp(event.data())
        .build();
  }

  /**
   * This delta lease, marked as declared dead by another host. The other fields stay, so that the
   * host finds the mark if it is alive (docs/spec/sanlock-5.md 3).
   *
   * @param generation the generation that is declared dead; it replaces a lower one in the record
   */
  public LeaderRecord deltaDeclaredDead(long generation, long byHostId, long byGeneration) {
    return toBuilder()
        .flags(flags | DECLARED_DEAD)
        .unused1(byHostId << 16 | (byGeneration & 0xFFFF))
        .ownerGeneration(
            Long.compareUnsigned(generation, ownerGeneration) > 0 ? generation : ownerGeneration)
        .build();
  }

  /**
   * Returns the record that a host writes when it leaves: its last delta lease, set free
   * (docs/spec/ondisk.md 5.3). The bitmap of the sector is to be written as zero.
   */
  public LeaderRecord deltaReleased() {
    return toBuilder().timestamp(0).build();
  }

  /**
   * This Paxos lease with the outcome of a ballot (docs/spec/ondisk.md 6.6, step 3). SHORT_HOLD is
   * set or cleared only if the writer is the owner; else it stays.
   *
   * @param timestamp the owner's, as proposed in the ballot; 0 is refused since it means free
   * @param newNumHosts the new num_hosts, 0 to keep it
   * @throws IllegalArgumentException for timestamp 0, or more hosts than the area has room for
   */
  public LeaderRecord paxosOwned(
      long lver,
      long ownerId,
      long ownerGeneration,
      long timestamp,
      long writeId,
      long writeGeneration,
      long writeTimestamp,
      boolean shortHold,
      long newNumHosts) {
    if (timestamp == 0) {
      throw new IllegalArgumentException("an owned lease cannot have timestamp 0");
    }
    if (Long.compareUnsigned(newNumHosts, maxHosts) > 0) {
      throw new IllegalArgumentException(
          "num_hosts " + Long.toUnsignedString(newNumHosts) + " is above max_hosts " + maxHosts);
    }
    int ownFlags = shortHold ? flags | SHORT_HOLD : flags & ~SHORT_HOLD;
    return toBuilder()
        .flags(ownerId == writeId ? ownFlags : flags)
        .numHosts(newNumHosts == 0 ? numHosts : newNumHosts)
        .lver(lver)
        .ownerId(ownerId)
        .ownerGeneration(ownerGeneration)
        .timestamp(timestamp)
        .writeId(writeId)
        .writeGeneration(writeGeneration)
        .writeTimestamp(writeTimestamp)
        .build();
  }

  /**
   * This Paxos lease set free (docs/spec/ondisk.md 6.6, step 3 of the release): owner and lver
   * stay.
   *
   * @param now CLOCK_MONOTONIC seconds of the writer
   * @param rename a new resource name, all 48 bytes
   */
  public LeaderRecord paxosReleased(
      long writeId, long writeGeneration, long now, Optional<Name> rename) {
    return toBuilder()
        .flags(flags & ~SHORT_HOLD)
        .resourceName(rename.orElse(resourceName))
        .timestamp(0)
        .writeId(writeId)
        .writeGeneration(writeGeneration)
        .writeTimestamp(now)
        .build();
  }

  /**
   * The record that replaces this Paxos lease when it is removed: a freshly initialised record with
   * the same names and sizes, but with the cleared magic (docs/spec/ondisk.md 6.6). {@code now} is
   * CLOCK_MONOTONIC seconds.
   */
  public LeaderRecord cleared(long now) {
    return new LeaderBuilder()
        .magic(CLEARED_MAGIC)
        .version(version)
        .flags(flags & Geometry.ALIGN_FLAGS)
        .sectorSize(sectorSize)
        .numHosts(numHosts)
        .maxHosts(maxHosts)
        .spaceName(spaceName)
        .resourceName(resourceName)
        .writeTimestamp(now)
        .build();
  }

  private static long heldSince(long now) {
    return Math.max(1, now);
  }

  private static int checkedIoTimeout(int ioTimeout) {
    if (ioTimeout < 1 || ioTimeout > 0xFF) {
      throw new IllegalArgumentException("io timeout " + ioTimeout + " is not in 1 to 255");
    }
    return ioTimeout;
  }
}
