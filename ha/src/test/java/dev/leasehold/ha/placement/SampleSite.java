// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.SampleOffers;
import dev.leasehold.ha.record.SampleRecords;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;

/** Running guests with rules, on the hosts kvm1 to kvmN, which have room for all of them. */
final class SampleSite {
  private final int hosts;
  private final Map<String, GuestRecord> guests = new TreeMap<>();
  private final Map<String, Policy> policies = new HashMap<>();

  SampleSite(int hosts) {
    this.hosts = hosts;
  }

  /** Returns five guests on three hosts, with any rules. Each guest is at home. */
  static SampleSite random(Random random) {
    SampleSite site = new SampleSite(3);
    List<String> groups = List.of("", "", "", "x", "y");
    for (String name : List.of("a", "b", "c", "d", "e")) {
      int host = 1 + random.nextInt(3);
      List<String> only =
          IntStream.rangeClosed(1, 3)
              .filter(_ -> random.nextInt(4) == 0)
              .mapToObj(it -> "kvm" + it)
              .toList();
      String together = groups.get(random.nextInt(groups.size()));
      String apart = groups.get(random.nextInt(groups.size()));
      site.runs(name, host, _ -> new PlacementRules(only, together, apart, false));
      site.setHome(name, host);
    }
    if (random.nextInt(3) == 0) {
      site.reserve("kvm3");
    }
    return site;
  }

  void runs(String name, int host, UnaryOperator<PlacementRules> rules) {
    move(name, host);
    change(SampleRecords.uuid(name).toString(), it -> it.withRules(rules));
  }

  void move(String name, int host) {
    guests.put(name, SampleRecords.on(host, true, SampleRecords.of(name)));
  }

  void setHome(String name, int host) {
    Home.Assignment home = new Home.Assignment("kvm" + host, SampleRecords.uuid("id"));
    change(SampleRecords.uuid(name).toString(), it -> it.withHome(home));
  }

  void reserve(String host) {
    change(PlacementRules.subjectOf(host), it -> it.withRules(rules -> rules.withReserved(true)));
  }

  void change(String subject, UnaryOperator<Policy> change) {
    policies.put(subject, change.apply(policies.getOrDefault(subject, Policy.DEFAULT)));
  }

  GuestRecord guest(String name) {
    return Objects.requireNonNull(guests.get(name));
  }

  Offer offer(int host) {
    return SampleOffers.of(host, 100, guests.values(), Map.of());
  }

  FailoverFacts facts() {
    return new FailoverFacts(
        List.copyOf(guests.values()),
        IntStream.rangeClosed(1, hosts).mapToObj(this::offer).toList(),
        Map.copyOf(policies),
        _ -> true,
        _ -> 0,
        SampleRecords.THEN);
  }

  /**
   * Whether some placement keeps all rules. This tries each one, and reads the rules without the
   * product's {@link RuleBook}.
   */
  boolean hasSolution() {
    return canPlace(facts(), new int[guests.size()], 0);
  }

  private boolean canPlace(FailoverFacts facts, int[] places, int next) {
    if (next == places.length) {
      return true;
    }
    for (places[next] = 1; places[next] <= hosts; places[next]++) {
      if (keepsRules(facts, places, next) && canPlace(facts, places, next + 1)) {
        return true;
      }
    }
    return false;
  }

  /** Whether the guests keep all rules where they are now. */
  boolean keepsRules() {
    FailoverFacts facts = facts();
    int[] places =
        facts.records().stream().mapToInt(it -> (int) it.run().member().hostId()).toArray();
    return IntStream.range(0, places.length).allMatch(it -> keepsRules(facts, places, it));
  }

  /** Whether one guest keeps its rules, with respect to the guests before it. */
  private static boolean keepsRules(FailoverFacts facts, int[] places, int index) {
    Policy policy = facts.policyOf(facts.records().get(index));
    PlacementRules own = policy.rules();
    for (int i = 0; i < index; i++) {
      PlacementRules other = facts.policyOf(facts.records().get(i)).rules();
      boolean isBroken =
          places[i] == places[index]
              ? !own.apart().isEmpty() && own.apart().equals(other.apart())
              : !own.together().isEmpty() && own.together().equals(other.together());
      if (isBroken) {
        return false;
      }
    }
    String host = "kvm" + places[index];
    if (!own.only().isEmpty()) {
      return own.only().contains(host);
    }
    return !facts.policyOf(PlacementRules.subjectOf(host)).rules().isReserved()
        || policy.home().orElseThrow().host().equals(host);
  }
}
