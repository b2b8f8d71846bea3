// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.CountedRestart.Death;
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
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Chooses a host for each guest that needs one. The failover check, a real failover, a drain and a
 * start by hand all use this choice.
 *
 * <p>The guests are placed one by one, in the order of a failover. A host can take a guest if it is
 * neither paused nor drained, has a libvirt that works, has checked the guest and found no veto,
 * and still has room for it. Among those hosts, the guest goes to one with the least {@link
 * Drawbacks}, then to its home, and then to the one with the most free memory. Does no I/O.
 * Immutable.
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
          "another host must be up, and be neither drained nor paused");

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

  /**
   * What speaks against a host that can take a guest, the gravest first.
   *
   * @param isFlapping whether the host has died more than once within an hour
   * @param mates how many guests of the guest's group the host has
   */
  private record Drawbacks(boolean hasDoubt, boolean lacksCarrier, boolean isFlapping, int mates) {
    static final Comparator<Drawbacks> LEAST_FIRST =
        Comparator.comparing(Drawbacks::hasDoubt)
            .thenComparing(Drawbacks::lacksCarrier)
            .thenComparing(Drawbacks::isFlapping)
            .thenComparingInt(Drawbacks::mates);
  }

  private final FailoverFacts facts;
  private final Map<String, Set<Death>> deaths;
  private final List<Offer> takers;

  /** How many guests of each group run or start on each host. */
  private final Map<Group, Integer> mates = new HashMap<>();

  /** Creates the placement for the cluster as it is at one moment. */
  public Placement(FailoverFacts facts) {
    this.facts = facts;
    this.takers =
        facts.liveOffers().stream()
            .filter(offer -> takesGuests(facts.policyOf(offer.machine()), facts))
            .toList();
    this.deaths = facts.recentDeaths();
    facts
        .guestsByMachine()
        .forEach((machine, guests) -> guests.forEach(it -> countMate(mates, it, machine)));
  }

  private void countMate(Map<Group, Integer> counts, GuestRecord guest, String machine) {
    String group = facts.policyOf(guest).rules().apart();
    if (!group.isEmpty()) {
      counts.merge(new Group(group, machine), 1, Integer::sum);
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
    Round round = new Round();
    List<Choice> choices = new ArrayList<>();
    for (GuestRecord guest : guests.stream().sorted(FailoverFacts.order(facts.rank())).toList()) {
      Choice choice = round.choose(guest, _ -> true);
      round.take(choice);
      choices.add(choice);
    }
    return choices;
  }

  /** Begins a placement in which the caller chooses a host for one guest after the other. */
  public Round newRound() {
    return new Round();
  }

  /** Returns the deaths of a machine in the last hour. */
  Set<Death> deathsOf(String machine) {
    return deaths.getOrDefault(machine, Set.of());
  }

  /**
   * Chooses the host on which a person's start puts a guest that runs nowhere. That is its last
   * host, unless that is unable or flapping. No host checks a stopped guest in advance, so a host
   * that has not checked the guest is a candidate too, after those that have.
   */
  public Choice forStart(GuestRecord guest) {
    Round round = new Round();
    Predicate<TargetHost> isLast = host -> host.offer.machine().equals(guest.run().machine());
    boolean isBound = !guest.guest().hostBinding().isEmpty();
    return round.hosts.stream()
        .filter(host -> host.offer.obstacle().isEmpty())
        .filter(host -> host.room.lacks(guest.guest().memory(), hugePagesOf(guest)).isEmpty())
        .filter(isLast.or(host -> !isBound && host.offer.verdicts().obstacle(guest).isEmpty()))
        .min(
            Comparator.<TargetHost, Boolean>comparing(host -> isFlapping(host.offer))
                .thenComparing(host -> !isLast.test(host))
                .thenComparing(host -> host.isPending(guest))
                .thenComparing(round.bestFirst(guest)))
        .map(host -> new Choice(guest, Optional.of(host.offer), Optional.empty(), false, false))
        .orElseGet(() -> round.choose(guest, _ -> true));
  }

  private boolean isFlapping(Offer host) {
    return deathsOf(host.machine()).size() > 1;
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

    private Round() {}

    /** Chooses a guest's target among the allowed hosts. Only {@link #take} uses up its room. */
    public Choice choose(GuestRecord guest, Predicate<Offer> isAllowed) {
      return choose(guest, guest.guest().memory(), isAllowed);
    }

    /** Chooses a target that has at least so many MiB left, whatever the guest declares. */
    public Choice choose(GuestRecord guest, long memory, Predicate<Offer> isAllowed) {
      Optional<HugePages> pages = hugePagesOf(guest);
      String group = facts.policyOf(guest).rules().apart();
      List<TargetHost> others = othersFor(guest);
      Comparator<TargetHost> order = bestFirst(guest);
      TargetHost best = null;
      for (TargetHost host : others) {
        // The search for an obstacle comes last, because it costs most.
        if ((best == null || order.compare(host, best) < 0)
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
      countMate(groups, guest, machine);
    }

    /**
     * Takes from each host's room the guests that its offer does not count yet. A host publishes
     * its room only some time after a start or an arrival, but the records show those at once.
     *
     * @param unrecorded for each host name, the MiB of further guests that no record counts there
     */
    void reserveUnpublished(Map<String, Long> unrecorded) {
      Map<String, List<GuestRecord>> guests = facts.guestsByMachine();
      for (Offer offer : takers) {
        long recorded =
            guests.getOrDefault(offer.machine(), List.of()).stream()
                .mapToLong(it -> it.guest().memory())
                .sum();
        long all = recorded + unrecorded.getOrDefault(offer.host(), 0L);
        reserve(offer.machine(), Math.max(0, all - offer.room().committed()));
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

    /**
     * Returns the machines that can take a guest and have lesser drawbacks than the given one. If
     * that one cannot take the guest, those are all that can.
     */
    List<String> betterThan(String machine, GuestRecord guest) {
      Optional<HugePages> pages = hugePagesOf(guest);
      List<TargetHost> able =
          othersFor(guest).stream()
              .filter(host -> host.obstacle(guest, guest.guest().memory(), pages).isEmpty())
              .toList();
      Optional<TargetHost> given =
          able.stream().filter(host -> host.offer.machine().equals(machine)).findFirst();
      Comparator<TargetHost> order = byDrawbacks(guest);
      return able.stream()
          .filter(host -> given.isEmpty() || order.compare(host, given.get()) < 0)
          .map(host -> host.offer.machine())
          .toList();
    }

    private List<TargetHost> othersFor(GuestRecord guest) {
      return othersThan.computeIfAbsent(
          guest.run().machine(),
          own -> hosts.stream().filter(host -> !host.offer.machine().equals(own)).toList());
    }

    private Comparator<TargetHost> bestFirst(GuestRecord guest) {
      String home = Home.nameOf(guest, facts.policyOf(guest));
      return byDrawbacks(guest)
          .thenComparing(host -> !host.offer.host().equalsIgnoreCase(home))
          .thenComparingLong(host -> -host.room.memory());
    }

    private Comparator<TargetHost> byDrawbacks(GuestRecord guest) {
      String group = facts.policyOf(guest).rules().apart();
      return Comparator.comparing(
          host ->
              new Drawbacks(
                  host.doubt(guest).isPresent(),
                  host.offer.verdicts().deadLink(guest).isPresent(),
                  isFlapping(host.offer),
                  groupMembersOn(host, group)),
          Drawbacks.LEAST_FIRST);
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
