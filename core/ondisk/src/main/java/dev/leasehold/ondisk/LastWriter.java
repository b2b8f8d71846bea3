// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The guest that ran on a disk most recently. This record of Leasehold's own lies in a spare sector
 * of the disk's lease ({@link Geometry#lastWriterOffset}); {@code docs/internals/holder-note.md}
 * describes its layout.
 *
 * <p>A {@link HolderNote} names every holder of the lease, even a guest that failed to start. This
 * record changes only when a guest can have changed the data. It has no influence on who gets the
 * lease.
 *
 * @param guest the guest's UUID
 * @param pid its QEMU process
 * @param pidStart when that process started, in clock ticks since the boot of its host
 * @param since when that process began to run on the disk, in whole milliseconds
 * @param overlay the image that the guest writes to instead, if the disk has become its backing
 *     file; else empty. A path that is too long for the record is left out
 * @param saved whether the guest's memory was saved to a file, and no process has run on the disk
 *     since. A cleanup keeps such a lease, because a restore needs this record
 */
public record LastWriter(
    UUID guest,
    String guestName,
    String hostName,
    long pid,
    long pidStart,
    Instant since,
    String overlay,
    boolean saved) {
  /** The size of the record in bytes, whatever the sector size. */
  public static final int SIZE = 512;

  /** "LEASEWRI" as stored. */
  private static final long MAGIC = 0x495257455341454CL;

  private static final short VERSION = 1;
  private static final int FLAGS_OFFSET = 10;
  private static final short SAVED = 1;
  private static final int UUID_OFFSET = 16;
  private static final int NUMBERS_OFFSET = 32;
  private static final int TEXTS_OFFSET = 56;
  private static final int CHECKSUM_OFFSET = SIZE - 4;
  private static final int MAX_NAME_LENGTH = 64;
  private static final int TEXT_SPACE = CHECKSUM_OFFSET - TEXTS_OFFSET - 3 * Short.BYTES;

  /**
   * Truncates the guest name and the host name to 64 bytes each.
   *
   * @throws IllegalArgumentException if the time is before 1970 or after 9999
   */
  public LastWriter {
    if (since.getEpochSecond() < 0 || since.getEpochSecond() > HolderNote.LAST_SECOND) {
      throw new IllegalArgumentException("no guest has run since " + since);
    }
    since = since.truncatedTo(ChronoUnit.MILLIS);
    guestName = SafeText.truncateEnd(SafeText.clean(guestName), MAX_NAME_LENGTH);
    hostName = SafeText.truncateEnd(SafeText.clean(hostName), MAX_NAME_LENGTH);
    overlay = SafeText.clean(overlay);
    if (SafeText.size(guestName + hostName + overlay) > TEXT_SPACE) {
      overlay = "";
    }
  }

  /** Creates the record of a process whose memory is not saved. */
  public LastWriter(
      UUID guest,
      String guestName,
      String hostName,
      long pid,
      long pidStart,
      Instant since,
      String overlay) {
    this(guest, guestName, hostName, pid, pidStart, since, overlay, false);
  }

  /** Returns a copy that says whether the guest's memory is saved. */
  public LastWriter withSaved(boolean isSaved) {
    return new LastWriter(guest, guestName, hostName, pid, pidStart, since, overlay, isSaved);
  }

  /** Returns a copy with another overlay, or with none if {@code image} is empty. */
  public LastWriter withOverlay(String image) {
    return new LastWriter(guest, guestName, hostName, pid, pidStart, since, image, saved);
  }

  /** Writes the whole sector at {@code offset}; everything after the record is zero. */
  public void encode(MemorySegment segment, long offset, int sectorSize) {
    Bytes.zero(segment, offset, sectorSize);
    ByteBuffer out = ByteBuffer.allocate(SIZE).order(ByteOrder.LITTLE_ENDIAN);
    MemorySegment bytes = MemorySegment.ofBuffer(out);
    out.putLong(MAGIC).putShort(VERSION).putShort(saved ? SAVED : 0);
    Bytes.putUuid(bytes, UUID_OFFSET, guest);
    out.position(NUMBERS_OFFSET).putLong(pid).putLong(pidStart).putLong(since.toEpochMilli());
    for (String text : List.of(guestName, hostName, overlay)) {
      byte[] encoded = text.getBytes(StandardCharsets.UTF_8);
      out.putShort((short) encoded.length).put(encoded);
    }
    out.putInt(CHECKSUM_OFFSET, Checksum.of(bytes, 0, CHECKSUM_OFFSET));
    MemorySegment.copy(bytes, 0, segment, offset, SIZE);
  }

  /**
   * Reads the record at {@code offset}. Never throws, whatever is there.
   *
   * @return empty if there is no record, if it is damaged, or if it has another version
   */
  public static Optional<LastWriter> decode(MemorySegment segment, long offset) {
    if (offset < 0
        || segment.byteSize() - offset < SIZE
        || Bytes.u64(segment, offset) != MAGIC
        || Bytes.u16(segment, offset + Long.BYTES) != VERSION
        || Bytes.u32(segment, offset + CHECKSUM_OFFSET)
            != Checksum.of(segment, offset, CHECKSUM_OFFSET)) {
      return Optional.empty();
    }
    byte[] bytes = segment.asSlice(offset, CHECKSUM_OFFSET).toArray(ValueLayout.JAVA_BYTE);
    ByteBuffer in = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).position(NUMBERS_OFFSET);
    long pid = in.getLong();
    long pidStart = in.getLong();
    Instant since = Instant.ofEpochMilli(in.getLong());
    try {
      return Optional.of(
          new LastWriter(
              Bytes.uuid(segment, offset + UUID_OFFSET).orElse(new UUID(0, 0)),
              /* guestName= */ HolderNote.nextText(in),
              /* hostName= */ HolderNote.nextText(in),
              pid,
              pidStart,
              since,
              /* overlay= */ HolderNote.nextText(in),
              (in.getShort(FLAGS_OFFSET) & SAVED) != 0));
    } catch (CharacterCodingException | BufferUnderflowException | IllegalArgumentException e) {
      // Anyone who can write to the storage can forge a checksum, so the fields are not trusted.
      return Optional.empty();
    }
  }
}
