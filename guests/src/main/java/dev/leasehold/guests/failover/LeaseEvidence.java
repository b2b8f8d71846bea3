// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.guests.failover.Restarter.Cluster;
import dev.leasehold.guests.failover.Restarter.Leader;
import dev.leasehold.guests.failover.Restarter.LeaseState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What the leases in all stores say about a guest's record. docs/tla/SeveralStores.tla has the
 * model of these rules.
 *
 * <p>A lease is <i>untouched</i> if no guest has used it since the recorded run, and the run has
 * not released it on purpose. That is so if the run still has it, or if the host that tried to
 * restart the guest (the record's starter) has acquired it: the record would have been replaced if
 * the guest had run then. After a failed restart, it is also so if the next version has only a
 * ballot that its host has abandoned: a lease is granted only after its leader record is written.
 *
 * <p>A lease that is free in the recorded version needs an explanation. A host that loses one store
 * stops the guest, and releases its leases in the other stores as it does after a shutdown. It
 * explains that in the record, as {@link GuestRecord.End#STORE_LOST}. It cannot do so if the lost
 * store is the primary one, so a lease that was left behind there explains the free leases in
 * additional stores. A lease that was left behind elsewhere explains nothing: a guest without a
 * lease in the primary store may have outlived its record, and may have stopped using a disk since.
 *
 * @param untouched the untouched leases, in their present versions
 * @param inUse whether a host that is not known to be dead holds one of the guest's leases
 */
record LeaseEvidence(List<RecordedLease> untouched, boolean inUse) {
  /** Reads the leases of a record. */
  static LeaseEvidence read(GuestRecord record, Cluster hosts, Restarter.Site site)
      throws IOException {
    Map<RecordedLease, LeaseState> states = new LinkedHashMap<>();
    for (RecordedLease lease : record.leases()) {
      stateOf(record, lease, site).ifPresent(state -> states.put(lease, state));
    }
    GuestRecord.End end = record.run().end();
    boolean isExplained = record.tried() || end.isUnintended() || end == GuestRecord.End.STORE_LOST;
    boolean hasLostPrimary =
        states.entrySet().stream()
            .anyMatch(
                it ->
                    it.getKey().additional().isEmpty()
                        && isStillHeld(record, it.getKey(), it.getValue().newest()));
    List<RecordedLease> untouched = new ArrayList<>();
    boolean inUse = false;
    for (Map.Entry<RecordedLease, LeaseState> found : states.entrySet()) {
      RecordedLease lease = found.getKey();
      LeaseState state = found.getValue();
      Leader newest = state.newest();
      boolean mayBeHeld =
          !newest.free()
              && hosts
                  .in(lease.lockspace())
                  .filter(it -> it.life(newest.owner()).isOver())
                  .isEmpty();
      inUse |= mayBeHeld && state.ballot().isEmpty();
      boolean mayBeFree = isExplained || (hasLostPrimary && lease.additional().isPresent());
      boolean isNext = newest.lver() == lease.lver() + 1;
      boolean isStarters = isNext && record.starterOf(lease).equals(Optional.of(newest.owner()));
      // The write of a ballot can land after its host has recorded that the restart failed.
      boolean isAbandoned = isNext && state.leader().lver() == lease.lver() && !mayBeHeld;
      if (isStillHeld(record, lease, newest)
          || (mayBeFree && newest.lver() == lease.lver())
          || isAbandoned
          || isStarters) {
        untouched.add(lease.with(newest.lver(), Optional.empty()));
      }
    }
    return new LeaseEvidence(untouched, inUse);
  }

  /**
   * Reads a lease. Its leader record is enough, unless a restart may have left an unfinished
   * ballot, or a late write has set the leader record back.
   */
  private static Optional<LeaseState> stateOf(
      GuestRecord record, RecordedLease lease, Restarter.Site site) throws IOException {
    if (record.tried()) {
      return site.wholeLease(lease);
    }
    Optional<Leader> leader = site.leader(lease);
    return leader.filter(it -> it.lver() < lease.lver()).isPresent()
        ? site.wholeLease(lease)
        : leader.map(it -> new LeaseState(it, Optional.empty()));
  }

  /** Whether the recorded run has not released a lease, and nobody has taken it over. */
  static boolean isStillHeld(GuestRecord record, RecordedLease lease, Leader leader) {
    return leader.equals(new Leader(record.ownerOf(lease), lease.lver(), false));
  }

  /**
   * The untouched leases, in the form for the record that this host writes when it starts the
   * guest.
   */
  List<RecordedLease> forStartBy(Cluster hosts) {
    return untouched.stream()
        .map(lease -> lease.with(lease.lver(), hosts.in(lease.lockspace()).map(Cluster::me)))
        .toList();
  }
}
