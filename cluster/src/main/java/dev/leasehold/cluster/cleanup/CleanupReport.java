// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.cleanup;

import dev.leasehold.cluster.cleanup.Item.Outcome;
import java.util.List;
import java.util.Set;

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
  public long count(Outcome outcome) {
    return items.stream().filter(item -> item.outcome() == outcome).count();
  }

  /** Returns the bytes that were freed, assuming that the files were fully allocated. */
  public long bytesFreed() {
    Set<Outcome> removed = Set.of(Outcome.REMOVED, Outcome.LEFTOVER_REMOVED);
    return items.stream().filter(it -> removed.contains(it.outcome())).mapToLong(Item::bytes).sum();
  }

  /** Returns how many of the removed leases had a disk that no longer exists. */
  public long removedWithoutDisk() {
    return items.stream()
        .filter(it -> it.outcome() == Outcome.REMOVED && it.diskState() == Item.DiskState.GONE)
        .count();
  }
}
