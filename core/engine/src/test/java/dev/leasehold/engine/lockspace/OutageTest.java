// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.outage.OutagePolicy;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.PromiseMessage.Answer;
import dev.leasehold.engine.outage.PromiseMessage.Question;
import dev.leasehold.engine.outage.PromiseMessage.Verdict;
import dev.leasehold.engine.outage.WitnessNotes;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.OutageTerms;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** The rules of docs/outage-design.md that the simulator's clusters do not reach. */
class OutageTest {

  /** A host that tolerates an outage of 15 minutes, and has no network. */
  private static final class LonePort implements OutagePort {
    @Override
    public Optional<OutagePolicy> policy() {
      return Optional.of(new OutagePolicy(Optional.empty(), Duration.ofMinutes(15), false, false));
    }

    @Override
    public void send(Question question) {}

    @Override
    public Optional<WitnessNotes> loadNotes() {
      return Optional.empty();
    }

    @Override
    public void saveNotes(WitnessNotes notes) {}
  }

  private static void convert(Lab lab) {
    for (long hostId = 1; hostId <= Geometry.SECTOR_512.maxHosts(); hostId++) {
      lab.overwrite(hostId, record -> record.inLeaseholdFormat(Optional.empty()));
    }
  }

  /** A run with an engine of its own never promises, so as a witness it would stop all guests. */
  @Test
  void aRunIsNoWitness() {
    Lab.run(
        lab -> {
          convert(lab);
          TestHost host = lab.host("kvm1");
          host.lockspaces.outages().use(Lab.NAME, Lab.PATH, new LonePort());
          host.join(1, 1);
          lab.host("kvm2.0123456789ab").join(2, 1);
          lab.host("kvm3").join(3, 1);
          lab.sleep(10);
          assertThat(lab.record(1).outageTerms().orElseThrow().witnesses()).containsExactly(3L);
        });
  }

  /** A witness that is restarted assumes a promise of the short time that the record states. */
  @Test
  void noPromiseCountsForLongerThanTheShortTime() {
    Lab.run(
        lab -> {
          TestHost.HostClock clock = lab.host("kvm1").clock;
          Member own = new Member(1, 1);
          long begun = clock.bootNanos();
          LeaseTerm term = new LeaseTerm(new Timing(10, 60), clock);
          OutageTerms terms = new OutageTerms(16, 980, Set.of(2L));
          term.confirmed(new DeltaHold(own, clock.monotonicSeconds(), begun, Optional.of(terms)));
          lab.sleep(1);
          assertThat(term.asking(7)).hasSeconds(16);
          Answer answer = new Answer(own, 2, 7, Verdict.PROMISED, Duration.ofSeconds(80));
          assertThat(term.hear(answer)).isTrue();
          lab.sleep(10);
          assertThat(term.prolong()).isTrue();
          assertThat(Duration.ofNanos(term.runsOut() - begun)).hasSeconds(17);
        });
  }
}
