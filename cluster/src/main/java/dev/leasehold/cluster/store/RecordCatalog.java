// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import java.util.Comparator;
import java.util.IntSummaryStatistics;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;

/**
 * Says which pages of a lease device belong to which of the {@link CatalogedRecords}. The stripes
 * behind the last slot are used in this order: one for the {@link DeviceRecords}, one for this
 * catalog, one for the {@link RecordStamps}, and all others, up to the end of the device, for the
 * records in this catalog. So a device that is enlarged has more room at once. Immutable.
 *
 * @param extents by the names of the records
 */
record RecordCatalog(SortedMap<String, RecordCatalog.Extent> extents) {
  static final RecordCatalog EMPTY = new RecordCatalog(new TreeMap<>());
  static final int CATALOG_STRIPE = 1;
  static final int STAMP_STRIPE = 2;

  /** The first stripe for records. A device that ends before it has no catalog. */
  static final int RECORD_STRIPE = 3;

  /** The most pages of one record: 16 MiB. */
  static final int MAX_PAGES = 4096;

  private static final long FIRST_PAGE = (long) RECORD_STRIPE * RecordCopies.PAGES_PER_STRIPE;
  private static final RecordKind KIND = new RecordKind("catalog", 1);

  /**
   * The room of one record.
   *
   * @param id is random, and so differs from that of every earlier user of these pages
   * @param stamp the number of the record's version stamp
   */
  record Extent(long id, int stamp, int firstPage, int pages) {
    long endPage() {
      return (long) firstPage + pages;
    }

    private String text() {
      return Long.toHexString(id) + " " + stamp + " " + firstPage + " " + pages;
    }
  }

  /**
   * How many bytes the formatting of a device leaves for the catalog, the stamps and the records: a
   * quarter, or nothing if no record would fit into that.
   */
  static long shareOf(long deviceBytes) {
    long stripes = deviceBytes / 4 / RecordCopies.STRIPE;
    return stripes < RECORD_STRIPE ? 0 : stripes * RecordCopies.STRIPE;
  }

  static RecordCatalog decode(byte[] bytes) throws DamagedRecordException {
    SortedMap<String, Extent> extents = new TreeMap<>();
    for (Map.Entry<String, Extent> entry : KIND.decode(bytes).all("record", RecordCatalog::entry)) {
      extents.put(entry.getKey(), entry.getValue());
    }
    return new RecordCatalog(extents);
  }

  /** Refuses an entry that would make a host write outside the stripes for records. */
  private static Map.Entry<String, Extent> entry(String line) {
    String[] tokens = line.split(" ", -1);
    if (tokens.length != 5 || !Records.NAME.matcher(tokens[0]).matches()) {
      throw new IllegalArgumentException("an entry is malformed");
    }
    Extent extent =
        new Extent(
            Long.parseUnsignedLong(tokens[1], 16),
            Integer.parseInt(tokens[2]),
            Integer.parseInt(tokens[3]),
            Integer.parseInt(tokens[4]));
    if (extent.stamp() < 0
        || extent.firstPage() < FIRST_PAGE
        || extent.pages() < 1
        || extent.pages() > MAX_PAGES) {
      throw new IllegalArgumentException("an entry has impossible numbers");
    }
    return Map.entry(tokens[0], extent);
  }

  byte[] encode() {
    Fields fields = new Fields();
    extents.forEach((name, extent) -> fields.put("record", name + " " + extent.text()));
    return KIND.encode(fields);
  }

  Optional<Extent> find(String name) {
    return Optional.ofNullable(extents.get(name));
  }

  /** The extents of the records whose names begin with a prefix. */
  SortedMap<String, Extent> startingWith(String prefix) {
    return extents.subMap(prefix, prefix + Character.MAX_VALUE);
  }

  RecordCatalog with(String name, Extent extent) {
    SortedMap<String, Extent> next = new TreeMap<>(extents);
    next.put(name, extent);
    return new RecordCatalog(next);
  }

  RecordCatalog without(String name) {
    SortedMap<String, Extent> next = new TreeMap<>(extents);
    next.remove(name);
    return new RecordCatalog(next);
  }

  /**
   * Returns the share of the pages for records that are in use, from 0 to 1. It is 1 if no gap
   * could take a second copy of the largest record.
   *
   * @param stripes how many stripes the device has
   */
  double usedShareOfPages(long stripes) {
    IntSummaryStatistics pages =
        extents.values().stream().mapToInt(Extent::pages).summaryStatistics();
    if (pages.getCount() == 0) {
      return 0;
    }
    return allocate(pages.getMax(), stripes).isEmpty()
        ? 1
        : (double) pages.getSum() / (double) (stripes * RecordCopies.PAGES_PER_STRIPE - FIRST_PAGE);
  }

  /**
   * Finds the first free pages; empty if no gap is large enough.
   *
   * @param stripes how many stripes the device has
   */
  Optional<Extent> allocate(int pages, long stripes) {
    long first = FIRST_PAGE;
    for (Extent used :
        extents.values().stream().sorted(Comparator.comparingInt(Extent::firstPage)).toList()) {
      if (first + pages <= used.firstPage()) {
        break;
      }
      first = Math.max(first, used.endPage());
    }
    if (first + pages > Math.min(stripes * RecordCopies.PAGES_PER_STRIPE, Integer.MAX_VALUE)) {
      return Optional.empty();
    }
    Set<Integer> stamps = extents.values().stream().map(Extent::stamp).collect(Collectors.toSet());
    int stamp = 0;
    while (stamps.contains(stamp)) {
      stamp++;
    }
    return Optional.of(
        new Extent(ThreadLocalRandom.current().nextLong() | 1, stamp, (int) first, pages));
  }
}
