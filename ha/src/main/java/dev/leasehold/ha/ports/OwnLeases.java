// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.lease.HoldMode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Lists the leases that the engine has granted on this host, as a record names them. Does no I/O.
 */
public final class OwnLeases {

  private OwnLeases() {}

  /** Returns the exclusive leases of disks that a process has, sorted by name. */
  public static List<RecordedLease> heldBy(int pid, List<LeaseSnapshot> leases) {
    return byPid(
            leases.stream()
                .filter(lease -> lease.holders().stream().anyMatch(it -> it.pid() == pid))
                .toList())
        .getOrDefault(pid, List.of());
  }

  /** Like {@link #heldBy}, for all processes. */
  public static Map<Integer, List<RecordedLease>> byPid(List<LeaseSnapshot> leases) {
    Map<Integer, List<RecordedLease>> held = new HashMap<>();
    for (LeaseSnapshot lease : leases) {
      String lockspace = lease.where().id().lockspace().toString();
      if (lease.mode() == HoldMode.EXCLUSIVE
          && lease.granted()
          && lease.diskPath().isPresent()
          // The lease for a guest's unidentified disks keeps no other guest off their storage, so a
          // failover must not rely on it.
          && !NetworkDisks.isStandIn(lease.diskPath().get())
          && StoreAddress.isStore(lockspace)) {
        RecordedLease recorded =
            new RecordedLease(
                lease.where().id().resource().toString(), lease.diskPath().get(), lease.lver());
        lease.holders().stream()
            .map(LeaseSnapshot.Share::pid)
            .distinct()
            .forEach(pid -> held.computeIfAbsent(pid, _ -> new ArrayList<>()).add(recorded));
      }
    }
    held.replaceAll((_, own) -> oneForEachDisk(own));
    return held;
  }

  /**
   * Leaves out the leases of a disk's identity. Hosts may differ in those, so only the lease of the
   * path, which all of them take, shows what has become of the disk.
   */
  private static List<RecordedLease> oneForEachDisk(List<RecordedLease> leases) {
    Set<String> withPathLease =
        leases.stream()
            .filter(OwnLeases::isOfPath)
            .map(RecordedLease::disk)
            .collect(Collectors.toSet());
    return leases.stream()
        .filter(it -> !withPathLease.contains(it.disk()) || isOfPath(it))
        .sorted(Comparator.comparing(RecordedLease::name))
        .toList();
  }

  private static boolean isOfPath(RecordedLease lease) {
    return lease.name().equals(LeaseName.ofPath(lease.disk()));
  }
}
