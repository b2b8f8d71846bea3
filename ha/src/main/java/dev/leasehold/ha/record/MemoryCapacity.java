// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import java.util.List;
import java.util.Optional;

/**
 * The memory that a host has for further guests.
 *
 * @param memory the free memory in MiB; negative if the host has less than its {@code
 *     restart_reserve}
 * @param hugePages the free huge pages of each size
 */
public record MemoryCapacity(long memory, List<HugePages> hugePages) {
  /** Copies the list. */
  public MemoryCapacity {
    hugePages = List.copyOf(hugePages);
  }

  /** Says what this room lacks for a guest; empty if the guest fits. */
  public Optional<FailoverObstacle> lacks(long guestMemory, Optional<HugePages> guestPages) {
    if (guestMemory > Math.max(0, memory)) {
      return Optional.of(
          new FailoverObstacle(
              "it needs %d MiB, and %d MiB are left".formatted(guestMemory, Math.max(0, memory)),
              "free memory on that host, or put the most important guests into restart_first"));
    }
    return guestPages
        .filter(pages -> pages.count() > free(pages.sizeKiB()))
        .map(
            pages ->
                new FailoverObstacle(
                    "it needs %d huge pages of %d KiB, and %d are left"
                        .formatted(pages.count(), pages.sizeKiB(), free(pages.sizeKiB())),
                    "reserve more huge pages on that host"));
  }

  private long free(long sizeKiB) {
    return hugePages.stream()
        .filter(pages -> pages.sizeKiB() == sizeKiB)
        .mapToLong(pages -> Math.max(0, pages.count()))
        .sum();
  }

  /** Returns what is left of this room once a guest runs in it. */
  public MemoryCapacity less(long guestMemory, Optional<HugePages> guestPages) {
    return new MemoryCapacity(
        memory - guestMemory,
        hugePages.stream()
            .map(
                free ->
                    guestPages
                        .filter(pages -> pages.sizeKiB() == free.sizeKiB())
                        .map(pages -> new HugePages(free.sizeKiB(), free.count() - pages.count()))
                        .orElse(free))
            .toList());
  }
}
