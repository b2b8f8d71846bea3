// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.hostdaemon.DaemonAnswer;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.hostdaemon.DaemonWatchdog;
import dev.leasehold.console.report.Problem.Field;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.Report;
import dev.leasehold.daemon.verdict.StatusVerdict;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class WhyCommandTest {
  @Test
  void eachOf500GuestsThatAreDownIsToldItsOwnCause() {
    Report.Builder report = new Report.Builder("kvm1");
    for (int i = 0; i < 500; i++) {
      report.addProblem(
          ProblemKind.GUEST_DOWN
              .problem()
              .with(Field.GUEST, "web" + i)
              .with(Field.HOST, "kvm2")
              .because("cause " + i));
    }
    DaemonWatchdog watchdog =
        new DaemonWatchdog(Optional.empty(), true, Optional.of(1L), 1, 60, Optional.empty());
    DaemonAnswer daemon =
        new DaemonAnswer.Told(
            Path.of("sanlock.sock"),
            new DaemonReport(
                "kvm1",
                watchdog,
                List.of(),
                Optional.empty(),
                Map.of(),
                List.of(),
                "",
                "",
                Optional.of(report.build()),
                0));
    for (int i = 0; i < 500; i++) {
      assertThat(WhyCommand.down("web" + i, daemon).map(StatusVerdict::words))
          .hasValue("guest web" + i + ", lost with host kvm2, is DOWN: cause " + i);
    }
    assertThat(WhyCommand.down("web", daemon)).isEmpty();
  }
}
