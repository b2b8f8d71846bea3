// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import org.junit.jupiter.api.Test;

/** The wording of problems that the tests of whole daemons know only by their kinds and fields. */
class ProblemTextTest {
  @Test
  void aSettingThatIsNotAppliedNamesTheValueInEffect() {
    Problem problem =
        ProblemKind.SETTING_NOT_APPLIED
            .problem()
            .with(Field.SETTINGS, "io_timeout")
            .with(Field.VALUE, 5);

    assertThat(ProblemText.sentence(problem))
        .startsWith("the new io_timeout is not in effect, and the daemon still uses 5; ");
  }

  @Test
  void aDefinitionThatIsNotKeptCostsTheFailover() {
    Problem problem =
        ProblemKind.DEFINITION_NOT_KEPT
            .problem()
            .with(Field.GUEST, "web1")
            .with(Field.STORE, "/srv/leases")
            .because("CAUSE");

    assertThat(ProblemText.message(problem))
        .startsWith("guest web1 would not fail over")
        .endsWith("/srv/leases: CAUSE");
  }

  @Test
  void anUnavailableServiceIsNamedWithItsCause() {
    Problem problem =
        ProblemKind.SERVICE_UNAVAILABLE.problem().with(Field.SERVICE, "http").because("CAUSE");

    assertThat(ProblemText.message(problem))
        .isEqualTo("the daemon runs without http, and tries again: CAUSE");
  }
}
