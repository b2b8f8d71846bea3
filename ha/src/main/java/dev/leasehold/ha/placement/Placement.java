// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.HugePages;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Policy;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Chooses a new host for each guest that leaves its present host. The failover check, a real
 * failover and a drain all use this choice.
 *
 * <p>The guests are placed one by one, in the order of a failover. A host can take a guest if it is
 * neither paused nor drained, has a libvirt that works, has checked the guest and found no veto,
 * and still has room for it. Among those hosts, the guest goes to the one with the fewest guests of
 * its group, and then to the one with the most free memory. A host on which the guest's network has
 * no carrier comes after those, and a host with a doubt is the last choice. Does no I/O. Immutable.
 */
public final class Placement {
  /** The most groups of hosts for which an obstacle names what they lack. */
  private static final int MAX_CAUSES = 3;

  /** An obstacle names at most this many hosts with the same cause. */
  private static final int MAX_HOSTS = 3;

  private static final FailoverObstacle UNCHECKED =
      new FailoverObstacle(
          "the guest has not been checked yet",
          "wait some seconds; if that does not help, run \"leasehold status\" there");

  public static final FailoverObstacle NO_HOST =
      new FailoverObstacle(
          "no other host is available",
          "another host must be up, have HA on, and be neither drained nor paused");

