// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.outage;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.OutageStanding;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.outage.PeerView;
import dev.leasehold.engine.outage.PeerView.Reachability;
import dev.leasehold.engine.outage.PromiseMessage.AnswerKind;
import dev.leasehold.ondisk.OutageTerms;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** When a lost protection against faults of the storage counts as back. */
class LostProtectionTest {

  /** The state of a host beside kvm2, which is its witness if there are terms. */
  private static OutageStanding standing(
      boolean isConverted, boolean hasTerms, Reachability reach) {
    Optional<AnswerKind> answer =
        Optional.of(AnswerKind.PROMISED).filter(_ -> reach == Reachability.ANSWERS);
    OutageView view =
        new OutageView(
            isConverted,
            List.of(),
            Optional.of(new OutageTerms(80, 980, Set.of(2L))).filter(_ -> hasTerms),
            Duration.ZERO,
            false,
            false,
            false,
            false,
            Duration.ZERO,
            Duration.ZERO,
            hasTerms ? List.of(new OutageView.WitnessView(2, answer)) : List.of(),
            Optional.empty());
    return new OutageStanding(
        new StoreAddress("/leases"),
        view,
        List.of(new PeerView(2, reach, false)),
        Map.of(2L, "kvm2"),
        Optional.empty());
  }

  private static boolean isBack(String hosts, OutageStanding standing, boolean areClientsKnown) {
    Problem loss = ProblemKind.OUTAGE_NOT_SURVIVED.problem().with(Problem.Field.HOST, hosts);
    return OutageReporter.isProtectedAgain(loss, standing, Duration.ofMinutes(15), areClientsKnown);
  }

  @Test
  void aNewDaemonNeedsItsTermsAndTheClientsOfTheWatchdog() {
    assertThat(isBack("", standing(true, false, Reachability.UNDECIDED), true)).isFalse();
    assertThat(isBack("", standing(true, true, Reachability.ANSWERS), false)).isFalse();
    assertThat(isBack("", standing(true, true, Reachability.ANSWERS), true)).isTrue();
  }

  @Test
  void onlyAHostThatKeepsRenewingIsBlamedOnTheNetwork() {
    assertThat(standing(true, true, Reachability.UNDECIDED).lacksOnlyFailingHosts()).isTrue();
    assertThat(standing(true, true, Reachability.STOPPED_ANSWERING).lacksOnlyFailingHosts())
        .isFalse();
  }

  /** The next daemon has never heard the host, and so has no problem, but only a note. */
  @Test
  void inSanlocksFormatOnlyAnAnswerEndsTheLoss() {
    assertThat(isBack("kvm2", standing(false, false, Reachability.UNDECIDED), true)).isFalse();
    assertThat(isBack("kvm2", standing(false, false, Reachability.NEVER_ANSWERED), true)).isFalse();
    assertThat(isBack("kvm2", standing(false, false, Reachability.ANSWERS), true)).isTrue();
  }
}
