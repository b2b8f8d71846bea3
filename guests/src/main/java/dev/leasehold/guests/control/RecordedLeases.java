// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.control;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.guests.record.GuestRecord;
import dev.leasehold.guests.record.GuestRecord.End;
import dev.leasehold.guests.record.GuestRecord.InStore;
import dev.leasehold.guests.record.GuestRecord.RecordedLease;
import dev.leasehold.lease.HoldMode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** Relates the leases in a guest's record to the hosts and to the engine. Does no I/O. */
public final class RecordedLeases {
  /** The states of a host by what they prove about the end of its guests, the weakest first. */
  private static final List<Liveness> BY_PROOF =
      List.of(
          Liveness.ALIVE,
          Liveness.UNKNOWN,
          Liveness.LATE,
          Liveness.UNRESPONSIVE,
          Liveness.DEAD,
          Liveness.REPLACED,
          Liveness.LEFT,
          Liveness.FENCED);

  private RecordedLeases() {}

  /**
   * Returns the liveness of a guest's host, in the stores in which that guest has leases. A guest
   * survives the loss of any other store, and is stopped by the loss of any of these stores. For a
   * store that this host cannot use, the primary store stands in.
   */
  static Liveness liveness(GuestRecord guest, MembershipView hosts) {
    Liveness inPrimary = hosts.liveness(guest.run().member());
    if (hosts.additional().isEmpty() || inPrimary == Liveness.FENCED) {
      return inPrimary;
    }
    return guest.leases().stream()
        .map(
            lease ->
                hosts
                    .in(lease.lockspace())
                    .map(it -> it.liveness(guest.ownerOf(lease)))
                    .orElse(inPrimary))
        .max(Comparator.comparingInt(BY_PROOF::indexOf))
        .orElse(inPrimary);
  }

  /**
   * Whether a guest is lost according to its record: it should run, and its QEMU or its host has
   * ended. Only its leases can confirm that ({@link LeaseEvidence}).
   */
  static boolean seemsLost(GuestRecord guest, MembershipView hosts) {
    return guest.wantsFailover()
        && (guest.run().end().isUnintended() || liveness(guest, hosts).isGone());
  }

  /**
   * Whether the recorded run of a guest may still write under the lease with this name.
   *
   * @param hosts empty if the liveness of the hosts is not known yet
   */
  static boolean mayHold(GuestRecord guest, String name, Optional<MembershipView> hosts) {
    End end = guest.run().end();
    return (end == End.NONE || end == End.STORE_LOST)
        && !guest.tried()
        && guest.leases().stream()
            .filter(lease -> lease.name().equals(name))
            .anyMatch(
                lease ->
                    hosts
                        .flatMap(it -> it.in(lease.lockspace()))
                        .filter(it -> it.liveness(guest.ownerOf(lease)).isGone())
                        .isEmpty());
  }

  /** Returns a guest's host as a member of each of the guest's stores. */
  static Stream<ClusterSnapshot.StoreMember> owners(GuestRecord guest) {
    return guest.leases().stream()
        .map(lease -> new ClusterSnapshot.StoreMember(lease.lockspace(), guest.ownerOf(lease)))
        .distinct();
  }

  /** Like {@link #owners}, but only for the stores in which the host has missed a renewal. */
  static List<ClusterSnapshot.StoreMember> overdueOwners(GuestRecord guest, MembershipView hosts) {
    return owners(guest)
        .filter(
            owner ->
                hosts
                    .in(owner.lockspace())
                    .filter(it -> it.liveness(owner.member()).isOverdue())
                    .isPresent())
        .toList();
  }

  /**
   * Whether a restart may continue with the granted leases: each lease of the record must have the
   * next version, in the same store. Otherwise the guest has run since it was chosen, and may have
   * been stopped on purpose.
   */
  static boolean follow(GuestRecord begun, List<RecordedLease> granted) {
    return granted.stream()
        .allMatch(
            lease ->
                begun.leases().stream()
                    .filter(before -> before.name().equals(lease.name()))
                    .allMatch(
                        before ->
                            lease.lockspace().equals(before.lockspace())
                                && lease.lver() == before.lver() + 1));
  }

  /** Whether there are leases, and none of them lies in the primary store. */
  static boolean areAllAdditional(List<RecordedLease> leases) {
    return !leases.isEmpty() && leases.stream().allMatch(it -> it.additional().isPresent());
  }

  /** Returns the exclusive leases of disks that a process has in any store, sorted by name. */
  public static List<RecordedLease> heldBy(int pid, List<LeaseSnapshot> leases) {
    return byPid(
            leases.stream()
                .filter(lease -> lease.holders().stream().anyMatch(it -> it.pid() == pid))
                .toList())
        .getOrDefault(pid, List.of());
  }

  /** Like {@link #heldBy}, for all processes. */
  static Map<Integer, List<RecordedLease>> byPid(List<LeaseSnapshot> leases) {
    Map<Integer, List<RecordedLease>> held = new HashMap<>();
    for (LeaseSnapshot lease : leases) {
      String lockspace = lease.where().id().lockspace().toString();
      if (lease.mode() == HoldMode.EXCLUSIVE
          && lease.granted()
          && lease.diskPath().isPresent()
          && StoreAddress.isStore(lockspace)) {
        Optional<InStore> additional =
            Optional.of(lockspace)
                .filter(StoreAddress::isAdditional)
                .map(it -> new InStore(it, lease.member(), Optional.empty()));
        RecordedLease recorded =
            new RecordedLease(
                lease.where().id().resource().toString(),
                lease.diskPath().get(),
                lease.lver(),
                additional);
        lease.holders().stream()
            .map(LeaseSnapshot.Share::pid)
            .distinct()
            .forEach(pid -> held.computeIfAbsent(pid, _ -> new ArrayList<>()).add(recorded));
      }
    }
    held.values().forEach(own -> own.sort(Comparator.comparing(RecordedLease::name)));
    return held;
  }
}
