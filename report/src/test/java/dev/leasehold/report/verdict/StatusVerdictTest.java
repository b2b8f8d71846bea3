// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class StatusVerdictTest {
  @Test
  void aWarningBelowAnAlarmDoesNotBeginWithProtected() {
    StatusVerdict warning =
        StatusVerdict.ok("protected: guest db2", "")
            .claiming(StatusVerdict.Claim.PROTECTED)
            .combinedWith(List.of(StatusVerdict.warning("a failover is coming", "")));
    assertThat(warning.lines()).isEqualTo("protected, but a failover is coming\n");
    assertThat(
            warning.combinedWith(List.of(StatusVerdict.critical("GUESTS DOWN: web1", ""))).lines())
        .isEqualTo("GUESTS DOWN: web1\nalso: a failover is coming\n");
  }
}
