// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.lease.FireTimeouts;
import dev.leasehold.ondisk.Name;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** Who tells the fire timeouts of other hosts, for each lockspace that has any. Thread-safe. */
final class PublishedTimeouts {
  private final Map<Where, FireTimeouts> sources = new ConcurrentHashMap<>();

  private final int unpublished;

  /**
   * @param unpublished the fire timeout of every host in a lockspace that has no source, in seconds
   */
  PublishedTimeouts(int unpublished) {
    this.unpublished = unpublished;
  }

  private record Where(String lockspace, String path) {}

  void set(Name lockspace, String path, FireTimeouts source) {
    sources.put(new Where(lockspace.toString(), path), source);
  }

  /** The fire timeouts of one lockspace, from whatever source is set when they are asked for. */
  FireTimeouts of(LockspaceSpec spec) {
    Where where = new Where(spec.name().toString(), spec.path());
    return new FireTimeouts() {
      @Override
      public int lastKnown(long hostId) {
        FireTimeouts source = sources.get(where);
        return source == null ? unpublished : source.lastKnown(hostId);
      }

      @Override
      public boolean isReadSince(long hostId, long bootNanos) {
        return sources.getOrDefault(where, FireTimeouts.NONE).isReadSince(hostId, bootNanos);
      }
    };
  }
}
