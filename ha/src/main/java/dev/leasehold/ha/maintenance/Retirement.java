// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;

/**
 * The machine ids and guests that the failover records still list for a host that is to be retired.
 *
 * @param machines the ids of the machines with that host's name that are not alive. A host that was
 *     reinstalled has left such an id behind
 * @param guests the guests that ran last on those machines and are not deleted, sorted by name
 */
public record Retirement(Set<String> machines, List<GuestRecord> guests) {
  /** The retirement of any host in a cluster without failover, which has nothing to remove. */
  public static final Retirement NOTHING = new Retirement(Set.of(), List.of());

  /**
   * Finds the machines and the guests of a host.
   *
   * @param lives whether a generation of a host renews its lease
   */
  public static Retirement of(
      String host, List<Offer> offers, List<GuestRecord> records, Predicate<Member> lives) {
    Set<String> machines = new TreeSet<>();
    offers.stream()
        .filter(offer -> offer.host().equalsIgnoreCase(host) && !lives.test(offer.member()))
        .forEach(offer -> machines.add(offer.machine()));
    return new Retirement(
        machines,
        records.stream()
            .filter(record -> record.isListed() && machines.contains(record.run().machine()))
            .sorted(Comparator.comparing(record -> record.guest().name()))
            .toList());
  }

  /** Whether all guests are stopped, so that none is left to fail over or to raise an alarm. */
  public boolean areAllStopped() {
    return guests.stream()
        .allMatch(it ->
            !it.wantsFailover()
                && (it.run().end() == End.ON_PURPOSE || it.run().end().isMaintenance()));
  }

  /**
   * Removes the machines. The records of the guests stay, because they have the newest definitions.
   */
  public void execute(GuestStore store) throws IOException {
    for (String machine : machines) {
      store.removeHost(machine);
    }
  }
}
