// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.zip.CRC32C;

/**
 * The three copies of one record on a lease device. A device has no rename, so each copy has a
 * sequence number and a checksum, and the sound copy with the highest number is the record. A
 * writer replaces one copy at a time, and the current copy last. So the current content survives a
 * torn write, and also up to two old writes that land late.
 *
 * <p>Records are addressed in pages, from the end of the last slot. The space there is divided into
 * stripes of three areas, one for each copy. So if a record's pages are given to another record, a
 * late write to one copy can damage only the same copy of that other record.
 *
 * @param start the offset of the first stripe on the device
 * @param firstPage where the record begins
 * @param pages how much room the record has
 * @param salt is part of the checksum unless it is 0, so that the copies of an earlier record in
 *     these pages are not sound
 */
record RecordCopies(BlockStore device, long start, long firstPage, int pages, long salt) {
  static final int PAGE = 4096;
  static final int PAGES_PER_STRIPE = DeviceLayout.AREA / PAGE;
  private static final int COPIES = 3;

  /** The bytes of a stripe on the device. */
  static final long STRIPE = (long) COPIES * DeviceLayout.AREA;

  /** The sequence number, the checksum, and the length of the content. */
  static final int HEAD = Long.BYTES + 2 * Integer.BYTES;

  /**
   * The most attempts of a read. A reader that keeps pace with a writer can find every copy torn.
   */
  private static final int MAX_READS = 4;

  /**
   * A sound copy.
   *
   * @param number which of the three copies this is
   */
  @SuppressWarnings("ArrayRecordComponent") // copies are never compared
  record Copy(int number, long sequence, int checksum, byte[] content) {}

  /** The first page of a copy, which may be torn or hold anything else. */
  private record FirstPage(int number, ByteBuffer bytes) {
    long sequence() {
      return bytes.getLong(0);
    }

    int checksum() {
      return bytes.getInt(Long.BYTES);
    }

    int length() {
      return bytes.getInt(Long.BYTES + Integer.BYTES);
    }

    ByteBuffer content() {
      return bytes.slice(HEAD, Math.clamp(length(), 0, PAGE - HEAD));
    }
  }

  /**
   * The order of copies. Content breaks ties, because two hosts may give one number to different
   * content, and all readers must pick the same.
   */
  private static final Comparator<FirstPage> OLDEST_FIRST =
      Comparator.comparingLong(FirstPage::sequence)
          .thenComparing(FirstPage::content)
          .thenComparingInt(FirstPage::checksum);

  /** How many pages a content of this many bytes needs. */
  static int pagesFor(int length) {
    return (int) Math.ceilDiv((long) HEAD + length, PAGE);
  }

  /** Reads the current copy; empty if no copy is sound. */
  Optional<Copy> read() throws LeaseException {
    return read(Optional.empty());
  }

  /** Like {@link #read()}, but reads only the first pages if {@code known} is still current. */
  Optional<Copy> read(Optional<Copy> known) throws LeaseException {
    for (int reads = 0; reads < MAX_READS; reads++) {
      List<FirstPage> found = firstPages();
      Optional<Copy> current = newestValid(found, known);
      if (current.isPresent() || found.stream().noneMatch(this::mayBeValid)) {
        return current;
      }
    }
    return Optional.empty();
  }

  /** The first pages of all copies, the oldest first. */
  private List<FirstPage> firstPages() throws LeaseException {
    List<FirstPage> found = new ArrayList<>();
    for (int number = 0; number < COPIES; number++) {
      byte[] page = new byte[PAGE];
      readInto(page, number, 0);
      found.add(new FirstPage(number, ByteBuffer.wrap(page)));
    }
    found.sort(OLDEST_FIRST);
    return found;
  }

  private boolean mayBeValid(FirstPage first) {
    return first.sequence() > 0 && first.length() >= 0 && pagesFor(first.length()) <= pages;
  }

  private Optional<Copy> newestValid(List<FirstPage> found, Optional<Copy> known)
      throws LeaseException {
    for (FirstPage first : found.reversed()) {
      if (known
          .filter(it -> it.sequence() == first.sequence() && it.checksum() == first.checksum())
          .isPresent()) {
        return known;
      }
      if (mayBeValid(first)) {
        byte[] bytes = new byte[pagesFor(first.length()) * PAGE];
        first.bytes().get(0, bytes, 0, PAGE);
        readInto(bytes, first.number(), 1);
        if (checksumOf(bytes) == first.checksum()) {
          byte[] content = Arrays.copyOfRange(bytes, HEAD, HEAD + first.length());
          return Optional.of(new Copy(first.number(), first.sequence(), first.checksum(), content));
        }
      }
    }
    return Optional.empty();
  }

