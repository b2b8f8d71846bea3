// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDevice;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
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
import java.util.stream.Stream;
import java.util.zip.CRC32C;

/**
 * The records of a lease device, which lie behind its last slot (docs/decisions/0082).
 *
 * <p>A device has no rename, so each record has three copies of 4096 bytes, each with a sequence
 * number and a checksum. The sound copy with the highest number is the record. A writer replaces
 * the oldest copy first, and one copy at a time. So a torn write destroys no current content, and
 * neither do two writes of the past that land late.
 *
 * <p>The name of a record gives its position, so hosts need not agree on one: a device has room for
 * the record of each host id and for the {@link #SINGLE} records. Thread-safe.
 *
 * @param device its path
 */
record DeviceRecords(Storage storage, String device) implements Records {
  private static final int COPIES = 3;
  private static final int CELL = 4096;

  /** How much of a device the records take. */
  static final long BYTES = (long) COPIES * DeviceLayout.AREA;

  private static final String HOST = "host-";

  /** The records that exist once. A new name is added at the end; there is room for six. */
  private static final List<String> SINGLE =
      List.of("settings", "successor", "format", "maintenance");

  /** The sequence number, the checksum, and the length of the content. */
  private static final int HEAD = Long.BYTES + 2 * Integer.BYTES;

  /** A copy that is blank or damaged has the sequence number 0. A removal leaves no content. */
  private record Copy(long offset, long sequence, ByteBuffer content) {}

  /**
   * The order of copies. Content breaks ties, because two hosts may give one number to different
   * content, and all readers must pick the same.
   */
  private static final Comparator<Copy> OLDEST_FIRST =
      Comparator.comparingLong(Copy::sequence).thenComparing(Copy::content);

  private static List<String> allNames() {
    return Stream.concat(
            IntStream.rangeClosed(1, DeviceLayout.HOSTS).mapToObj(id -> HOST + id), SINGLE.stream())
        .toList();
  }

  /** Where the records of a device begin. */
  static long start(DeviceLayout layout) {
    return DeviceLayout.slotOffset(layout.slots() - 1) + DeviceLayout.AREA;
  }

  private static List<Long> offsets(BlockStore open, int position) throws LeaseException {
    long first = start(LeaseDevice.required(open, LeaseStore.TIMEOUT).layout());
    return IntStream.range(0, COPIES)
        .mapToObj(copy -> first + (long) copy * DeviceLayout.AREA + (long) position * CELL)
        .toList();
  }

  @Override
  public Optional<byte[]> read(String name) throws IOException {
    int position = allNames().indexOf(name);
    if (position < 0) {
      return Optional.empty();
    }
    try (BlockStore open = storage.openReadOnly(device, LeaseStore.TIMEOUT)) {
      ByteBuffer content = copies(open, position).getLast().content();
      byte[] bytes = new byte[content.remaining()];
      content.get(bytes);
      return bytes.length == 0 ? Optional.empty() : Optional.of(bytes);
    } catch (StorageException | LeaseException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** The copies of a record, the oldest first. */
  private static List<Copy> copies(BlockStore open, int position) throws LeaseException {
    List<Copy> copies = new ArrayList<>();
    for (long offset : offsets(open, position)) {
      try (Block cell = whole(open).read(offset, CELL, LeaseStore.TIMEOUT)) {
        copies.add(decode(offset, cell.bytes().toArray(ValueLayout.JAVA_BYTE)));
      }
    }
    copies.sort(OLDEST_FIRST);
    return copies;
  }

  private static LeaseArea whole(BlockStore open) {
    return new LeaseArea(open, 0, Geometry.SECTOR_512);
  }

  private static Copy decode(long offset, byte[] cell) {
    ByteBuffer head = ByteBuffer.wrap(cell);
    long sequence = head.getLong();
    head.getInt();
    int length = head.getInt();
    if (sequence > 0 && length >= 0 && length <= CELL - HEAD) {
      byte[] content = Arrays.copyOfRange(cell, HEAD, HEAD + length);
      if (Arrays.equals(cell, encode(sequence, content))) {
        return new Copy(offset, sequence, ByteBuffer.wrap(content));
      }
    }
    return new Copy(offset, 0, ByteBuffer.allocate(0));
  }

  private static byte[] encode(long sequence, byte[] content) {
    ByteBuffer cell = ByteBuffer.allocate(CELL);
    cell.putLong(sequence).putInt(0).putInt(content.length).put(content);
    CRC32C sum = new CRC32C();
    sum.update(cell.array());
    return cell.putInt(Long.BYTES, (int) sum.getValue()).array();
  }

  @Override
  public void replace(String name, byte[] content) throws IOException {
    int position = allNames().indexOf(name);
    if (position < 0 || content.length > CELL - HEAD) {
      throw new IOException("the lease device " + device + " has no room for the record " + name);
    }
    try (BlockStore open = storage.open(device, LeaseStore.TIMEOUT)) {
      try {
        List<Copy> copies = copies(open, position);
        // Somebody else may have written the highest number, and the next one would be negative.
        long sequence = Math.min(copies.getLast().sequence(), Long.MAX_VALUE - 1) + 1;
        MemorySegment cell = MemorySegment.ofArray(encode(sequence, content));
        for (Copy copy : copies) {
          whole(open)
              .write(
                  copy.offset(),
                  CELL,
                  to -> to.copyFrom(cell),
                  LeaseStore.TIMEOUT,
                  LeaseStore.TIMEOUT,
                  ValidityCheck.NONE);
        }
      } finally {
        // So a writer that tries again and again has at most one write that can land late.
        open.awaitWritesSettled();
      }
    } catch (StorageException | LeaseException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  @Override
  public void remove(String name) throws IOException {
    if (read(name).isPresent()) {
      replace(name, new byte[0]);
    }
  }

  @Override
  public List<String> names(String prefix) throws IOException {
    List<String> names = new ArrayList<>();
    for (String name : allNames()) {
      if (name.startsWith(prefix) && read(name).isPresent()) {
        names.add(name);
      }
    }
    return names.stream().sorted().toList();
  }

  @Override
  public String describe(String name) {
    return "the record " + name + " on " + device;
  }

  @Override
  public String removalCommand(String name) {
    try (BlockStore open = storage.openReadOnly(device, LeaseStore.TIMEOUT)) {
      String cells =
          offsets(open, allNames().indexOf(name)).stream()
              .map(offset -> Long.toString(offset / CELL))
              .collect(Collectors.joining(" "));
      return "for n in %s; do dd if=/dev/zero of=%s bs=%s seek=$n count=1 oflag=direct conv=notrunc; done"
          .formatted(cells, ShellWord.of(device), CELL);
    } catch (StorageException | LeaseException e) {
      return "run \"leasehold check\" when " + device + " can be read";
    }
  }
}
