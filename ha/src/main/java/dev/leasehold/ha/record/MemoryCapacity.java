// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.config.RestartPolicy;
import java.util.List;
import java.util.Optional;

/**
 * The memory that a host has for guests. A failover, the failover check and a drain all count by
 * the rule in {@link #of}.
 *
 * @param total the MiB for all guests together
 * @param memory the MiB that are left for further guests; negative if the host has too many
 * @param hugePages the free huge pages of each size
 * @param unrecorded the MiB of the host's guests that have no record, such as its local guests
 */
public record MemoryCapacity(long total, long memory, List<HugePages> hugePages, long unrecorded) {
  /** Copies the list. */
  public MemoryCapacity {
    hugePages = List.copyOf(hugePages);
  }

  /** Creates the capacity of a host on which all guests have records. */
  public MemoryCapacity(long total, long memory, List<HugePages> hugePages) {
    this(total, memory, hugePages, 0);
  }

  /** Creates the capacity of a host that has no guests. */
  public MemoryCapacity(long memory, List<HugePages> hugePages) {
    this(memory, memory, hugePages);
  }

  /**
   * Computes the capacity of a host. A guest counts with all its declared memory, however little it
   * uses now, because it may use all of it at any time.
   *
   * @param installed the host's memory outside its pools of huge pages, in MiB
   * @param committed the declared memory of the guests that run or start there, in MiB
   */
  public static MemoryCapacity of(RestartPolicy policy, long installed, long committed) {
    long total = Math.max(0, installed - policy.reserve()) * policy.overcommit() / 100;
    return new MemoryCapacity(total, total - committed, List.of());
  }

  /** Returns the declared memory of the host's guests in MiB. */
  public long committed() {
    return total - memory;
  }

  /** Returns this capacity with other free huge pages. */
  public MemoryCapacity with(List<HugePages> free) {
    return new MemoryCapacity(total, memory, free, unrecorded);
  }

  /** Returns this capacity with another value of {@link #unrecorded}. */
  public MemoryCapacity withUnrecorded(long mib) {
    return new MemoryCapacity(total, memory, hugePages, mib);
  }

  /** Whether a guest fits. */
  public boolean holds(long guestMemory, Optional<HugePages> guestPages) {
    return guestMemory <= Math.max(0, memory)
        && guestPages.filter(pages -> pages.count() > free(pages.sizeKiB())).isEmpty();
  }

  /** Says what this room lacks for a guest; empty if the guest fits. */
  public Optional<FailoverObstacle> lacks(long guestMemory, Optional<HugePages> guestPages) {
    if (guestMemory > Math.max(0, memory)) {
      return Optional.of(
          new FailoverObstacle(
              "it needs %d MiB, and %d MiB are left".formatted(guestMemory, Math.max(0, memory)),
              "make room on that host, put the most important guests into restart_first, or allow"
                  + " overcommitment: leasehold settings memory_overcommit PERCENT"));
    }
    return guestPages
        .filter(pages -> pages.count() > free(pages.sizeKiB()))
        .map(pages ->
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
    List<HugePages> left =
        hugePages.stream().map(free -> guestPages.map(free::less).orElse(free)).toList();
    return new MemoryCapacity(total, memory - guestMemory, left, unrecorded);
  }
}
