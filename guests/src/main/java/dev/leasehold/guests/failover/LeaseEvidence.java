// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.guests.failover.Restarter.Cluster;
import dev.leasehold.guests.failover.Restarter.Leader;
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
 * the guest had run then.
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
    Map<RecordedLease, Leader> leaders = new LinkedHashMap<>();
    for (RecordedLease lease : record.leases()) {
      Optional<Leader> read = record.tried() ? site.leaderAfterBallot(lease) : site.leader(lease);
      read.ifPresent(leader -> leaders.put(lease, leader));
    }
    GuestRecord.End end = record.run().end();
    boolean isExplained = record.tried() || end.isUnintended() || end == GuestRecord.End.STORE_LOST;
    boolean hasLostPrimary =
        leaders.entrySet().stream()
            .anyMatch(
                it ->
                    it.getKey().additional().isEmpty()
                        && isStillHeld(record, it.getKey(), it.getValue()));
    List<RecordedLease> untouched = new ArrayList<>();
    boolean inUse = false;
    for (Map.Entry<RecordedLease, Leader> found : leaders.entrySet()) {
      RecordedLease lease = found.getKey();
      Leader leader = found.getValue();
      inUse |=
          !leader.free()
              && hosts
                  .in(lease.lockspace())
                  .filter(it -> it.life(leader.owner()).isOver())
                  .isEmpty();
      boolean mayBeFree = isExplained || (hasLostPrimary && lease.additional().isPresent());
      boolean isStarters =
          leader.lver() == lease.lver() + 1
              && record.starterOf(lease).equals(Optional.of(leader.owner()));
      if (isStillHeld(record, lease, leader)
          || (mayBeFree && leader.lver() == lease.lver())
          || isStarters) {
        untouched.add(lease.with(leader.lver(), Optional.empty()));
      }
    }
    return new LeaseEvidence(untouched, inUse);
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
