// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.Policy.Activation;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.Verdicts;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class DrainArrivalsTest {
  private static final GuestRecord WEB = SampleRecords.of("web");

  private final List<GuestRecord> prepared = new ArrayList<>();
  private final DrainArrivals arrivals = new DrainArrivals("m2", prepared::add);

  /** Returns the answer as the drain reads it from the offer. */
  private Optional<String> answer(Activation request, List<GuestRecord> records)
      throws IOException {
    Policy policy = Policy.DEFAULT.withActivation(Optional.of(request));
    Fields offer = new Fields();
    Verdicts.NONE.withActivations(arrivals.answer(List.of(policy), records)).putInto(offer);
    return Verdicts.in(offer).activation(request);
  }

  private static Activation request(String target) {
    return new Activation(UUID.randomUUID(), WEB.uuid(), target);
  }

  @Test
  void onlyTheNamedHostCarriesOutARequestAndOnlyOnce() throws IOException {
    assertThat(answer(request("m3"), List.of(WEB))).isEmpty();

    Activation first = request("m2");
    assertThat(answer(first, List.of()).orElseThrow()).contains("record cannot be read");
    assertThat(answer(first, List.of(WEB)).orElseThrow()).contains("record cannot be read");
    assertThat(answer(request("m2"), List.of(WEB))).hasValue("");
    assertThat(prepared).containsExactly(WEB);
  }
}
