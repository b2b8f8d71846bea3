// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.console.HostPorts;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The report has what keeps libvirt from the daemon, so the page says what status says. */
class LibvirtReachTest {
  private boolean isVirtlockds;
  private Optional<Problem> denial = Optional.empty();
  private UnprotectedLibvirt watch;

  @BeforeEach
  void createWatch() throws Exception {
    DaemonContext context =
        new DaemonContext(
            null,
            Environment.of(Map.of("SANLOCK_RUN_DIR", "/beside")),
            null,
            Set.of(),
            null,
            null,
            null,
            null,
            new EventLog(HostPorts.clock(), (_, _) -> {}),
            null,
            null);
    watch =
        new UnprotectedLibvirt(
            context,
            ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config(),
            () -> isVirtlockds,
            () -> denial);
  }

  private List<String> afterPoll() {
    watch.poll();
    Report.Builder report = new Report.Builder("");
    watch.report(report);
    return ProblemText.lines(report.build().problems()).stream()
        .map(ProblemText.Line::labelled)
        .toList();
  }

  @Test
  void virtlockdIsReportedAndPublishedUntilTheNextPollAfterItsReplacement() {
    isVirtlockds = true;
    assertThat(afterPoll())
        .singleElement()
        .asString()
        .startsWith("NOT PROTECTED: libvirt asks virtlockd");
    assertThat(afterPoll()).hasSize(1);
    assertThat(watch.isConfirmed()).isTrue();

    isVirtlockds = false;
    assertThat(afterPoll()).isEmpty();
  }

  @Test
  void aLaterDenialIsReportedWithinAMinuteButNotPublishedAsAStartWithoutLeases() {
    assertThat(afterPoll()).isEmpty();
    denial =
        Optional.of(
            Topic.LIBVIRT.unsafe(ProblemKind.LIBVIRT_DENIED, "SELinux keeps guests", "mend it"));
    for (int i = 0; i < 12; i++) {
      watch.poll();
    }
    assertThat(afterPoll()).containsExactly("NOT PROTECTED: SELinux keeps guests; mend it");
    assertThat(watch.isConfirmed()).isFalse();
  }
}
