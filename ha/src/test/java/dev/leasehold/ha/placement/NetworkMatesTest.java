// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.SampleOffers;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.ha.record.Verdicts.StartVerdict;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Which guests are proposed to be kept together. */
class NetworkMatesTest {
  private final List<GuestRecord> records = new ArrayList<>();
  private final List<StartVerdict> verdicts = new ArrayList<>();
  private final Map<String, Policy> policies = new HashMap<>();

  private void runs(String name, String group, String... networks) {
    GuestRecord guest = SampleRecords.on(1, true, SampleRecords.of(name, 1, "", 0));
    records.add(guest);
    verdicts.add(StartVerdict.on(guest, Optional.empty()).withHostOnlyNetworks(List.of(networks)));
    policies.put(guest.uuid().toString(), Policy.DEFAULT.withRules(it -> it.withTogether(group)));
  }

  private List<String> remedies() throws DamagedRecordException {
    Fields published = new Fields();
    Verdicts.of(verdicts).putInto(published);
    Offer offer =
        SampleOffers.of(1, new MemoryCapacity(0, List.of()), false, Verdicts.in(published));
    FailoverFacts facts =
        new FailoverFacts(records, List.of(offer), policies, _ -> true, _ -> 0, SampleRecords.THEN);
    return NetworkMates.in(facts).stream().map(NetworkMates::remedy).toList();
  }

  @Test
  void aGuestOnTwoNetworksJoinsTheGuestsOfBoth() throws DamagedRecordException {
    runs("web", "", "front");
    runs("db", "", "back");
    runs("lonely", "", "lab");
    runs("app", "", "front", "back");
    assertThat(remedies())
        .containsExactly(
            "to keep them on one host: leasehold ha app --together back; leasehold ha db --together"
                + " back; leasehold ha web --together back");
  }

  @Test
  void onlyAGuestWithoutAMateInItsGroupCausesANotice() throws DamagedRecordException {
    runs("app", "shop", "back");
    runs("db", "shop", "back");
    assertThat(remedies()).isEmpty();
    runs("cache", "", "back");
    assertThat(remedies())
        .singleElement()
        .asString()
        .contains("leasehold ha cache --together shop");
  }
}
