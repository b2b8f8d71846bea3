// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.placement.Placement.Choice;
import dev.leasehold.ha.record.CountedRestart.Death;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;

/**
 * One host's view of the {@link Placement} of the guests that are lost. It makes a failover end as
 * the failover check has forecast, although the hosts do not talk to each other.
 *
 * <p>Nobody keeps or publishes a plan. Each host makes it anew from the store, also in the middle
 * of a failover, and gets the same targets: the guests that were restarted already count for the
 * choice of a host only from their place in the order on, however soon they have started. A plan
 * only says who goes first. Safety does not depend on it. Immutable.
 */
public final class FailoverPlan {
  /**
   * Another host's first right to a guest.
   *
   * @param host the name of the guest's target
   * @param turns 1 if this host is next after the target, and 2 if a better host is next
   */
  public record Precedence(String host, int turns) {}

  private final Placement placement;
  private final ToIntFunction<String> rank;
  private final Map<UUID, Precedence> precedences = new HashMap<>();

  /** The guests whose target is this host. */
  private final List<GuestRecord> own = new ArrayList<>();

  /**
   * Places those of the lost guests that no rule keeps from a failover.
   *
   * @param machine the id of this host
   */
  public FailoverPlan(FailoverFacts facts, List<GuestRecord> lost, String machine) {
    this.placement = new Placement(facts);
    // Ranking matches patterns, which is slow.
    Map<String, Integer> ranks = new ConcurrentHashMap<>();
    this.rank = name -> ranks.computeIfAbsent(name, facts.rank()::applyAsInt);
    List<GuestRecord> leaving = new ArrayList<>();
    List<GuestRecord> ahead = restartedAfter(lost, facts);
    for (GuestRecord guest : lost) {
      Optional<Offer> starter = facts.starterOf(guest);
      if (starter.isPresent()) {
        ahead.add(guest);
        if (!starter.get().machine().equals(machine)) {
          precedences.put(guest.uuid(), new Precedence(starter.get().host(), 1));
        }
      } else if (FailoverForecast.obstacleAtSource(guest, true, facts).isEmpty()) {
        leaving.add(guest);
      }
    }
    Comparator<GuestRecord> order = FailoverFacts.order(rank);
    leaving.sort(order);
    Queue<GuestRecord> early = new ArrayDeque<>(ahead.stream().sorted(order).toList());
    Placement.Round round = placement.newRound(leaving, ahead);
    for (GuestRecord guest : leaving) {
      while (!early.isEmpty() && order.compare(early.element(), guest) < 0) {
        round.pass(early.remove());
      }
      Choice choice = round.choose(Subject.of(guest), Terms.FAILOVER, _ -> true);
      choice.target().ifPresent(it -> note(guest, it, machine, round));
      round.take(choice);
    }
  }

  /** Returns the running guests whose last restart was due to the same deaths as these losses. */
  private static List<GuestRecord> restartedAfter(List<GuestRecord> lost, FailoverFacts facts) {
    Set<Death> deaths =
        lost.stream().flatMap(it -> Death.of(it.run()).stream()).collect(Collectors.toSet());
    return facts.running().stream()
        .filter(it -> !it.restarts().isEmpty())
        .filter(it -> it.restarts().getLast().death().filter(deaths::contains).isPresent())
        .collect(Collectors.toCollection(ArrayList::new));
  }

  private void note(GuestRecord guest, Offer target, String machine, Placement.Round round) {
    if (target.machine().equals(machine)) {
      own.add(guest);
      return;
    }
    List<String> better = round.betterThan(machine, Subject.of(guest));
    // After a failed start, a host that is as good as the target does not wait for another attempt.
    if (!guest.hasRestartAttempt() || !better.isEmpty()) {
      boolean isNext = better.stream().allMatch(target.machine()::equals);
      precedences.put(guest.uuid(), new Precedence(target.host(), isNext ? 1 : 2));
    }
  }

  /** Returns the host that goes first; empty if this host need not wait for another. */
  public Optional<Precedence> precedence(GuestRecord guest) {
    return Optional.ofNullable(precedences.get(guest.uuid()));
  }

  /**
   * Whether a guest's own host has lost its first right, because a rule forbids it the guest, or
   * because it has died once more within an hour. A host without a watchdog keeps that right after
   * its deaths, because the others could not start the guest.
   */
  public boolean shunsOwnHost(GuestRecord lost) {
    if (placement.rules().forbids(Subject.of(lost), lost.run().host()).isPresent()) {
      return true;
    }
    return lost.run().watchdog()
        && Death.of(lost.run())
            .filter(last -> !Set.of(last).containsAll(placement.deathsOf(last.machine())))
            .isPresent();
  }

  /**
   * Whether a guest whose target is not this host would take memory that this host keeps for its
   * own part of the plan. Nothing is kept for a later group of {@code restart_first}, because the
   * guest needs that memory if its target fails to start it.
   *
   * @param room the free memory of this host, in MiB
   * @param waits whether a guest still waits, and may yet be started here
   */
  public boolean takesReservedRoom(GuestRecord guest, long room, Predicate<GuestRecord> waits) {
    if (own.stream().anyMatch(it -> it.uuid().equals(guest.uuid()))) {
      return false;
    }
    int group = rank.applyAsInt(guest.guest().name());
    List<GuestRecord> expected =
        own.stream()
            .filter(waits)
            .filter(it -> rank.applyAsInt(it.guest().name()) <= group)
            .toList();
    long reserved = expected.stream().mapToLong(it -> it.guest().memory()).sum();
    return (reserved > 0 && guest.guest().memory() > Math.max(0, room - reserved))
        || (hasHugePages(guest) && expected.stream().anyMatch(this::hasHugePages));
  }

  private boolean hasHugePages(GuestRecord guest) {
    return placement.hugePagesOf(guest).isPresent();
  }
}
