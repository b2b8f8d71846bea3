// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.store.RecordCatalog.Extent;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ThreadLocalRandom;

/**
 * The version stamps of the {@link CatalogedRecords}. They lie side by side, a sector each, so that
 * one read tells which records have changed. A writer clears the stamp before it replaces a record,
 * and writes a random number afterwards. A record with a cleared stamp counts as changed at each
 * listing, because its writer may have died after the first copy.
 *
 * <p>If there are more records than sectors, several records share a stamp.
 *
 * @param start the offset of the stamps on the device
 */
record RecordStamps(BlockStore device, long start) {
  private static final long CLEARED = 0;

  /** Announces that a record is about to be replaced. */
  void clear(Extent record) throws LeaseException {
    write(record, CLEARED);
  }

  /** Announces that a record was replaced. */
  void renew(Extent record) throws LeaseException {
    write(record, random());
  }

  private static long random() {
    return ThreadLocalRandom.current().nextLong() | 1;
  }

  private void write(Extent record, long stamp) throws LeaseException {
    try {
      area()
          .write(
              offsetOf(record),
              device.ioUnit(),
              sector -> sector.set(ValueLayout.JAVA_LONG_UNALIGNED, 0, stamp),
              LeaseStore.TIMEOUT,
              LeaseStore.TIMEOUT,
              ValidityCheck.NONE);
    } finally {
      device.awaitWritesSettled();
    }
  }

  /** Reads the stamps of records, by their names. */
  SortedMap<String, String> read(Map<String, Extent> records) throws LeaseException {
    SortedMap<String, String> stamps = new TreeMap<>();
    Map<Integer, SortedMap<Integer, List<String>>> byArea = new TreeMap<>();
    records.forEach((name, record) ->
        byArea
            .computeIfAbsent(offsetOf(record) / DeviceLayout.AREA, _ -> new TreeMap<>())
            .computeIfAbsent(offsetOf(record), _ -> new ArrayList<>())
            .add(name));
    for (SortedMap<Integer, List<String>> byOffset : byArea.values()) {
      int first = byOffset.firstKey();
      int length = byOffset.lastKey() + device.ioUnit() - first;
      try (Block sectors = area().read(first, length, LeaseStore.TIMEOUT)) {
        byOffset.forEach((offset, names) -> {
          long stamp = sectors.bytes().get(ValueLayout.JAVA_LONG_UNALIGNED, (long) offset - first);
          for (String name : names) {
            long id = Objects.requireNonNull(records.get(name)).id();
            stamps.put(name, id + " " + (stamp == CLEARED ? random() : stamp));
          }
        });
      }
    }
    return stamps;
  }

  private int offsetOf(Extent record) {
    return (int) ((long) record.stamp() * device.ioUnit() % RecordCopies.STRIPE);
  }

  private LeaseArea area() {
    return new LeaseArea(device, start, Geometry.SECTOR_512);
  }
}
