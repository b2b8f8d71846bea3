// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.outage;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.OutageStanding;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.outage.PeerView;
import dev.leasehold.engine.outage.PeerView.Reachability;
import dev.leasehold.engine.outage.PromiseMessage.AnswerKind;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.ondisk.OutageTerms;
import dev.leasehold.report.Report;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** When the loss of the protection against faults of the storage, and its return, are events. */
class ProtectionEventsTest {
  private static final Duration TOLERANCE = Duration.ofMinutes(15);
  private static final Optional<Problem> LOSS =
      Optional.of(ProblemKind.OUTAGE_NOT_SURVIVED.problem().because("no answer comes from kvm2"));

  private final List<String> lines = new ArrayList<>();
  private final EventLog log = new EventLog(new LinuxClock(), (_, line) -> lines.add(line));
  private boolean areWatchdogClientsKnown = true;
  private ProtectionEvents events = newDaemon();
  private Duration now = Duration.ZERO;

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

  private void renew(int times, OutageStanding standing, Optional<Problem> loss) {
    Report.Outage outlook =
        new Report.Outage(
            "/leases",
            true,
            Optional.empty(),
            TOLERANCE,
            Duration.ZERO,
            List.of(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty());
    for (int i = 0; i < times; i++) {
      now = now.plus(Timing.DEFAULT.renewal());
      events.observe(standing, outlook, loss, now.toNanos());
    }
  }

  private ProtectionEvents newDaemon() {
    return new ProtectionEvents(log, Timing.DEFAULT, TOLERANCE, () -> areWatchdogClientsKnown);
  }

  private void restartDaemon() {
    events = newDaemon();
  }

  @Test
  void aLastingLossIsOneEventAndItsEndAnother() {
    renew(10, standing(true, true, Reachability.NEVER_ANSWERED), LOSS);
    restartDaemon();
    renew(1, standing(true, false, Reachability.UNDECIDED), Optional.empty());
    renew(10, standing(true, true, Reachability.NEVER_ANSWERED), LOSS);
    assertThat(lines).singleElement().asString().contains("event=storage_protection_lost", "kvm2");

    renew(3, standing(true, true, Reachability.ANSWERS), Optional.empty());
    assertThat(lines).hasSize(2).last().asString().contains("event=storage_protection_back");
  }

  @Test
  void aNewDaemonDoesNotEndTheLossBeforeItKnowsTheClientsOfTheWatchdog() {
    renew(10, standing(true, true, Reachability.ANSWERS), LOSS);
    restartDaemon();
    areWatchdogClientsKnown = false;
    renew(3, standing(true, true, Reachability.ANSWERS), Optional.empty());
    assertThat(lines).singleElement().asString().contains("event=storage_protection_lost");

    areWatchdogClientsKnown = true;
    renew(1, standing(true, true, Reachability.ANSWERS), Optional.empty());
    assertThat(lines).hasSize(2).last().asString().contains("event=storage_protection_back");
  }

  @Test
  void onlyAHostThatKeepsRenewingIsBlamedOnTheNetwork() {
    assertThat(standing(true, true, Reachability.UNDECIDED).lacksOnlyFailingHosts()).isTrue();
    assertThat(standing(true, true, Reachability.STOPPED_ANSWERING).lacksOnlyFailingHosts())
        .isFalse();
  }

  @Test
  void aStartARestartOrADeadWitnessIsNoEvent() {
    for (int i = 0; i < 5; i++) {
      renew(3, standing(true, true, Reachability.NEVER_ANSWERED), LOSS);
      renew(1, standing(true, true, Reachability.ANSWERS), Optional.empty());
    }
    renew(10, standing(true, true, Reachability.UNDECIDED), LOSS);
    assertThat(lines).isEmpty();
  }

  /** The next daemon has never heard the host, and so has no problem, but only a note. */
  @Test
  void inSanlocksFormatOnlyAnAnswerEndsTheLoss() {
    renew(10, standing(false, false, Reachability.STOPPED_ANSWERING), LOSS);
    restartDaemon();
    renew(1, standing(false, false, Reachability.UNDECIDED), Optional.empty());
    renew(10, standing(false, false, Reachability.NEVER_ANSWERED), Optional.empty());
    assertThat(lines).singleElement().asString().contains("hosts=\"kvm2\"");

    renew(1, standing(false, false, Reachability.ANSWERS), Optional.empty());
    assertThat(lines).hasSize(2).last().asString().contains("event=storage_protection_back");
  }
}
