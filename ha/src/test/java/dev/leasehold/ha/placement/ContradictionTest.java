// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.SampleRecords;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class ContradictionTest {
  @Test
  void rulesAreRefusedExactlyIfNoPlacementKeepsThem() {
    int refused = 0;
    for (int seed = 0; seed < 500; seed++) {
      SampleSite site = SampleSite.random(new Random(seed));
      FailoverFacts facts = site.facts();
      FailoverFacts withoutRules =
          new FailoverFacts(
              facts.records(),
              facts.offers(),
              Map.of(),
              facts.isAlive(),
              facts.rank(),
              facts.now());
      if (Contradiction.broughtBy(withoutRules, facts, Optional.empty()).isPresent()) {
        assertThat(site.hasSolution()).as("seed %d", seed).isFalse();
        refused++;
      } else if (!linksGroupsThatStayApart(facts)) {
        assertThat(site.hasSolution()).as("seed %d", seed).isTrue();
      }
    }
    assertThat(refused).isBetween(50, 450);
  }

  /** This is the case for which {@link Contradiction} says that it may miss something. */
  private static boolean linksGroupsThatStayApart(FailoverFacts facts) {
    return facts.records().stream()
        .map(it -> facts.policyOf(it).rules())
        .filter(it -> !it.together().isEmpty() && !it.apart().isEmpty())
        .collect(
            Collectors.groupingBy(
                PlacementRules::together,
                Collectors.mapping(PlacementRules::apart, Collectors.toSet())))
        .values()
        .stream()
        .anyMatch(it -> it.size() > 1);
  }

  @Test
  void afterARetirementARuleCanBeLoosenedButTheGroupCannotGrow() {
    SampleSite site = new SampleSite(2);
    site.runs("ns1", 1, it -> it.withApart("dns"));
    site.runs("ns2", 2, it -> it.withApart("dns"));
    site.runs("ns3", 2, it -> it.withApart("dns").withOnly(List.of("retired")));
    site.runs("ns4", 2, it -> it);

    assertThat(broughtBy(site, "ns3", it -> it.withOnly(List.of()))).isEmpty();
    assertThat(broughtBy(site, "ns4", it -> it.withApart("dns"))).isPresent();
  }

  @Test
  void aGuestWithoutARecordCounts() {
    SampleSite site = new SampleSite(2);
    site.runs("ns1", 1, it -> it.withApart("dns"));
    site.runs("ns2", 2, it -> it.withApart("dns"));

    assertThat(broughtBy(site, "new", it -> it.withApart("dns")).map(Contradiction::guests))
        .contains(List.of("new", "ns1", "ns2"));
  }

  private static Optional<Contradiction> broughtBy(
      SampleSite site, String name, UnaryOperator<PlacementRules> change) {
    GuestRecord guest = SampleRecords.of(name);
    FailoverFacts before = site.facts();
    return Contradiction.broughtBy(
        before,
        before.with(guest.uuid().toString(), before.policyOf(guest).withRules(change)),
        Optional.of(new Subject(guest.uuid(), name, "", 0, Optional.empty())));
  }
}
