// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.fencing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.Failure;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import java.nio.file.Path;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FencedCommandTest {
  @TempDir Path dir;

  private DaemonAnswer answerWith(Report report) {
    var watchdog =
        new DaemonWatchdog(Optional.empty(), true, Optional.of(1L), 1, 60, Optional.empty());
    return new DaemonAnswer.Answered(
        dir, DaemonReport.of("kvm1", watchdog, List.of(), "", "", report));
  }

  @Test
  void aDaemonThatRunsMustSayWhichHostsItHasHeard() throws Failure {
    DaemonAnswer mute = new DaemonAnswer.NoAnswer(dir, false, "no answer within 3 s");
    DaemonAnswer older = new DaemonAnswer.OtherVersion(dir);
    for (DaemonAnswer answer : List.of(mute, older)) {
      assertThatThrownBy(() -> FencedCommand.wholeAnswer(() -> answer))
          .hasMessageContaining("Nothing was changed");
    }
    DaemonAnswer whole = answerWith(new Report.Builder("kvm1").build());
    for (DaemonAnswer last :
        List.of(whole, new DaemonAnswer.Absent(dir), new DaemonAnswer.Sanlock(dir))) {
      Iterator<DaemonAnswer> answers = List.of(mute, older, last).iterator();
      assertThat(FencedCommand.wholeAnswer(answers::next)).isEqualTo(last);
    }
  }
}
