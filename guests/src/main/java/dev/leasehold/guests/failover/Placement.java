// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.guests.failover.GuestStore.Offer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Chooses a new host for each guest that leaves its present host. The failover check, a real
 * failover and a drain all use this choice.
 *
 * <p>The guests are placed one by one, in the order of a failover. A host can take a guest if it is
 * neither paused nor drained, has checked the guest and found no obstacle, and still has room for
 * it. Among those hosts, the guest goes to the one with the fewest guests of its group, and then to
 * the one with the most free memory. Does no I/O. Immutable.
 */
public final class Placement {
  /** The most groups of hosts for which an obstacle names what they lack. */
  private static final int MOST_CAUSES = 3;

  /** An obstacle names at most this many hosts with the same cause. */
  private static final int MOST_HOSTS = 3;

  private static final FailoverObstacle UNCHECKED =
      new FailoverObstacle(
          "the guest has not been checked yet",
          "wait some seconds; if that does not help, run \"leasehold status\" there");

  static final FailoverObstacle NO_HOST =
      new FailoverObstacle(
          "no other host is available",
          "another host must be up, have HA on, and be neither drained nor paused");

  /**
   * The choice for one guest. It has either a target or an obstacle.
   *
   * @param target the offer of the host that takes the guest
   * @param obstacle why no host takes the guest
   * @param isPending whether the guest has no target, and a host has yet to check it
   * @param isBesideMate whether the target has another guest of this guest's group
   */
  public record Choice(
      GuestRecord guest,
      Optional<Offer> target,
      Optional<FailoverObstacle> obstacle,
      boolean isPending,
      boolean isBesideMate) {
    static Choice nowhere(GuestRecord guest, FailoverObstacle obstacle, boolean isPending) {
      return new Choice(guest, Optional.empty(), Optional.of(obstacle), isPending, false);
    }
  }

  /** A group of guests that are kept apart, on one host. */
  private record Group(String name, String machine) {}

  private final FailoverFacts facts;
  private final List<Offer> takers;

  /** How many guests of each group run on each host. */
  private final Map<Group, Integer> mates = new HashMap<>();

  /** Creates the placement for the cluster as it is at one moment. */
  public Placement(FailoverFacts facts) {
    this.facts = facts;
    this.takers =
        facts.liveOffers().stream()
            .filter(offer -> takesGuests(facts.policyOf(offer.machine()), facts))
            .toList();
    for (GuestRecord guest : facts.running()) {
      groupOn(guest, guest.run().machine()).ifPresent(it -> mates.merge(it, 1, Integer::sum));
    }
  }

  static boolean takesGuests(Policy host, FailoverFacts facts) {
    return !host.drained() && host.pauseAt(facts.now()).isEmpty();
  }

  private Optional<Group> groupOn(GuestRecord guest, String machine) {
    String name = facts.policyOf(guest).apart();
    return name.isEmpty() ? Optional.empty() : Optional.of(new Group(name, machine));
  }

  /** Places all guests that run on a machine, with or without HA, as a drain of it needs. */
  public List<Choice> ofHost(String machine) {
    return of(facts.running().stream().filter(it -> it.run().machine().equals(machine)).toList());
  }

  /**
   * Places guests that leave their hosts at the same time. This does not ask whether a guest may
   * leave: {@link FailoverForecast} knows what binds a guest to its host.
   *
   * @return a choice for each guest, in the order of a failover
   */
  public List<Choice> of(Collection<GuestRecord> guests) {
    Round round = new Round();
    List<Choice> choices = new ArrayList<>();
    for (GuestRecord guest : guests.stream().sorted(FailoverFacts.order(facts.rank())).toList()) {
      choices.add(round.place(guest));
    }
    return choices;
  }

  /** Returns the huge pages that a guest takes, as its own host has published them. */
  Optional<HugePages> hugePagesOf(GuestRecord guest) {
    return facts.offerOf(guest.run().machine()).flatMap(it -> it.verdicts().hugePages(guest));
  }

  /** What the hosts have taken so far in one placement. */
  private final class Round {
    private final Map<String, Room> rooms = new HashMap<>();
    private final Map<Group, Integer> groups = new HashMap<>(mates);

    Choice place(GuestRecord guest) {
      Optional<HugePages> pages = hugePagesOf(guest);
      List<Offer> others =
          takers.stream().filter(host -> !host.machine().equals(guest.run().machine())).toList();
      Optional<Offer> best =
          others.stream()
              .filter(host -> obstacle(guest, pages, host).isEmpty())
              .min(
                  Comparator.<Offer>comparingInt(host -> matesOn(guest, host))
                      .thenComparingLong(host -> -room(host).memory()));
      if (best.isEmpty()) {
        return Choice.nowhere(
            guest,
            others.isEmpty() ? NO_HOST : summary(others, host -> obstacle(guest, pages, host)),
            others.stream().anyMatch(host -> !host.verdicts().hasChecked(guest)));
      }
      Offer target = best.get();
      boolean isBesideMate = matesOn(guest, target) > 0;
      rooms.put(target.machine(), room(target).less(guest.guest().memory(), pages));
      groupOn(guest, target.machine()).ifPresent(group -> groups.merge(group, 1, Integer::sum));
      return new Choice(guest, best, Optional.empty(), false, isBesideMate);
    }

    private Room room(Offer host) {
      return rooms.getOrDefault(host.machine(), host.room());
    }

    private int matesOn(GuestRecord guest, Offer host) {
      return groupOn(guest, host.machine()).map(group -> groups.getOrDefault(group, 0)).orElse(0);
    }

    private Optional<FailoverObstacle> obstacle(
        GuestRecord guest, Optional<HugePages> pages, Offer host) {
      if (!host.verdicts().hasChecked(guest)) {
        return Optional.of(UNCHECKED);
      }
      return host.verdicts()
          .obstacle(guest)
          .or(() -> room(host).lacks(guest.guest().memory(), pages));
    }
  }

  /** Combines the obstacles of several hosts into one: {@code on kvm2, kvm3: ...; on kvm4: ...}. */
  private static FailoverObstacle summary(
      List<Offer> hosts, Function<Offer, Optional<FailoverObstacle>> obstacleOf) {
    Map<FailoverObstacle, List<String>> names = new LinkedHashMap<>();
    for (Offer host : hosts) {
      obstacleOf
          .apply(host)
          .ifPresent(it -> names.computeIfAbsent(it, _ -> new ArrayList<>()).add(host.host()));
    }
    String cause =
        names.entrySet().stream()
            .limit(MOST_CAUSES)
            .map(entry -> "on " + listed(entry.getValue()) + ": " + entry.getKey().cause())
            .collect(Collectors.joining("; "));
    String remedy =
        names.keySet().stream()
            .limit(MOST_CAUSES)
            .map(FailoverObstacle::remedy)
            .filter(text -> !text.isEmpty())
            .distinct()
            .collect(Collectors.joining("; or "));
    return new FailoverObstacle(
        cause + (names.size() > MOST_CAUSES ? "; the other hosts have obstacles too" : ""), remedy);
  }

  /** Lists a few names, and counts the rest. */
  public static String listed(List<String> names) {
    return names.size() <= MOST_HOSTS
        ? String.join(", ", names)
        : "%s and %d more"
            .formatted(String.join(", ", names.subList(0, MOST_HOSTS)), names.size() - MOST_HOSTS);
  }
}
