// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.FailoverForecast;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.simulator.kernel.Invariant;
import java.util.List;
import java.util.Optional;

/**
 * Checks the placement:
 *
 * <ul>
 *   <li>{@code forbidden-host}: Leasehold starts no guest on a host, and migrates none to a host,
 *       that an "only" rule or a reservation forbids.
 *   <li>{@code not-as-forecast}: after the death of a host without further faults, each of its
 *       guests runs where {@code leasehold check} has said, or stays down as it has said.
 * </ul>
 */
final class RuleCheck {
  private final World world;

  RuleCheck(World world) {
    this.world = world;
  }

  /** Reads the rules by itself, so that a mistake of the product's {@code RuleBook} shows. */
  boolean allows(Vm guest, FailoverHost host) {
    List<String> only = world.records().policy(guest.uuid().toString()).rules().only();
    if (!only.isEmpty()) {
      return only.contains(host.toString());
    }
    return !world.records().policy(PlacementRules.subjectOf(host.toString())).rules().isReserved()
        || guest.stored().map(world.records()::homeOf).equals(Optional.of(host.toString()));
  }

  /** A daemon asks libvirt to run a guest on a host. */
  void isPlaced(Vm guest, FailoverHost host) {
    if (!allows(guest, host)) {
      world.scheduler().fail(Invariant.FORBIDDEN_HOST, guest + " is put on " + host);
    }
    if (world.hosts().stream().anyMatch(it -> !allows(guest, it))) {
      world.count("rules: a restricted guest is placed");
    }
  }

  /** Returns what {@code leasehold check} says of the guests of a host, by the records alone. */
  List<Placement.Choice> forecast(FailoverHost host) {
    FailoverFacts facts =
        world
            .records()
            .run(store ->
                new FailoverFacts(
                    store.records(),
                    store.offers(),
                    store.policies(),
                    member ->
                        world.hosts().stream()
                            .flatMap(it -> it.daemon().stream())
                            .anyMatch(it -> it.watch().member().equals(Optional.of(member))),
                    world.settings().restarts()::rank,
                    world.now()));
    return new FailoverForecast(facts)
        .choices().stream()
            .filter(it -> it.guest().run().machine().equals(host.machine()))
            .toList();
  }

  /** Compares the guests of a dead host with the forecast from before its death. */
  void requireAsForecast(List<Placement.Choice> forecast) {
    for (Placement.Choice choice : forecast) {
      Vm guest = world.guest(choice.subject().uuid());
      Optional<String> found = guest.running().map(it -> it.host().toString());
      Optional<String> target = choice.target().map(GuestStore.Offer::host);
      if (!found.equals(target)) {
        world
            .scheduler()
            .fail(
                Invariant.NOT_AS_FORECAST,
                "%s runs on %s, and not on %s"
                    .formatted(guest, found.orElse("no host"), target.orElse("no host")));
      }
      world.count(
          choice
              .best()
              .map(it ->
                  it.fit().breach().isPresent()
                      ? "forecast: breaks a rule"
                      : "forecast: fails over")
              .orElse("forecast: stays down"));
    }
  }
}