  /**
   * Replaces all copies. Returns only when no write can land any more, also if it fails. So a
   * writer that tries again and again has at most one write that can land late.
   *
   * @param content must fit into the pages
   * @param validity is asked just before each transfer
   */
  void write(byte[] content, ValidityCheck validity) throws LeaseException {
    List<FirstPage> found = firstPages();
    Optional<Copy> current = newestValid(found, Optional.empty());
    int last = current.map(Copy::number).orElse(-1);
    found.sort(Comparator.comparing(first -> first.number() == last));
    // Another host may have written the highest possible sequence number,
    // whose successor would be negative.
    long sequence = Math.min(current.map(Copy::sequence).orElse(0L), Long.MAX_VALUE - COPIES);
    byte[] bytes = new byte[pagesFor(content.length) * PAGE];
    ByteBuffer copy = ByteBuffer.wrap(bytes);
    copy.putInt(Long.BYTES + Integer.BYTES, content.length).put(HEAD, content);
    try {
      for (FirstPage first : found) {
        // Each copy has a higher sequence number than the previous copy. So the last copy of the
        // next writer outranks any write of this writer that was still in flight when the next
        // writer began.
        copy.putLong(0, ++sequence).putInt(Long.BYTES, checksumOf(bytes));
        writeFrom(bytes, first.number(), validity);
      }
    } finally {
      device.awaitWritesSettled();
    }
  }

  /** The checksum of a whole copy, in which the bytes of the checksum itself count as zero. */
  private int checksumOf(byte[] copy) {
    CRC32C sum = new CRC32C();
    if (salt != 0) {
      sum.update(ByteBuffer.allocate(Long.BYTES).putLong(0, salt));
    }
    int behind = Long.BYTES + Integer.BYTES;
    sum.update(copy, 0, Long.BYTES);
    sum.update(new byte[Integer.BYTES]);
    sum.update(copy, behind, copy.length - behind);
    return (int) sum.getValue();
  }

  private void readInto(byte[] bytes, int number, int fromPage) throws LeaseException {
    int at = fromPage * PAGE;
    while (at < bytes.length) {
      int length = pieceLength(bytes, at);
      try (Block piece = whole().read(offset(number, at), length, LeaseStore.TIMEOUT)) {
        MemorySegment.copy(piece.bytes(), ValueLayout.JAVA_BYTE, 0, bytes, at, length);
      }
      at += length;
    }
  }

  private void writeFrom(byte[] bytes, int number, ValidityCheck validity) throws LeaseException {
    int at = 0;
    while (at < bytes.length) {
      int length = pieceLength(bytes, at);
      MemorySegment piece = MemorySegment.ofArray(bytes).asSlice(at, length);
      whole()
          .write(
              offset(number, at),
              length,
              to -> to.copyFrom(piece),
              LeaseStore.TIMEOUT,
              LeaseStore.TIMEOUT,
              validity);
      at += length;
    }
  }

  /** How many bytes of a copy, from {@code at} on, lie in one stripe. */
  private int pieceLength(byte[] bytes, int at) {
    int inArea = (int) ((firstPage * PAGE + at) % DeviceLayout.AREA);
    return Math.min(bytes.length - at, DeviceLayout.AREA - inArea);
  }

  /** The offset on the device of the byte {@code at} of a copy. */
  private long offset(int number, int at) {
    long address = firstPage * PAGE + at;
    return start
        + address / DeviceLayout.AREA * STRIPE
        + (long) number * DeviceLayout.AREA
        + address % DeviceLayout.AREA;
  }

  private LeaseArea whole() {
    return new LeaseArea(device, 0, Geometry.SECTOR_512);
  }

  /** The shell command that makes all copies unsound, for messages. */
  String wipingCommand() {
    String firstPages =
        IntStream.range(0, COPIES)
            .mapToObj(number -> Long.toString(offset(number, 0) / PAGE))
            .collect(Collectors.joining(" "));
    return "for n in %s; do dd if=/dev/zero of=%s bs=%s seek=$n count=1 oflag=direct conv=notrunc; done"
        .formatted(firstPages, ShellWord.of(device.path()), PAGE);
  }
}
