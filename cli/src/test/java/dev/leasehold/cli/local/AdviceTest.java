// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.report.ProblemText;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Advice must do no harm, and a time in a message must hold. */
class AdviceTest {
  private static final Instant NOW = Instant.parse("2026-06-01T12:10:00Z");

  private static String remedy(boolean mayRenew, int secondsLeft) {
    return new JournaledHolders.Abandoned(
            true, mayRenew, new HolderNames(), NOW.plusSeconds(secondsLeft), true)
        .remedy(NOW);
  }

  @Test
  void aProblemWhoseCauseIsABareErrorEndsWithItsRemedy() {
    for (ProblemKind kind :
        List.of(
            ProblemKind.GUEST_LACKS_LEASE,
            ProblemKind.DEFINITION_NOT_KEPT,
            ProblemKind.RECORD_INCOMPLETE,
            ProblemKind.FENCE_FAILED,
            ProblemKind.FAILOVER_FAILS,
            ProblemKind.SERVICE_UNAVAILABLE,
            ProblemKind.CONFIGURATION_IGNORED,
            ProblemKind.JOURNAL_UNWRITABLE)) {
      Problem problem = kind.problem().because("I/O error");
      assertThat(ProblemText.sentence(problem))
          .endsWith("I/O error; " + ProblemText.remedy(problem).text());
    }
  }

  @Test
  void aDaemonThatMayStillRenewIsNotToBeRestarted() {
    String restart = "systemctl restart leasehold";
    assertThat(remedy(true, 30)).doesNotContain(restart);
    assertThat(ProblemText.SPARE_SLOW_DAEMON).doesNotContain(restart);
    assertThat(remedy(false, 30)).endsWith(restart);
    assertThat(remedy(true, -1)).endsWith(restart);
  }

  @Test
  void onlyAnOutageOfAllHostsNamesItsLimitWithoutTheEarliestStop() {
    for (ProblemKind kind : List.of(ProblemKind.STORAGE_OUTAGE, ProblemKind.STORAGE_FULL)) {
      Problem outage = kind.problem().with(Field.UNTIL, NOW.plusSeconds(900));
      assertThat(ProblemText.message(outage)).contains("stopped at any time");
      assertThat(ProblemText.message(outage.with(Field.EARLIEST, NOW.plusSeconds(45))))
          .containsPattern("as early as [0-9:]+:45, and are stopped at [0-9:]+:00 at the latest");
      Problem common = outage.with(Field.REACHABLE, false);
      assertThat(ProblemText.message(common)).contains("stopped at any time");
      assertThat(ProblemText.message(common.with(Field.EARLIEST, NOW.plusSeconds(45))))
          .containsPattern("(all hosts|no host).* are stopped if that lasts until [0-9:]+:00")
          .doesNotContain(":45");
    }
  }
}
