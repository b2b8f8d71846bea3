// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.cleanup;

import java.util.List;

/**
 * What a cleanup did.
 *
 * @param items every lease and leftover of the directory, by name; other files are not listed
 */
public record CleanupReport(List<Item> items) {
  /** Copies the list. */
  public CleanupReport {
    items = List.copyOf(items);
  }

  /** Returns how many items have this outcome. */
  public long count(Item.Outcome outcome) {
    return items.stream().filter(item -> item.outcome() == outcome).count();
  }

  /** Returns the bytes that were freed, assuming that the files were fully allocated. */
  public long bytesFreed() {
    return items.stream()
        .filter(
            item ->
                item.outcome() == Item.Outcome.REMOVED
                    || item.outcome() == Item.Outcome.LEFTOVER_REMOVED)
        .mapToLong(Item::bytes)
        .sum();
  }

  /** Returns how many of the removed leases had a disk that no longer exists. */
  public long removedWithoutDisk() {
    return items.stream()
        .filter(
            item ->
                item.outcome() == Item.Outcome.REMOVED && item.diskState() == Item.DiskState.GONE)
        .count();
  }
}
