// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ha.placement.RuleBook.Mate;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.PlacementRules;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Finds the rules that the running guests break, as after a {@code virsh migrate} or a failover,
 * and for each a move that mends it. Leasehold makes no such move by itself. Does no I/O.
 */
public final class BrokenRules {
  /** The ways to mend a rule, the best first. */
  private static final List<Terms> MENDS =
      List.of(new Terms(Terms.Way.LIVE, false, false), new Terms(Terms.Way.COLD, false, false));

  /** The same, and then the ways that break a rule of a group, at least for a moment. */
  private static final List<Terms> ANY_MENDS =
      Stream.concat(MENDS.stream(), MENDS.stream().map(it -> new Terms(it.way(), true, false)))
          .toList();

  private final FailoverFacts facts;
  private final Placement placement;

  /** The problems by the UUIDs of their guests. A guest has only its gravest problem. */
  private final Map<UUID, Problem> problems = new LinkedHashMap<>();

  private BrokenRules(FailoverFacts facts) {
    this.facts = facts;
    this.placement = new Placement(facts);
  }

  /**
   * Returns a problem for each guest that should move. A group that no move can mend now, as while
   * a host is down, gives only a notice.
   */
  public static List<Problem> of(FailoverFacts facts) {
    if (facts.policies().values().stream().allMatch(it -> it.rules().equals(PlacementRules.NONE))) {
      return List.of();
    }
    BrokenRules broken = new BrokenRules(facts);
    facts.running().forEach(broken::checkHost);
    broken.placement.rules().apart().forEach(broken::checkApart);
    broken.placement.rules().together().forEach(broken::checkTogether);
    return List.copyOf(broken.problems.values());
  }

  private void checkHost(GuestRecord guest) {
    Optional<Breach> breach = placement.rules().forbids(Subject.of(guest), guest.run().host());
    if (breach.isPresent() && guest.wish().isEmpty()) {
      Problem problem = problemOf(guest, breach.get().obstacle().cause());
      problems.put(guest.uuid(), mended(problem, guest, ANY_MENDS, _ -> true).orElse(problem));
    }
  }

  private void checkApart(String group, List<Mate> mates) {
    for (List<GuestRecord> together : byHost(mates)) {
      if (together.size() == 1) {
        continue;
      }
      List<Problem> unmended = new ArrayList<>();
      Optional<Problem> mended = Optional.empty();
      for (int i = 0; i < together.size() && mended.isEmpty(); i++) {
        GuestRecord guest = together.get(i);
        Breach breach = new Breach.Apart(group, together.get(i == 0 ? 1 : 0).guest().name());
        unmended.add(problemOf(guest, breach.obstacle().cause()));
        mended = mended(unmended.getLast(), guest, MENDS, _ -> true);
      }
      GuestRecord mover = together.get(mended.isPresent() ? unmended.size() - 1 : 0);
      problems.putIfAbsent(mover.uuid(), mended.orElse(unmended.getFirst().noticeIf(true)));
    }
  }

  private void checkTogether(String group, List<Mate> mates) {
    List<List<GuestRecord>> parts = byHost(mates);
    if (parts.size() < 2) {
      return;
    }
    Map<UUID, Problem> best =
        parts.stream()
            .map(part -> joining(part, parts, group))
            .filter(it -> it.values().stream().allMatch(Problem::needsAttention))
            .findFirst()
            .or(() -> meetingElsewhere(parts, group))
            .orElseGet(() -> joining(parts.getFirst(), parts, group));
    best.forEach(problems::putIfAbsent);
  }

  /** Returns the problems of all guests of a group, if one host could take them all. */
  private Optional<Map<UUID, Problem>> meetingElsewhere(
      List<List<GuestRecord>> parts, String group) {
    List<GuestRecord> all = parts.stream().flatMap(List::stream).toList();
    Optional<Offer> target =
        placement
            .newRound(all, List.of())
            .choose(
                Subject.of(all.getFirst()),
                MENDS.getFirst(),
                host -> all.stream().noneMatch(it -> it.run().machine().equals(host.machine())))
            .target();
    if (target.isEmpty()) {
      return Optional.empty();
    }
    Map<UUID, Problem> found = new LinkedHashMap<>();
    for (GuestRecord guest : all) {
      GuestRecord mate =
          (parts.getFirst().contains(guest) ? parts.getLast() : parts.getFirst()).getFirst();
      mended(awayFrom(mate, guest, group), guest, ANY_MENDS, target.get()::equals)
          .ifPresent(it -> found.put(guest.uuid(), it));
    }
    return found.size() == all.size() ? Optional.of(found) : Optional.empty();
  }

  private static Problem awayFrom(GuestRecord mate, GuestRecord guest, String group) {
    return problemOf(
        guest,
        new Breach.Together(group, mate.guest().name()).obstacle().cause()
            + " on "
            + mate.run().host());
  }

  /** Returns the problems of the guests that would have to join one part of their group. */
  private Map<UUID, Problem> joining(
      List<GuestRecord> part, List<List<GuestRecord>> parts, String group) {
    GuestRecord anchor = part.getFirst();
    Predicate<Offer> isThere = host -> host.machine().equals(anchor.run().machine());
    Map<UUID, Problem> found = new LinkedHashMap<>();
    for (GuestRecord guest :
        parts.stream().filter(it -> !it.equals(part)).flatMap(List::stream).toList()) {
      Problem problem = awayFrom(anchor, guest, group);
      found.put(
          guest.uuid(), mended(problem, guest, MENDS, isThere).orElse(problem.noticeIf(true)));
    }
    return found;
  }

  /**
   * Divides a group by its hosts, the largest part first, and in each part those guests first that
   * are away from home. Returns nothing while a guest of the group is on its way.
   */
  private List<List<GuestRecord>> byHost(List<Mate> mates) {
    List<GuestRecord> guests = mates.stream().map(it -> it.guest().record().orElseThrow()).toList();
    if (guests.stream().anyMatch(it -> !facts.runs(it) || it.wish().isPresent())) {
      return List.of();
    }
    Homes homes = new Homes(facts);
    return guests.stream()
        .sorted(
            Comparator.comparing((GuestRecord it) -> !homes.isAway(it))
                .thenComparing(it -> it.guest().name()))
        .collect(Collectors.groupingBy(it -> it.run().host(), TreeMap::new, Collectors.toList()))
        .values()
        .stream()
        .sorted(
            Comparator.comparingInt((List<GuestRecord> it) -> -it.size())
                .thenComparing(it -> homes.isAway(it.getLast())))
        .toList();
  }

  private static Problem problemOf(GuestRecord guest, String cause) {
    return ProblemKind.RULE_BROKEN
        .ofGuest(guest.guest().name())
        .with(Field.HOST, guest.run().host())
        .because(cause);
  }

  /** Adds the move that mends a problem; empty if no host takes the guest. */
  private Optional<Problem> mended(
      Problem problem, GuestRecord guest, List<Terms> ways, Predicate<Offer> isAllowed) {
    if (!guest.guest().hostBinding().isEmpty()) {
      return Optional.empty();
    }
    for (Terms terms : ways) {
      Placement.Choice choice = placement.choose(guest, terms, isAllowed);
      if (choice.obstacle().isEmpty()) {
        String options =
            (terms.way() == Terms.Way.COLD ? "--cold " : "")
                + (terms.ignoresRules() ? "--ignore-rules" : "");
        return Optional.of(
            problem
                .with(Field.VALUE, choice.target().orElseThrow().host())
                .with(Field.OPTIONS, options.strip()));
      }
    }
    return Optional.empty();
  }
}
