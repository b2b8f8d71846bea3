// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.maintenance;

import dev.leasehold.guests.maintenance.Drain.Tenant;
import dev.leasehold.guests.placement.FailoverFacts;
import dev.leasehold.guests.placement.Placement;
import dev.leasehold.guests.record.FailoverObstacle;
import dev.leasehold.guests.record.GuestRecord;
import dev.leasehold.guests.record.GuestStore.Offer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;

/**
 * Chooses the hosts to which a drain moves guests. It uses the {@link Placement} of a failover. A
 * guest without a record, such as a guest without leases, goes to the host with the most free
 * memory, and libvirt checks the rest. Does no I/O.
 */
final class DrainPlan {
  /**
   * The choice for one guest.
   *
   * @param host the name of its new host; empty if it has none
   * @param obstacle why it has none
   * @param isPending whether the obstacle may vanish within seconds
   */
  record Move(Tenant guest, Optional<String> host, String obstacle, boolean isPending) {
    static Move to(Tenant guest, String host) {
      return new Move(guest, Optional.of(host), "", false);
    }

    static Move nowhere(Tenant guest, String obstacle) {
      return new Move(guest, Optional.empty(), obstacle, false);
    }
  }

  private final FailoverFacts facts;
  private final String machine;
  private final List<Offer> takers;

  /**
   * Prepares the choice.
   *
   * @param machine the id of the host that is drained
   * @param isAllowed whether the host with a name may be chosen
   * @param unpublished for each host name, the MiB of guests without records that the host's offer
   *     may not count yet
   */
  DrainPlan(
      FailoverFacts all,
      String machine,
      Predicate<String> isAllowed,
      Map<String, Long> unpublished) {
    List<Offer> offers =
        all.offers().stream()
            .filter(offer -> offer.machine().equals(machine) || isAllowed.test(offer.host()))
            .map(offer -> lessArrivals(offer, all, unpublished.getOrDefault(offer.host(), 0L)))
            .toList();
    this.machine = machine;
    this.facts =
        new FailoverFacts(
            all.records(), offers, all.policies(), all.isAlive(), all.rank(), all.now());
    this.takers =
        facts.liveOffers().stream()
            .filter(offer -> !offer.machine().equals(machine) && offer.obstacle().isEmpty())
            .filter(offer -> Placement.takesGuests(all.policyOf(offer.machine()), all))
            .toList();
  }

  /**
   * Subtracts from a host's free memory the guests that any drain has brought to it since it
   * published its offer.
   */
  private static Offer lessArrivals(Offer offer, FailoverFacts facts, long unpublished) {
    long arrived =
        facts.running().stream()
            .filter(guest -> guest.run().machine().equals(offer.machine()))
            .filter(guest -> guest.run().since().isAfter(offer.at()))
            .mapToLong(guest -> guest.guest().memory())
            .sum();
    return offer.withRoom(offer.room().less(arrived + unpublished, Optional.empty()));
  }

  /** Returns the record of a guest's present run on a machine, if it has one. */
  static Optional<GuestRecord> recordOf(Tenant guest, FailoverFacts facts, String machine) {
    return facts.running().stream()
        .filter(it -> it.uuid().equals(guest.uuid()) && it.run().machine().equals(machine))
        .findAny();
  }

  /** Returns a move for each of these guests. */
  List<Move> of(List<Tenant> guests) {
    List<Move> moves = new ArrayList<>();
    Map<GuestRecord, Tenant> placeable = new HashMap<>();
    List<Tenant> unrecorded = new ArrayList<>();
    for (Tenant guest : guests) {
      Optional<GuestRecord> record = recordOf(guest, facts, machine);
      if (record.isEmpty()) {
        unrecorded.add(guest);
      } else if (record.get().guest().bound().isEmpty()) {
        placeable.put(record.get(), guest);
      } else {
        moves.add(Move.nowhere(guest, "it has " + record.get().guest().bound()));
      }
    }
    Map<String, Long> given = new HashMap<>();
    for (Placement.Choice choice : new Placement(facts).of(placeable.keySet())) {
      Tenant guest = Objects.requireNonNull(placeable.get(choice.guest()));
      choice.target().ifPresent(host -> given.merge(host.machine(), guest.memory(), Long::sum));
      moves.add(
          new Move(
              guest,
              choice.target().map(Offer::host),
              choice.obstacle().map(FailoverObstacle::words).orElse(""),
              choice.isPending()));
    }
    unrecorded.forEach(guest -> moves.add(byMemory(guest, given)));
    return moves;
  }

  private Move byMemory(Tenant guest, Map<String, Long> given) {
    ToLongFunction<Offer> left = it -> it.room().memory() - given.getOrDefault(it.machine(), 0L);
    Optional<Offer> best =
        takers.stream()
            .filter(host -> guest.memory() <= Math.max(0, left.applyAsLong(host)))
            .max(Comparator.comparingLong(left));
    if (best.isEmpty()) {
      return Move.nowhere(
          guest,
          takers.isEmpty()
              ? Placement.NO_HOST.words()
              : "it needs %d MiB, and no other host has that much free".formatted(guest.memory()));
    }
    given.merge(best.get().machine(), guest.memory(), Long::sum);
    return Move.to(guest, best.get().host());
  }
}
