// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.ondisk.Name;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.Set;

/**
 * Small facts that STATUS shows and the engine does not keep: when a lockspace was joined, which
 * process held an orphan. Nothing depends on them. Thread-safe.
 */
final class StatusMemory implements LeaseListener {
  /**
   * How many last holders are remembered. A daemon runs for months and sees many disks, so the
   * oldest grants are forgotten.
   */
  static final int MAX_HOLDERS = 4096;

  private final Map<LockspaceSpec, Long> joined = new HashMap<>();
  private final SequencedMap<ResourceId, Integer> holders = new LinkedHashMap<>();

  @Override
  public synchronized void joined(LockspaceView lockspace) {
    joined.put(lockspace.spec(), lockspace.lastSuccess());
  }

  @Override
  public synchronized void gone(Name lockspace) {
    joined.keySet().removeIf(spec -> spec.name().sameName(lockspace));
  }

  /** CLOCK_MONOTONIC seconds of the join, or of when we first saw that it had been joined. */
  synchronized long joinedAt(LockspaceView lockspace) {
    return joined.computeIfAbsent(lockspace.spec(), _ -> lockspace.lastSuccess());
  }

  /** Records that a process has acquired these leases. */
  synchronized void granted(List<GrantedLease> leases, int pid) {
    leases.forEach(lease -> granted(lease.where().id(), pid));
  }

  synchronized void granted(ResourceId resource, int pid) {
    holders.putLast(resource, pid);
    if (holders.size() > MAX_HOLDERS) {
      holders.pollFirstEntry();
    }
  }

  /** The pid of the last holder of a resource that has none any more; 0 if that is not known. */
  synchronized int lastHolder(ResourceId resource) {
    return holders.getOrDefault(resource, 0);
  }

  /** Forgets the last holders of all resources except these. */
  synchronized void keepOnly(Set<ResourceId> resources) {
    holders.keySet().retainAll(resources);
  }
}
