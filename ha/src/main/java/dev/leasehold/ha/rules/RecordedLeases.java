// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.lease.Member;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Relates the leases in a guest's record to the hosts, and to the leases that a start has got. Does
 * no I/O.
 */
public final class RecordedLeases {

  private RecordedLeases() {}

  /** Returns the liveness of a guest's host. */
  public static Liveness liveness(GuestRecord guest, MembershipView hosts) {
    return hosts.liveness(guest.run().member());
  }

  /**
   * Whether a guest is lost according to its record: it should run, and its QEMU or its host has
   * ended. Only its leases can confirm that ({@link LeaseEvidence}).
   */
  public static boolean seemsLost(GuestRecord guest, MembershipView hosts) {
    return guest.wantsFailover()
        && (guest.run().end().isUnintended() || liveness(guest, hosts).isGone());
  }

  /** Whether a run has lost its leases, but neither a watchdog nor a person has seen to its end. */
  public static boolean mayStillRun(GuestRecord guest, Liveness liveness) {
    return guest.run().end() == End.NONE
        && !guest.run().watchdog()
        && !guest.hasRestartAttempt()
        && (liveness == Liveness.DEAD || liveness == Liveness.REPLACED);
  }

  /**
   * Whether the recorded run of a guest may still write under the lease with this name.
   *
   * @param hosts empty if the liveness of the hosts is not known yet
   */
  public static boolean mayHold(GuestRecord guest, String name, Optional<MembershipView> hosts) {
    End end = guest.run().end();
    return (end == End.NONE || end == End.STORE_LOST)
        && !guest.hasRestartAttempt()
        && guest.leases().stream().anyMatch(lease -> lease.name().equals(name))
        && hosts.filter(it -> liveness(guest, it).isGone()).isEmpty();
  }

  /**
   * Returns a process's leases without those of images that it has just left, as after a pivot or
   * an unplug. Such a lease is released a moment later, and in a record it would pass for that of
   * an image which the guest is about to get.
   *
   * <p>If the guest gets such an image again, that is recorded before QEMU opens it, and the lease
   * then stays in the record. A withdrawn record may lack that step, so it drops no lease.
   *
   * @param last the last record of this process
   * @param usesOrGets whether the process has an image as a disk or backing file, or is just
   *     getting it
   */
  public static List<RecordedLease> withoutLeftImages(
      GuestRecord last, List<RecordedLease> held, Predicate<String> usesOrGets) {
    if (last.guest().unfitReason().equals(Optional.of(UnfitReason.WITHDRAWN))) {
      return held;
    }
    Set<String> left = new HashSet<>(last.guest().formerDisks());
    last.leases().forEach(lease -> left.remove(lease.disk()));
    left.addAll(last.guest().disks());
    left.removeIf(usesOrGets);
    return held.stream().filter(lease -> !left.contains(lease.disk())).toList();
  }

  /** Returns a guest's host; empty if the record names no lease. */
  public static Optional<Member> owner(GuestRecord guest) {
    return Optional.of(guest.run().member()).filter(_ -> !guest.leases().isEmpty());
  }

  /** Like {@link #owner}, but only if that host has missed a renewal. */
  public static Optional<Member> overdueOwner(GuestRecord guest, MembershipView hosts) {
    return owner(guest).filter(host -> hosts.liveness(host).isOverdue());
  }

  /**
   * Whether a restart may continue with the granted leases: each lease of the record must have the
   * next version. Otherwise the guest has run since it was chosen, and may have been stopped on
   * purpose.
   */
  public static boolean follow(GuestRecord begun, List<RecordedLease> granted) {
    return granted.stream()
        .allMatch(lease ->
            begun.leases().stream()
                .filter(before -> before.name().equals(lease.name()))
                .allMatch(before -> lease.lver() == before.lver() + 1));
  }
}
