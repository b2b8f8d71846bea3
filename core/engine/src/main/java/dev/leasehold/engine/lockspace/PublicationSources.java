// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.lease.HostPublications;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** The source of {@link HostPublications} for each lockspace that has one. Thread-safe. */
final class PublicationSources {
  private final Map<LockspaceKey, HostPublications> sources = new ConcurrentHashMap<>();

  private final int unpublished;

  /**
   * @param unpublished the fire timeout of every host in a lockspace that has no source, in seconds
   */
  PublicationSources(int unpublished) {
    this.unpublished = unpublished;
  }

  private record LockspaceKey(String lockspace, String path) {}

  void set(Name lockspace, String path, HostPublications source) {
    sources.put(new LockspaceKey(lockspace.toString(), path), source);
  }

  /**
   * The publications of one lockspace. Each call on the result uses the source that is set at that
   * moment.
   */
  HostPublications of(LockspaceSpec spec) {
    LockspaceKey where = new LockspaceKey(spec.name().toString(), spec.path());
    return new HostPublications() {
      @Override
      public int fireTimeoutOf(long hostId) {
        HostPublications source = sources.get(where);
        return source == null ? unpublished : source.fireTimeoutOf(hostId);
      }

      @Override
      public boolean isReadSince(long hostId, long bootNanos) {
        return sources.getOrDefault(where, HostPublications.NONE).isReadSince(hostId, bootNanos);
      }

      @Override
      public boolean isFoundDead(long hostId, LeaderRecord record) {
        return sources.getOrDefault(where, HostPublications.NONE).isFoundDead(hostId, record);
      }

      @Override
      public Fencing fencingOf(long hostId, LeaderRecord record) {
        return sources.getOrDefault(where, HostPublications.NONE).fencingOf(hostId, record);
      }
    };
  }
}
