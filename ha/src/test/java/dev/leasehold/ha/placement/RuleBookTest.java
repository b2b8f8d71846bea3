// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.SampleRecords;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.SequencedMap;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class RuleBookTest {
  private final SampleSite site = new SampleSite(3);

  @Test
  void aReservedHostTakesItsOwnGuestsAndInvitedOnesInAnyCaseOfItsName() {
    site.reserve("KVM2.lan");
    site.runs("invited", 1, it -> it.withOnly(List.of("Kvm2.lan")));
    site.runs("stranger", 1, it -> it);
    site.reserve("KVM3");
    site.runs("own", 1, it -> it);
    site.setHome("own", 3);

    assertThat(forbids("invited", "kvm2.LAN")).isEmpty();
    assertThat(forbids("invited", "kvm1")).containsInstanceOf(Breach.Only.class);
    assertThat(forbids("stranger", "kvm2.LAN")).containsInstanceOf(Breach.Reserved.class);
    assertThat(forbids("own", "Kvm3")).isEmpty();
  }

  /** Asks the whole book, and requires the same answer of the check before a restart. */
  private Optional<Breach> forbids(String name, String host) {
    GuestRecord guest = site.guest(name);
    FailoverFacts facts = site.facts();
    Optional<Breach> breach = new RuleBook(facts).forbids(Subject.of(guest), host);
    assertThat(RuleBook.forbids(guest, facts.policyOf(guest), host, facts)).isEqualTo(breach);
    return breach;
  }

  @Test
  void aGuestWithoutARecordIsAtHomeOnTheHostThatHasIt() {
    site.reserve("kvm1");
    site.reserve("kvm2");
    Subject guest = new Subject(SampleRecords.uuid("local"), "local", "m1", 1, Optional.empty());
    RuleBook book = new RuleBook(site.facts());

    assertThat(book.forbids(guest, "kvm1")).isEmpty();
    assertThat(book.forbids(guest, "kvm2")).isPresent();
  }

  /** Whole groups move, and guests swap hosts, although each single move would break a rule. */
  @Test
  void movesAreRefusedOnlyIfTheyEndInABrokenRuleAndTheOthersBreakNone() {
    int harmless = 0;
    int harmful = 0;
    for (int seed = 0; seed < 3000; seed++) {
      Random random = new Random(seed);
      SampleSite sample = SampleSite.random(random);
      if (!sample.keepsRules()) {
        continue;
      }
      SequencedMap<GuestRecord, Offer> moves = new LinkedHashMap<>();
      sample.facts().records().forEach(it -> moves.put(it, sample.offer(1 + random.nextInt(3))));
      moves.entrySet().removeIf(it -> it.getKey().run().host().equals(it.getValue().host()));
      Map<UUID, Breach> refused = new RuleBook(sample.facts()).refusedAmong(moves);

      moves.forEach(
          (guest, host) -> sample.move(guest.guest().name(), (int) host.member().hostId()));
      assertThat(refused.isEmpty()).as("seed %d", seed).isEqualTo(sample.keepsRules());
      moves.keySet().stream()
          .filter(it -> refused.containsKey(it.uuid()))
          .forEach(it -> sample.move(it.guest().name(), (int) it.run().member().hostId()));
      assertThat(sample.keepsRules()).as("seed %d", seed).isTrue();
      harmless += refused.isEmpty() ? 1 : 0;
      harmful += refused.isEmpty() ? 0 : 1;
    }
    assertThat(List.of(harmless, harmful)).allMatch(it -> it > 10);
  }

  @Test
  void ofTwoGuestsThatStayApartOnlyTheFirstGoesToTheirCommonHome() {
    site.runs("ns1", 2, it -> it.withApart("dns"));
    site.runs("ns2", 3, it -> it.withApart("dns"));
    SequencedMap<GuestRecord, Offer> moves = new LinkedHashMap<>();
    site.facts().records().forEach(it -> moves.put(it, site.offer(1)));

    assertThat(new RuleBook(site.facts()).refusedAmong(moves))
        .isEqualTo(Map.of(SampleRecords.uuid("ns2"), new Breach.Apart("dns", "ns1")));
  }
}
