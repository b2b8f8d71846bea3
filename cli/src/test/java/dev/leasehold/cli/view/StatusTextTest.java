// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.local.CommandReports;
import dev.leasehold.cli.local.LocalHost;
import dev.leasehold.cli.local.OwnRuns;
import dev.leasehold.cli.local.Reports;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonHeld;
import dev.leasehold.report.hostdaemon.DaemonInquiry.Responsiveness;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.FullReport;
import dev.leasehold.run.local.RunRecord;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which leases {@code status} reads. Each lease file is empty, so each read shows as a fault. */
class StatusTextTest {
  private static final String OWN = LeaseName.ofPath("/images/0");

  @TempDir Path leases;

  private void createLeases(int count) throws IOException {
    for (int i = 0; i < count; i++) {
      Files.createFile(leases.resolve(LeaseName.ofPath("/images/" + i)));
    }
  }

  private String status(Guest.State state, boolean all) throws Exception {
    return StatusText.of(view(state, all, List.of()), all);
  }

  private View view(Guest.State state, boolean all, List<RunRecord> runs) throws Exception {
    LeaseDirectory directory = new LeaseDirectory(leases.toString(), false);
    Report.Builder report = new Report.Builder("kvm1");
    report.addStore(directory.address());
    report.addGuest(
        new Guest("web", Optional.empty(), state, "kvm1", true, Guest.Ha.ON, Optional.empty(), ""));
    DaemonSpace here =
        new DaemonSpace(
            LeaseDirectory.LOCKSPACE,
            directory.lockspacePath(),
            1,
            1,
            10,
            DaemonSpace.Health.WELL,
            false,
            Duration.ZERO,
            Optional.empty());
    DaemonReport facts =
        new DaemonReport(
            "kvm1",
            new DaemonWatchdog(Optional.empty(), true, Optional.of(1L), 1, 60, Optional.empty()),
            List.of(here),
            Optional.of(here),
            Map.of(),
            List.of(new DaemonHeld(OWN, false, 1, "")),
            "",
            "",
            Optional.of(report.build()),
            0);
    DaemonAnswer daemon = new DaemonAnswer.Answered(leases.resolve("sanlock.sock"), facts);
    LocalHost host =
        new LocalHost(directory, daemon, Optional.empty(), Responsiveness.SOON, List.of());
    PrintStream nowhere =
        new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8);
    Terminal terminal = new Terminal(nowhere, nowhere, true);
    FullReport made = CommandReports.of(host, all ? Detail.ALL_LEASES : Detail.STATUS);
    return new View(
        Reports.of(directory, terminal),
        new Reports.Reported(directory, made),
        new OwnRuns(runs),
        terminal);
  }

  private static long listedLeases(String status) {
    return status.lines().filter(line -> line.contains("the file is empty")).count();
  }

  @Test
  void aLargeClusterListsOnlyTheLeasesOfThisHost() throws Exception {
    createLeases(201);
    String status = status(Guest.State.RUNNING, false);
    assertThat(listedLeases(status)).isZero();
    assertThat(status).contains(OWN, "leases: 201, of these on this host: 1; --all lists");
  }

  @Test
  void allLeasesAreListedOnRequestAndIfThereIsNoTableOfGuests() throws Exception {
    createLeases(201);
    assertThat(listedLeases(status(Guest.State.RUNNING, true))).isEqualTo(201);
    assertThat(listedLeases(status(Guest.State.ACTIVE, false))).isEqualTo(201);
  }

  @Test
  void aSmallClusterListsAllLeases() throws Exception {
    createLeases(200);
    assertThat(listedLeases(status(Guest.State.RUNNING, false))).isEqualTo(200);
  }

  @Test
  void statusNamesTheDiskOfARunThatHasNotWrittenItsNote() throws Exception {
    createLeases(201); // The report then has the daemon's lease, and none of the empty files.
    Disk disk = new Disk("/images/0", DiskMode.EXCLUSIVE, Optional.empty());
    RunRecord run = RunRecord.of(leases.toString(), 10, "sleep 300", List.of(disk));
    View view = view(Guest.State.RUNNING, false, List.of(run));

    assertThat(StatusText.of(view, false)).contains(disk.path());
  }
}