  /**
   * The choice for one guest. It has a target or an obstacle, or both if its target has a doubt.
   *
   * @param target the offer of the host that takes the guest
   * @param obstacle why no host is sure to take the guest
   * @param isPending whether the guest has an obstacle, and a host has yet to check it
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

    /** Says why the guest may not start although it has a target. */
    public Optional<FailoverObstacle> doubt() {
      return obstacle.filter(_ -> target.isPresent());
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
      String group = facts.policyOf(guest).apart();
      if (!group.isEmpty()) {
        mates.merge(new Group(group, guest.run().machine()), 1, Integer::sum);
      }
    }
  }

  public static boolean takesGuests(Policy host, FailoverFacts facts) {
    return !host.drained() && host.pauseAt(facts.now()).isEmpty();
  }

  /**
   * Places guests that leave their hosts at the same time. This does not ask whether a guest may
   * leave: {@link FailoverForecast} knows what binds a guest to its host.
   *
   * @return a choice for each guest, in the order of a failover
   */
  public List<Choice> of(Collection<GuestRecord> guests) {
    Round round = new Round(false);
    List<Choice> choices = new ArrayList<>();
    for (GuestRecord guest : guests.stream().sorted(FailoverFacts.order(facts.rank())).toList()) {
      Choice choice = round.choose(guest, _ -> true);
      round.take(choice);
      choices.add(choice);
    }
    return choices;
  }

  /**
   * Begins the placement of a drain, which goes through the guests itself. A guest's home counts
   * for more than free memory here. In a failover it does not, because no host waits for another.
   */
  public Round newRound() {
    return new Round(true);
  }

  /**
   * Chooses the host on which a person's start puts a guest that runs nowhere. That is its last
   * host if possible. If no other host has checked the guest, it is the one with the most room.
   */
  public Choice forStart(GuestRecord guest) {
    Choice checked = newRound().choose(guest, _ -> true);
    List<Offer> able =
        takers.stream()
            .filter(it -> it.obstacle().isEmpty())
            .filter(it -> it.room().lacks(guest.guest().memory(), Optional.empty()).isEmpty())
            .toList();
    return able.stream()
        .filter(it -> it.machine().equals(guest.run().machine()))
        .findFirst()
        .or(checked::target)
        .or(
            () ->
                able.stream()
                    .filter(it -> !it.verdicts().hasChecked(guest))
                    .max(Comparator.comparingLong(it -> it.room().memory())))
        .map(it -> new Choice(guest, Optional.of(it), Optional.empty(), false, false))
        .orElse(checked);
  }

  /** Returns the huge pages that a guest takes, as its own host has published them. */
  Optional<HugePages> hugePagesOf(GuestRecord guest) {
    return facts.offerOf(guest.run().machine()).flatMap(it -> it.verdicts().hugePages(guest));
  }

  /** A host that takes guests, with the room that it has left in one placement. */
  private static final class TargetHost {
    private final Offer offer;
    private MemoryCapacity room;

    TargetHost(Offer offer) {
      this.offer = offer;
      this.room = offer.room();
    }

    Optional<FailoverObstacle> obstacle(GuestRecord guest, long memory, Optional<HugePages> pages) {
      if (offer.obstacle().isPresent()) {
        return offer.obstacle();
      }
      if (isPending(guest)) {
        return Optional.of(UNCHECKED);
      }
      if (offer.verdicts().isArriving(guest)) {
        return Optional.empty();
      }
      return offer.verdicts().obstacle(guest).or(() -> room.lacks(memory, pages));
    }

    Optional<FailoverObstacle> doubt(GuestRecord guest) {
      return offer.verdicts().doubt(guest);
    }

    /** Whether the host may take the guest once it has checked it. */
    boolean isPending(GuestRecord guest) {
      return offer.obstacle().isEmpty() && !offer.verdicts().hasChecked(guest);
    }
  }

  /** What the hosts have taken so far in one placement. Not thread-safe. */
  public final class Round {
    private final List<TargetHost> hosts = takers.stream().map(TargetHost::new).toList();
    private final Map<Group, Integer> groups = new HashMap<>(mates);

    /** The hosts to which the guests of a machine may go, by the id of that machine. */
    private final Map<String, List<TargetHost>> othersThan = new HashMap<>();

    private final boolean prefersHomes;

    private Round(boolean prefersHomes) {
      this.prefersHomes = prefersHomes;
    }

    /** Chooses a guest's target among the allowed hosts. Only {@link #take} uses up its room. */
    public Choice choose(GuestRecord guest, Predicate<Offer> isAllowed) {
      return choose(guest, guest.guest().memory(), isAllowed);
    }

    /** Chooses a target that has at least so many MiB left, whatever the guest declares. */
    public Choice choose(GuestRecord guest, long memory, Predicate<Offer> isAllowed) {
      Optional<HugePages> pages = hugePagesOf(guest);
      String group = facts.policyOf(guest).apart();
      List<TargetHost> others =
          othersThan.computeIfAbsent(
              guest.run().machine(),
              own -> hosts.stream().filter(host -> !host.offer.machine().equals(own)).toList());
      TargetHost best = null;
      for (TargetHost host : others) {
        // The search for an obstacle comes last, because it costs most.
        if ((best == null || isBetter(host, best, guest, group))
            && isAllowed.test(host.offer)
            && host.obstacle(guest, memory, pages).isEmpty()) {
          best = host;
        }
      }
      Optional<Offer> target = Optional.ofNullable(best).map(host -> host.offer);
      boolean isBesideMate = best != null && groupMembersOn(best, group) > 0;
      if (best != null && best.doubt(guest).isEmpty()) {
        return new Choice(guest, target, Optional.empty(), false, isBesideMate);
      }
      FailoverObstacle obstacle =
          others.isEmpty()
              ? NO_HOST
              : summary(
                  others, host -> host.obstacle(guest, memory, pages).or(() -> host.doubt(guest)));
      boolean isPending = others.stream().anyMatch(host -> host.isPending(guest));
      return new Choice(guest, target, Optional.of(obstacle), isPending, isBesideMate);
    }

    /** Counts a guest as running on its target, if it has one. */
    public void take(Choice choice) {
      if (choice.target().isEmpty()) {
        return;
      }
      GuestRecord guest = choice.guest();
      String machine = choice.target().get().machine();
      if (!choice.target().get().verdicts().isArriving(guest)) {
        reserve(machine, guest.guest().memory(), hugePagesOf(guest));
      }
      String group = facts.policyOf(guest).apart();
      if (!group.isEmpty()) {
        groups.merge(new Group(group, machine), 1, Integer::sum);
      }
    }

    /** Takes so many MiB of a machine's room, for a guest without a record. */
    public void reserve(String machine, long memory) {
      reserve(machine, memory, Optional.empty());
    }

    private void reserve(String machine, long memory, Optional<HugePages> pages) {
      for (TargetHost host : hosts) {
        if (host.offer.machine().equals(machine)) {
          host.room = host.room.less(memory, pages);
        }
      }
    }

    /** Returns the offers of the hosts that take guests, each with the room that it has left. */
    public List<Offer> offers() {
      return hosts.stream().map(host -> host.offer.withRoom(host.room)).toList();
    }

    private boolean isBetter(TargetHost host, TargetHost than, GuestRecord guest, String group) {
      boolean isSure = host.doubt(guest).isEmpty();
      if (isSure != than.doubt(guest).isEmpty()) {
        return isSure;
      }
      boolean isConnected = host.offer.verdicts().deadLink(guest).isEmpty();
      if (isConnected != than.offer.verdicts().deadLink(guest).isEmpty()) {
        return isConnected;
      }
      int moreMates = groupMembersOn(host, group) - groupMembersOn(than, group);
      if (moreMates == 0 && prefersHomes && isHome(host, guest) != isHome(than, guest)) {
        return isHome(host, guest);
      }
      return moreMates == 0 ? host.room.memory() > than.room.memory() : moreMates < 0;
    }

    private boolean isHome(TargetHost host, GuestRecord guest) {
      return host.offer.host().equalsIgnoreCase(Home.nameOf(guest, facts.policyOf(guest)));
    }

    private int groupMembersOn(TargetHost host, String group) {
      return group.isEmpty() ? 0 : groups.getOrDefault(new Group(group, host.offer.machine()), 0);
    }
  }

  /** Combines the obstacles of several hosts into one: {@code on kvm2, kvm3: ...; on kvm4: ...}. */
  private static FailoverObstacle summary(
      List<TargetHost> hosts, Function<TargetHost, Optional<FailoverObstacle>> obstacleOf) {
    Map<FailoverObstacle, List<String>> names = new LinkedHashMap<>();
    for (TargetHost host : hosts) {
      obstacleOf
          .apply(host)
          .ifPresent(
              it -> names.computeIfAbsent(it, _ -> new ArrayList<>()).add(host.offer.host()));
    }
    String cause =
        names.entrySet().stream()
            .limit(MAX_CAUSES)
            .map(entry -> "on " + listed(entry.getValue()) + ": " + entry.getKey().cause())
            .collect(Collectors.joining("; "));
    String remedy =
        names.keySet().stream()
            .limit(MAX_CAUSES)
            .map(FailoverObstacle::remedy)
            .filter(text -> !text.isEmpty())
            .distinct()
            .collect(Collectors.joining("; or "));
    return new FailoverObstacle(
        cause + (names.size() > MAX_CAUSES ? "; the other hosts have obstacles too" : ""), remedy);
  }

  /** Lists a few names, and counts the rest. */
  public static String listed(List<String> names) {
    return names.size() <= MAX_HOSTS
        ? String.join(", ", names)
        : "%s and %d more"
            .formatted(String.join(", ", names.subList(0, MAX_HOSTS)), names.size() - MAX_HOSTS);
  }
}
