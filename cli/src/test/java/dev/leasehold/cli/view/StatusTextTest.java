// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.local.OwnRuns;
import dev.leasehold.cli.local.Reports;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Member;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.Headline;
import dev.leasehold.report.status.HostKnowledge;
import dev.leasehold.report.status.IncidentRow;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.status.ReportMaker;
import dev.leasehold.report.status.ScanMode;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.report.verdict.LeaseUsage;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.run.local.RunRecord;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What {@code status} prints. Each lease file is empty, so each read shows as a fault. */
class StatusTextTest {
  private static final String OWN = LeaseName.ofPath("/images/0");

  @TempDir Path leases;

  private void createLeases(int count) throws IOException {
    for (int i = 0; i < count; i++) {
      Files.createFile(leases.resolve(LeaseName.ofPath("/images/" + i)));
    }
  }

  private String status(GuestState state, boolean all) throws Exception {
    return StatusText.of(view(state, all, List.of()), all);
  }

  private View view(GuestState state, boolean all, List<RunRecord> runs) throws Exception {
    LeaseDirectory directory = new LeaseDirectory(leases.toString(), false);
    Report.Builder report = new Report.Builder("kvm1");
    report.addStore(directory.address());
    report.addHost(new Report.Host(1, Json.unsigned(1), "kvm1", "1", true, 60, 1536));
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
            List.of(),
            "",
            "",
            Optional.of(report.build()),
            0);
    HostKnowledge host = new Joined(directory, Optional.of(facts), Optional.empty());
    PrintStream nowhere =
        new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8);
    Terminal terminal = new Terminal(nowhere, nowhere, true);
    Detail detail = all ? Detail.ALL_LEASES : Detail.STATUS;
    StatusDocument made =
        new ReportMaker(directory, ScanMode.COMMAND, HostPorts.storage(), HostPorts.clock())
            .answer(
                new StatusSocket.Question(directory.path(), detail, LeaseQuery.NOTHING),
                host,
                () -> host,
                Optional.empty(),
                () -> {})
            .orElseThrow();
    return new View(
        Reports.of(directory),
        new Reports.Reported(directory, made, true),
        new OwnRuns(runs),
        terminal);
  }

  /** A daemon that has joined as host id 1, and holds the lease {@link #OWN}. */
  private record Joined(
      LeaseDirectory store, Optional<DaemonReport> facts, Optional<String> whyMute)
      implements HostKnowledge {
    @Override
    public boolean mayRead() {
      return true;
    }

    @Override
    public boolean hasWritten(Member member, String ownerName) {
      return true;
    }

    @Override
    public List<SeenHost> hosts(List<SeenHost> read) {
      return List.of(SeenHost.ofDaemon(facts.orElseThrow(), HostPorts.clock()));
    }

    @Override
    public List<LeaseLine> held(List<LeaseLine> read) {
      List<HolderLine> holders = List.of(new HolderLine(1, 1, false, 0, Optional.empty()));
      return List.of(
          new LeaseLine(OWN, Optional.empty(), List.of(), holders, false, Optional.empty()));
    }

    @Override
    public List<Problem> problems(boolean isReadStuck, Instant now) {
      return List.of();
    }

    @Override
    public LeaseUsage usage(boolean isReadStuck) {
      return new LeaseUsage(true, "protected");
    }
  }

  private static long listedLeases(String status) {
    return status.lines().filter(line -> line.contains("the file is empty")).count();
  }

  @Test
  void aLargeClusterReadsNoLeasesOfOtherHosts() throws Exception {
    createLeases(201);
    assertThat(status(GuestState.RUNNING, false)).contains(OWN).doesNotContain("damaged");
  }

  @Test
  void allLeasesAreReadOnRequestAndIfThereIsNoTableOfGuests() throws Exception {
    createLeases(201);
    assertThat(listedLeases(status(GuestState.RUNNING, true))).isEqualTo(201);
    assertThat(status(GuestState.ACTIVE, false)).contains("damaged leases: 201; --all lists");
  }

  @Test
  void aSmallClusterCountsItsDamagedLeases() throws Exception {
    createLeases(200);
    String status = status(GuestState.RUNNING, false);
    assertThat(status).contains("damaged leases: 200; --all lists");
    assertThat(listedLeases(status)).isZero();
  }

  @Test
  void hostsWithTheirSpareMemoryComeBeforeGuestsAndHostIdsOnlyOnRequest() throws Exception {
    assertThat(status(GuestState.RUNNING, false))
        .containsSubsequence("\nkvm1 (here)  alive  1.5 GiB\n", "\nweb    running  kvm1")
        .doesNotContain("host id");
    assertThat(status(GuestState.RUNNING, true)).contains("1.5 GiB", "host id 1");
  }

  @Test
  void manyProblemsOfOneKindDoNotHideAMutedOne() {
    Instant now = Instant.EPOCH;
    List<Problem> problems = new ArrayList<>();
    problems.add(ProblemKind.JOURNAL_LOST.problem().because("gone").with(Field.MUTED, now));
    for (int i = 0; i < 12; i++) {
      problems.add(ProblemKind.RECORD_FAILS.problem().because("r" + i).with(Field.SINCE, now));
    }
    Headline headline = Headline.of(new LeaseUsage(true, "protected"), problems, Optional.empty());
    List<IncidentRow> incidents = IncidentRow.all(problems, Optional.empty());
    String time = ClockTime.of(now, now);

    assertThat(ProblemLines.of(incidents, headline, false, now))
        .startsWith("WARNING   record_fails since " + time + ": see the first line\n")
        .contains("\n    - r9\nwarning   journal_lost, muted at " + time + "\n    gone\n")
        .endsWith("further problems: 2; --all lists them\n");
    assertThat(ProblemLines.of(incidents, headline, true, now)).contains("\n    - r11\n");
  }

  @Test
  void statusNamesTheDiskOfARunThatHasNotWrittenItsNote() throws Exception {
    createLeases(201); // The report then has the daemon's lease, and none of the empty files.
    Disk disk = new Disk("/images/0", DiskMode.EXCLUSIVE, Optional.empty());
    RunRecord run = RunRecord.of(leases.toString(), 10, "sleep 300", List.of(disk));
    View view = view(GuestState.RUNNING, false, List.of(run));

    assertThat(StatusText.of(view, false)).contains(disk.path());
  }
}
