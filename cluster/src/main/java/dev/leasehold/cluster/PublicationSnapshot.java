// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.lease.HostPublications;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.OptionalInt;
import java.util.Set;

/**
 * What the hosts of a store have published, as it was read once. A command with an engine of its
 * own takes its fire timeouts from this snapshot, because the files of its machine need not know
 * the cluster's settings (docs/decisions/0082-hosts-publish-their-times.md). Immutable.
 *
 * @param seconds the longest fire timeout that any host may obey; 0 if neither the cluster nor any
 *     host has published one
 * @param dead the hosts that were found dead
 */
public record PublicationSnapshot(int seconds, Set<ExpiredRenewal> dead)
    implements HostPublications {
  /**
   * Reads the settings and the host records of a store, and makes an engine use the fire timeouts
   * in them. Call it before the engine joins the store. If the records cannot be read, the engine
   * uses {@code least}.
   *
   * @param least the fire timeout of this machine's files without the cluster's settings, in
   *     seconds. The hosts of this store need not belong to that cluster
   * @param limit for how long to wait for the storage
   */
  public static void apply(
      LeaseManager manager, HostSystem host, StoreAddress store, int least, Duration limit) {
    Records records = LeaseStore.at(host, store).records();
    PublicationSnapshot found = new PublicationSnapshot(0, Set.of());
    try {
      found = host.calls(limit, 1).get(store.path(), () -> read(records));
    } catch (LeaseFailure e) {
      // The join will report the storage's fault.
    }
    PublicationSnapshot snapshot =
        new PublicationSnapshot(Math.max(least, found.seconds()), found.dead());
    manager.lockspaces().waitBy(Name.of(store.lockspace()), store.lockspacePath(), snapshot);
  }

  static PublicationSnapshot read(Records records) throws LeaseFailure {
    try {
      OptionalInt cluster = ClusterSettings.read(records).fireTimeout();
      // A host without a record, such as one with sanlock, does not know the cluster's settings.
      int longest =
          cluster.isEmpty() ? 0 : Math.max(cluster.getAsInt(), Timing.DEFAULT.watchdogFire());
      Set<ExpiredRenewal> dead = new HashSet<>();
      for (HostRecord host : HostRecord.readAll(records)) {
        longest = Math.max(longest, host.fireTimeout());
        dead.addAll(host.dead());
      }
      return new PublicationSnapshot(longest, Set.copyOf(dead));
    } catch (IOException e) {
      throw LeaseFailure.unavailable(String.valueOf(e.getMessage()));
    }
  }

  @Override
  public int fireTimeoutOf(long hostId) {
    return seconds;
  }

  @Override
  public boolean isReadSince(long hostId, long bootNanos) {
    return true;
  }

  @Override
  public boolean isFoundDead(long hostId, LeaderRecord record) {
    return dead.contains(ExpiredRenewal.of(hostId, record));
  }
}
