// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.store.CatalogedRecords.OpenDevice;
import dev.leasehold.lease.Clock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.IntStream;

/**
 * The history area of a lease device: cells at the end of the catalog's stripe, in pages that the
 * catalog does not need yet. Nothing reserves them, so they take no room from the records of guests
 * and need no guard. A catalog that grows overwrites them, whichever version writes it.
 *
 * <p>Two hosts may choose the same free cell at once. The host that has lost finds its record
 * missing later, and takes another cell.
 */
record DeviceHistory(CatalogedRecords records, Clock clock) implements HistoryArea {

  static final int CELLS = 32;
  private static final int CELL_PAGES = 6;

  /**
   * The pages that stay free behind the catalog, which is room for about 1,600 entries. A write
   * that lands even after so much growth damages only one of the catalog's three copies.
   */
  private static final int MARGIN_PAGES = 32;

  /** If no cell is free, a record that was not written for this long gives up its cell. */
  private static final Duration ABANDONED_AFTER = Duration.ofDays(30);

  /** The record's id, and the time of the write in seconds since 1970. */
  private static final int HEAD = 3 * Long.BYTES;

  /** The content of a cell that is in use. */
  private record Cell(UUID id, long written, ByteBuffer content) {}

  @Override
  public int maxBytes() {
    return CELL_PAGES * RecordCopies.PAGE - RecordCopies.HEAD - HEAD;
  }

  @Override
  public List<UUID> ids() throws IOException {
    return records.reading(device -> {
      Set<UUID> ids = new LinkedHashSet<>();
      for (int page : usableCells(device, 0)) {
        cellAt(device, page).map(Cell::id).ifPresent(ids::add);
      }
      return List.copyOf(ids);
    });
  }

  @Override
  public Optional<byte[]> read(UUID id) throws IOException {
    return records.reading(device -> {
      for (int page : usableCells(device, id.getLeastSignificantBits())) {
        Optional<Cell> cell = cellAt(device, page).filter(it -> it.id().equals(id));
        if (cell.isPresent()) {
          byte[] content = new byte[cell.get().content().remaining()];
          cell.get().content().get(content);
          return Optional.of(content);
        }
      }
      return Optional.empty();
    });
  }

  @Override
  public void replace(UUID id, byte[] content) throws IOException {
    if (content.length > maxBytes()) {
      throw new IOException("a history on a lease device has at most " + maxBytes() + " bytes");
    }
    byte[] cell = new byte[HEAD + content.length];
    ByteBuffer.wrap(cell)
        .putLong(id.getMostSignificantBits())
        .putLong(id.getLeastSignificantBits())
        .putLong(clock.wallTime().getEpochSecond())
        .put(content);
    int _ =
        records.writing(device -> {
          int page = cellFor(device, id);
          device.inCatalogStripe(page, CELL_PAGES).write(cell, () -> requireUsable(device, page));
          return page;
        });
  }

  /** Returns the first page of the record's own cell, else of a free one, else of the oldest. */
  private int cellFor(OpenDevice device, UUID id) throws LeaseException, IOException {
    Optional<Integer> best = Optional.empty();
    long oldest = clock.wallTime().minus(ABANDONED_AFTER).getEpochSecond();
    for (int page : usableCells(device, id.getLeastSignificantBits())) {
      Optional<Cell> cell = cellAt(device, page);
      if (cell.filter(it -> it.id().equals(id)).isPresent()) {
        return page;
      }
      long written = cell.map(Cell::written).orElse(Long.MIN_VALUE);
      if (written < oldest) {
        oldest = written;
        best = Optional.of(page);
      }
    }
    return best.orElseThrow(
        () -> new IOException("the lease device has no room for the history of another host"));
  }

  /**
   * Returns the first page of each cell that is far enough from the catalog.
   *
   * @param from the number of the cell at which the list begins, modulo {@link #CELLS}
   */
  private static List<Integer> usableCells(OpenDevice device, long from)
      throws LeaseException, IOException {
    int lowest = device.firstPageBehindCatalog() + MARGIN_PAGES;
    return IntStream.range(0, CELLS)
        .map(step -> Math.floorMod(from + step, CELLS))
        .mapToObj(cell -> RecordCopies.PAGES_PER_STRIPE - (cell + 1) * CELL_PAGES)
        .filter(page -> page >= lowest)
        .toList();
  }

  private static void requireUsable(OpenDevice device, int page) throws LeaseException {
    try {
      if (!usableCells(device, 0).contains(page)) {
        throw ErrorCode.ENOSPC.fault("the catalog of records needs the room of this history");
      }
    } catch (IOException e) {
      throw ErrorCode.EIO.fault(Reason.of(e));
    }
  }

  private static Optional<Cell> cellAt(OpenDevice device, int page) throws LeaseException {
    return device
        .inCatalogStripe(page, CELL_PAGES)
        .read()
        .map(copy -> ByteBuffer.wrap(copy.content()))
        .filter(bytes -> bytes.remaining() >= HEAD)
        .map(bytes -> new Cell(new UUID(bytes.getLong(), bytes.getLong()), bytes.getLong(), bytes));
  }
}
