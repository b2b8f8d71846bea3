// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.store.StoreEntry.Content;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.SeekableByteChannel;
import java.util.Arrays;
import java.util.Set;

/**
 * A read of a lease file without a deadline, whose result may be stale. It serves messages and the
 * choice of candidates; nothing is removed because of this read alone.
 *
 * @param content what the file seems to be
 * @param owned whether the leader names an owner
 * @param disk the path in the last exclusive holder's note, empty if there is none
 * @param hasSavedMemory whether the record of the last writer says that its memory is saved
 */
record LeasePeek(Content content, boolean owned, String disk, boolean hasSavedMemory) {
  private static final int SECTOR = 4096;
  private static final int PART = 1 << 16;

  /** The possible sizes of a lease file: 1, 2, 4 and 8 MiB (docs/spec/ondisk.md 2). */
  private static final Set<Long> LEASE_SIZES = Set.of(1L << 20, 2L << 20, 4L << 20, 8L << 20);

  /** Creates the result for a file that is no lease. */
  LeasePeek(Content content, boolean owned, String disk) {
    this(content, owned, disk, false);
  }

  /** Reads and classifies a file. */
  static LeasePeek at(OpenDirectory directory, String name) throws IOException {
    try (SeekableByteChannel channel = directory.readShared(name)) {
      byte[] head = read(channel, 0, SECTOR);
      if (head.length == SECTOR) {
        LeaderRecord leader = LeaderRecord.decode(MemorySegment.ofArray(head), 0);
        if (leader.magic() == LeaderRecord.PAXOS_MAGIC) {
          return new LeasePeek(
              Content.LEASE, !leader.isFree(), noted(channel, leader), isSaved(channel, leader));
        }
        if (leader.isCleared()) {
          return new LeasePeek(Content.CLEARED, false, noted(channel, leader));
        }
      }
      return new LeasePeek(isUnfinished(channel) ? Content.UNFINISHED : Content.OTHER, false, "");
    } catch (OpenDirectory.NotRegularFileException e) {
      return new LeasePeek(Content.OTHER, false, "");
    }
  }

  private static String noted(SeekableByteChannel channel, LeaderRecord leader) throws IOException {
    try {
      Geometry geometry = Geometry.ofLeader(leader.flags(), leader.sectorSize());
      byte[] note = read(channel, geometry.noteOffset(), HolderNote.SIZE);
      return note.length < HolderNote.SIZE
          ? ""
          : HolderNote.decode(MemorySegment.ofArray(note), 0).map(HolderNote::diskPath).orElse("");
    } catch (LeaseException e) {
      return "";
    }
  }

  private static boolean isSaved(SeekableByteChannel channel, LeaderRecord leader)
      throws IOException {
    try {
      Geometry geometry = Geometry.ofLeader(leader.flags(), leader.sectorSize());
      byte[] writer = read(channel, geometry.lastWriterOffset(), LastWriter.SIZE);
      return LastWriter.decode(MemorySegment.ofArray(writer), 0)
          .filter(LastWriter::saved)
          .isPresent();
    } catch (LeaseException e) {
      return false;
    }
  }

  private static boolean isUnfinished(SeekableByteChannel channel) throws IOException {
    long size = channel.size();
    boolean zero = size == 0 || LEASE_SIZES.contains(size);
    for (long at = 0; zero && at < size; at += PART) {
      byte[] part = read(channel, at, PART);
      zero = Arrays.equals(part, new byte[part.length]);
    }
    return zero;
  }

  private static byte[] read(SeekableByteChannel channel, long offset, int length)
      throws IOException {
    ByteBuffer buffer = ByteBuffer.allocate(length);
    int got = 0;
    while (buffer.hasRemaining() && got >= 0) {
      got = channel.position(offset + buffer.position()).read(buffer);
    }
    return Arrays.copyOf(buffer.array(), buffer.position());
  }
}
