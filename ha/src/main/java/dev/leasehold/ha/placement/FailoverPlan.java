// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.placement.Placement.Choice;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Verdicts;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * This host's part of the {@link Placement} of the guests that are lost. It makes a failover end as
 * the failover check has predicted, although the hosts do not talk to each other.
 *
 * <p>A host does not wait for the chosen host of a guest. It takes any guest, unless that would use
 * up memory which the placement has given to another guest here. So a slow host delays little, and
 * a small guest does not take the only host on which a later guest could run. Not thread-safe.
 */
public final class FailoverPlan {
  private final FailoverFacts facts;
  private final Placement placement;
  private final String machine;
  private final Set<UUID> known = new HashSet<>();
  private final Map<UUID, Choice> choices = new HashMap<>();

  /** Places those of the lost guests that no rule keeps from a failover. */
  public FailoverPlan(FailoverFacts facts, List<GuestRecord> lost, String machine) {
    this.facts = facts;
    this.placement = new Placement(facts);
    this.machine = machine;
    lost.forEach(guest -> known.add(guest.uuid()));
    List<GuestRecord> leaving =
        lost.stream()
            .filter(guest -> FailoverForecast.obstacleAtSource(guest, true, facts).isEmpty())
            .toList();
    placement.of(leaving).forEach(choice -> choices.put(choice.guest().uuid(), choice));
  }

  /** Whether the plan was made with this guest. */
  public boolean covers(GuestRecord guest) {
    return known.contains(guest.uuid());
  }

  /** Forgets the guests that are no longer lost. */
  public void retain(Set<UUID> lost) {
    known.retainAll(lost);
    choices.keySet().retainAll(lost);
  }

  private boolean targetsThisHost(Choice choice) {
    return choice.target().filter(host -> host.machine().equals(machine)).isPresent();
  }

  /**
   * The guests for which this host reserves memory while it considers a guest that the placement
   * has not given to it.
   */
  private List<GuestRecord> expected(GuestRecord guest, Predicate<GuestRecord> waits) {
    Choice own = choices.get(guest.uuid());
    return own != null && targetsThisHost(own)
        ? List.of()
        : choices.values().stream()
            .filter(this::targetsThisHost)
            .map(Choice::guest)
            .filter(waits)
            .toList();
  }

  /**
   * Whether a guest would take memory that this host keeps for other guests.
   *
   * @param room the free memory of this host, in MiB
   * @param waits whether a guest still waits, and may yet be started here
   */
  public boolean takesReservedRoom(GuestRecord guest, long room, Predicate<GuestRecord> waits) {
    List<GuestRecord> expected = expected(guest, waits);
    long reserved = expected.stream().mapToLong(it -> it.guest().memory()).sum();
    return (reserved > 0 && guest.guest().memory() > Math.max(0, room - reserved))
        || (hasHugePages(guest) && expected.stream().anyMatch(this::hasHugePages));
  }

  /**
   * Whether the placement has chosen another host, and either the guest's network has no carrier on
   * this host, or this host has a doubt and the chosen host has none.
   */
  public boolean isLastChoice(GuestRecord guest) {
    Choice choice = choices.get(guest.uuid());
    Verdicts own = facts.offerOf(machine).map(Offer::verdicts).orElse(Verdicts.NONE);
    return choice != null
        && choice.target().isPresent()
        && !targetsThisHost(choice)
        && (own.deadLink(guest).isPresent()
            || (own.doubt(guest).isPresent() && choice.doubt().isEmpty()));
  }

  private boolean hasHugePages(GuestRecord guest) {
    return placement.hugePagesOf(guest).isPresent();
  }

  /**
   * Whether a guest would share this host with another guest of its group, although it may find a
   * better host.
   *
   * @param here the guests that run on this host, or are being started on it
   */
  public boolean sharesHostWithGroup(
      GuestRecord guest, Stream<GuestRecord> here, Predicate<GuestRecord> waits) {
    String group = facts.policyOf(guest).apart();
    Choice own = choices.get(guest.uuid());
    if (group.isEmpty() || (own != null && targetsThisHost(own) && own.isBesideMate())) {
      return false;
    }
    return Stream.concat(here, expected(guest, waits).stream())
        .anyMatch(
            it -> !it.uuid().equals(guest.uuid()) && facts.policyOf(it).apart().equals(group));
  }
}
