// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Rules that no placement can keep, even if all hosts are up and have room. Groups are checked one
 * by one, so a contradiction that runs through several groups that stay apart is missed.
 *
 * @param group the group whose rule cannot be kept
 * @param guests the names of the guests that are involved, sorted
 * @param extent how many guests cannot keep the rule, which tells whether a change makes it worse
 */
public record Contradiction(Kind kind, String group, List<String> guests, int extent) {
  /** The ways in which rules contradict each other. */
  public enum Kind {
    /** Two guests of a group that stays together are also to stay apart. */
    TOGETHER_AND_APART,
    /** No host is allowed for all guests of a group that stays together. */
    NO_COMMON_HOST,
    /** Some guests of a group that stays apart are allowed on fewer hosts than they are. */
    TOO_FEW_HOSTS
  }

  /** Says what is wrong, for people. */
  public String message() {
    String names = Placement.listed(guests);
    return switch (kind) {
      case TOGETHER_AND_APART ->
          "guests %s would have to stay both apart, and together in group %s"
              .formatted(names, group);
      case NO_COMMON_HOST ->
          "guests %s are to stay together in group %s, but no host is allowed for all of them"
              .formatted(names, group);
      case TOO_FEW_HOSTS ->
          "the %d guests %s are to stay apart in group %s, but fewer hosts are allowed for them"
              .formatted(guests.size(), names, group);
    };
  }

  /**
   * Returns a contradiction that a change of the rules would bring. One that has come otherwise, as
   * by the retirement of a host, does not forbid a change. Does no I/O.
   *
   * @param changed the guest whose rules change, which need not have a record
   */
  public static Optional<Contradiction> broughtBy(
      FailoverFacts before, FailoverFacts after, Optional<Subject> changed) {
    List<Contradiction> old = all(before, changed);
    return all(after, changed).stream()
        .filter(it ->
            old.stream()
                .noneMatch(known ->
                    known.kind == it.kind
                        && known.group.equals(it.group)
                        && known.extent >= it.extent))
        .findFirst();
  }

  private static List<Contradiction> all(FailoverFacts facts, Optional<Subject> changed) {
    RuleBook book = new RuleBook(facts);
    Map<UUID, Subject> known = new HashMap<>();
    changed.ifPresent(it -> known.put(it.uuid(), it));
    facts.records().stream()
        .filter(GuestRecord::isListed)
        .forEach(it -> known.put(it.uuid(), Subject.of(it)));
    List<Subject> guests =
        known.values().stream().sorted(Comparator.comparing(Subject::name)).toList();
    // A host that was reinstalled has two offers, which may spell its name differently.
    Set<String> hosts = new TreeSet<>(String.CASE_INSENSITIVE_ORDER);
    facts.offers().stream().map(Offer::host).forEach(hosts::add);
    Map<Subject, List<String>> allowed = new HashMap<>();
    for (Subject guest : guests) {
      allowed.put(guest, hosts.stream().filter(it -> book.forbids(guest, it).isEmpty()).toList());
    }
    List<Contradiction> found = new ArrayList<>();
    groups(guests, it -> book.of(it).together())
        .forEach((group, mates) -> {
          groups(mates, it -> book.of(it).apart())
              .values()
              .forEach(both -> found.add(of(Kind.TOGETHER_AND_APART, group, both, both.size())));
          List<String> common = new ArrayList<>(hosts);
          mates.forEach(it -> common.retainAll(allowed.getOrDefault(it, List.of())));
          if (common.isEmpty()) {
            found.add(of(Kind.NO_COMMON_HOST, group, mates, mates.size()));
          }
          mates.forEach(it -> allowed.put(it, common));
        });
    groups(guests, it -> book.of(it).apart())
        .forEach((group, mates) -> {
          Map<String, Subject> seats = new HashMap<>();
          Set<Subject> crowd = new LinkedHashSet<>();
          for (Subject guest : mates) {
            Set<String> tried = new HashSet<>();
            if (!seat(guest, allowed, seats, tried)) {
              crowd.add(guest);
              tried.stream().map(seats::get).forEach(crowd::add);
            }
          }
          if (!crowd.isEmpty()) {
            found.add(of(Kind.TOO_FEW_HOSTS, group, crowd, mates.size() - seats.size()));
          }
        });
    return found;
  }

  /**
   * Finds a host of its own for a guest, and moves others if needed (Kuhn's bipartite matching).
   *
   * @param seats the guest that has each host so far
   * @param tried collects the hosts that this search has visited
   */
  private static boolean seat(
      Subject guest,
      Map<Subject, List<String>> allowed,
      Map<String, Subject> seats,
      Set<String> tried) {
    for (String host : allowed.getOrDefault(guest, List.of())) {
      if (tried.add(host)) {
        Subject other = seats.get(host);
        if (other == null || seat(other, allowed, seats, tried)) {
          seats.put(host, guest);
          return true;
        }
      }
    }
    return false;
  }

  /** Returns the groups that have more than one guest. */
  private static Map<String, List<Subject>> groups(
      List<Subject> guests, Function<Subject, String> groupOf) {
    Map<String, List<Subject>> groups =
        guests.stream().collect(Collectors.groupingBy(groupOf, TreeMap::new, Collectors.toList()));
    groups.remove("");
    groups.values().removeIf(it -> it.size() < 2);
    return groups;
  }

  private static Contradiction of(Kind kind, String group, Collection<Subject> guests, int extent) {
    return new Contradiction(
        kind, group, guests.stream().map(Subject::name).sorted().toList(), extent);
  }
}
