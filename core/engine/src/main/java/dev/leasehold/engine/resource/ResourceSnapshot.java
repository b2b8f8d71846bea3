// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.ondisk.Name;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Every holder and every resource at one moment, consistent with each other.
 *
 * @param holders by id
 * @param leases oldest first
 */
public record ResourceSnapshot(List<HolderSnapshot> holders, List<LeaseSnapshot> leases) {
  /** Copies the lists. */
  public ResourceSnapshot {
    holders = List.copyOf(holders);
    leases = List.copyOf(leases);
  }

  /** The holders that have leases in a lockspace, or are acquiring some. */
  public List<HolderSnapshot> holdersIn(Name lockspace) {
    return holdersOf(lease -> lease.where().id().lockspace().sameName(lockspace));
  }

  /** The holders that have any of these leases, or are acquiring one. */
  public List<HolderSnapshot> holdersOf(Predicate<LeaseSnapshot> which) {
    Set<HolderId> having =
        leases.stream()
            .filter(which)
            .flatMap(lease -> lease.holders().stream())
            .map(LeaseSnapshot.Share::holder)
            .collect(Collectors.toSet());
    return holders.stream().filter(holder -> having.contains(holder.id())).toList();
  }
}
