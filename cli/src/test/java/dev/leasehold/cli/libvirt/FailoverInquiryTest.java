// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class FailoverInquiryTest {
  static Offer offer(String host, Instant at, Bulletin bulletin) {
    return new Offer(
        host + at,
        host,
        new Member(1, 1),
        at,
        new MemoryCapacity(0, List.of()),
        false,
        Verdicts.NONE,
        List.of(),
        Optional.empty(),
        List.of(),
        bulletin);
  }

  @Test
  void anOfferIsStaleIfTheDaemonSaysSoAndNotByItsDate() {
    List<Offer> offers =
        List.of(
            offer("kvm2", Instant.EPOCH, Bulletin.EMPTY),
            offer("kvm3", Instant.EPOCH, Bulletin.EMPTY));
    List<Problem> problems =
        List.of(ProblemKind.NO_CARRIER.ofHost("kvm2"), ProblemKind.HOST_WITHOUT_HA.ofHost("kvm3"));

    assertThat(FailoverInquiry.withStaleMarks(offers, problems))
        .extracting(Offer::isStale)
        .containsExactly(false, true);
  }
}
