// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ondisk.ShellWord;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Running guests that reach each other through networks which end at their host, and that no rule
 * keeps together. A guest has only one group, so a guest on two such networks joins the guests of
 * both. Does no I/O. Immutable.
 *
 * @param group the name that is proposed for their group
 */
public record NetworkMates(List<String> networks, List<GuestRecord> guests, String group) {

  private record Linked(Set<String> networks, List<GuestRecord> guests) {}

  /** Finds all such sets of guests, also those that are on different hosts already. */
  public static List<NetworkMates> in(FailoverFacts facts) {
    List<Linked> all = new ArrayList<>();
    for (GuestRecord guest : facts.running()) {
      List<String> own =
          facts
              .offerOf(guest.run().machine())
              .map(it -> it.verdicts().hostOnlyNetworks(guest))
              .orElse(List.of());
      if (own.isEmpty()) {
        continue;
      }
      Linked joined = new Linked(new TreeSet<>(own), new ArrayList<>(List.of(guest)));
      for (Linked other : List.copyOf(all)) {
        if (!Collections.disjoint(other.networks(), own)) {
          all.remove(other);
          joined.networks().addAll(other.networks());
          joined.guests().addAll(other.guests());
        }
      }
      all.add(joined);
    }
    return all.stream()
        .filter(it -> it.guests().size() > 1)
        .flatMap(it -> unlessGrouped(it, facts))
        .sorted(Comparator.comparing(it -> it.networks().getFirst()))
        .toList();
  }

  /** A site may use one network for several groups, so it is enough that each guest has a mate. */
  private static Stream<NetworkMates> unlessGrouped(Linked linked, FailoverFacts facts) {
    List<GuestRecord> guests =
        linked.guests().stream().sorted(Comparator.comparing(it -> it.guest().name())).toList();
    List<String> groups = guests.stream().map(it -> facts.policyOf(it).rules().together()).toList();
    if (groups.stream()
        .distinct()
        .allMatch(it -> !it.isEmpty() && Collections.frequency(groups, it) > 1)) {
      return Stream.empty();
    }
    List<String> networks = List.copyOf(linked.networks());
    String group =
        groups.stream()
            .filter(it -> !it.isEmpty())
            .findFirst()
            .orElse(networks.getFirst().replaceAll("[^A-Za-z0-9]+", "-"));
    return Stream.of(new NetworkMates(networks, guests, group));
  }

  /** Says what would happen to these guests. */
  public String cause() {
    return "guests %s share the host-only network %s, and do not reach each other there once a move or a failover separates them"
        .formatted(
            Placement.listed(guests.stream().map(it -> it.guest().name()).toList()),
            String.join(", ", networks));
  }

  /** Returns the commands that keep these guests together. */
  public String remedy() {
    return guests.stream()
        .map(it ->
            "leasehold ha %s --together %s"
                .formatted(ShellWord.of(it.guest().name()), ShellWord.of(group)))
        .collect(Collectors.joining("; ", "to keep them on one host: ", ""));
  }
}
