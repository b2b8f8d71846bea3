// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.daemon.files.SealedHistory;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.report.status.StoreReport;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * What a command finds of the {@link SealedHistory}.
 *
 * @param missing says of each host whose latest events are not known why that is so
 * @param fault why the history cannot be read at all
 */
record SharedEvents(
    List<SealedHistory.Part> parts, Map<String, String> missing, Optional<String> fault) {

  static final SharedEvents NONE = new SharedEvents(List.of(), Map.of(), Optional.empty());

  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  /** Runs one read at a time, because a read that hangs cannot be cancelled. */
  private static final BoundedCalls READS = HostPorts.system().calls(TIMEOUT, 1);

  static SharedEvents unreadable(String why) {
    return new SharedEvents(List.of(), Map.of(), Optional.of(why));
  }

  /** Reads the named store, or else that of this host's daemon, unless its storage hangs. */
  static SharedEvents read(Optional<String> leaseDir) {
    try {
      if (!ClusterKey.exists(ClusterKey.FILE)) {
        return unreadable("this host has no cluster key");
      }
      ClusterKey key = ClusterKey.read(ClusterKey.FILE);
      LeaseDirectory store = LeaseDirectories.toInspect(leaseDir, DaemonInquiry::uses);
      Optional<UUID> cluster = new KnownStore(HostPorts.system(), store.store()).clusterId();
      if (cluster.isEmpty()) {
        return unreadable("this host has not joined the lease store");
      }
      Optional<StoreReport> report = WatchedRead.reported(store);
      if (report.filter(StoreReport::hangs).isPresent()) {
        return unreadable(StoreReport.Fault.hanging(store.path()).message());
      }
      Set<Long> live =
          report.map(StoreReport::hosts).orElse(List.of()).stream()
              .filter(host -> host.liveness().isLive())
              .map(SeenHost::hostId)
              .collect(Collectors.toSet());
      return READS.get(store.path(), () -> read(store.store(), key, cluster.get(), live));
    } catch (Failure e) {
      return unreadable(e.firstLine());
    } catch (LeaseFailure e) {
      return unreadable(e.message());
    } catch (ClusterKeyException e) {
      return unreadable(Reason.of(e));
    }
  }

  private static SharedEvents read(LeaseStore store, ClusterKey key, UUID cluster, Set<Long> live) {
    try {
      Optional<LockspaceSnapshot> lockspace = store.lockspace().filter(it -> it.has(cluster));
      if (lockspace.isEmpty()) {
        return unreadable("the cluster's lockspace is not in " + store.path());
      }
      Map<String, Boolean> hosts = new HashMap<>();
      for (LeaderRecord lease : lockspace.get().used()) {
        HostRecord.read(store.records(), lease.ownerId())
            .ifPresent(
                it -> hosts.merge(it.name(), live.contains(lease.ownerId()), Boolean::logicalOr));
      }
      return of(new SealedHistory(store.history(), key, cluster), hosts);
    } catch (IOException | LeaseException e) {
      return unreadable(store.path() + " cannot be read: " + e.getMessage());
    }
  }

  /**
   * Reads all parts, also those of retired hosts.
   *
   * @param hosts says by their names whether the hosts that are not retired are known to be alive
   */
  static SharedEvents of(SealedHistory history, Map<String, Boolean> hosts) throws IOException {
    Map<UUID, SealedHistory.Part> parts = new TreeMap<>();
    Map<UUID, String> faults = new HashMap<>();
    for (UUID id : history.area().ids()) {
      try {
        history.read(id).ifPresent(part -> parts.put(id, part));
      } catch (IOException e) {
        faults.put(id, "their record cannot be used: " + Reason.of(e));
      }
    }
    Map<String, String> missing = new TreeMap<>();
    hosts.forEach((host, isLive) -> {
      UUID id = SealedHistory.idOf(host);
      SealedHistory.Part part = parts.get(id);
      if (part == null) {
        String why = faults.getOrDefault(id, "it has published none");
        missing.put(
            host,
            "the events of host %s are missing: %s; run \"leasehold events\" there"
                .formatted(host, why));
      } else if (!isLive) {
        missing.put(
            host,
            "events of host %s after %s may be missing: this host sees no heartbeat of it"
                .formatted(host, ClockTime.withDate(part.written())));
      }
    });
    return new SharedEvents(List.copyOf(parts.values()), missing, Optional.empty());
  }
}
