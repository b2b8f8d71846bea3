// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.StoreList;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HostNames;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * The records of the primary store that {@code settings} and {@code stores} show.
 *
 * @param settings the settings of the cluster
 * @param hosts the settings in effect on each host that has not left, sorted by the host's name
 * @param stores the paths of the additional stores
 */
public record ClusterRecords(
    Map<Key, String> settings, Map<String, Map<Key, String>> hosts, List<String> stores) {
  /**
   * Reads the settings that are in effect on one member.
   *
   * @param ioTimeout the io timeout in the member's delta lease, in seconds
   */
  public static Map<Key, String> inEffectOn(Member member, int ioTimeout, Records primary)
      throws IOException {
    Map<Key, String> values = new TreeMap<>();
    HostRecord.read(primary, member.hostId())
        .filter(record -> record.member().equals(member))
        .ifPresent(record -> values.putAll(record.settings().values()));
    values.put(Key.IO_TIMEOUT, Integer.toString(ioTimeout));
    return values;
  }

  /**
   * Returns the job that reads these records for the hosts of the primary store.
   *
   * @param inUse the additional stores that the daemon uses. They are shown if the list of stores
   *     in the primary store is empty, because guests may still have leases there
   */
  static ReadJob<ClusterRecords> job(
      LeaseStore primary, List<SeenHost> seen, List<StoreAddress> inUse) {
    Map<Key, String> settings = new ConcurrentHashMap<>();
    Map<String, Map<Key, String>> hosts = new ConcurrentSkipListMap<>();
    List<StoreAddress> stores = new CopyOnWriteArrayList<>();
    List<ReadJob.Read> reads = new ArrayList<>();
    reads.add(() -> settings.putAll(ClusterSettings.read(primary.records()).values()));
    reads.add(
        () -> {
          StoreList list = StoreList.read(primary);
          stores.addAll(list.entries().isEmpty() ? inUse : list.used());
        });
    for (SeenHost host : seen) {
      if (host.liveness() != Liveness.LEFT
          && !host.isDamaged()
          && !HostNames.isRun(host.signed())) {
        reads.add(
            () ->
                hosts.put(
                    host.name(), inEffectOn(host.member(), host.ioTimeout(), primary.records())));
      }
    }
    return new ReadJob<>(
        reads,
        () ->
            new ClusterRecords(settings, hosts, stores.stream().map(StoreAddress::path).toList()));
  }
}
