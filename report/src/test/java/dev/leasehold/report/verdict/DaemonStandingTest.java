// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** What matters most on a host where others have joined lockspaces, too, as VDSM does. */
class DaemonStandingTest {
  private static final Instant NOW = Instant.parse("2026-01-02T03:04:05Z");
  private static final DaemonWatchdog WATCHDOG =
      new DaemonWatchdog(Optional.empty(), true, Optional.of(1L), 1, 60, Optional.empty());

  private static HostStanding standing(Optional<DaemonSpace> space, LossReport... losses) {
    HolderNames guests = new HolderNames();
    space.ifPresent(_ -> guests.addGuest("web1"));
    return new HostStanding(
        space.map(DaemonSpace::path).orElse("/disks"),
        WATCHDOG,
        space,
        Optional.empty(),
        Optional.empty(),
        false,
        guests,
        List.of(losses),
        new StopOutcomes(_ -> true, _ -> true));
  }

  private static Optional<DaemonSpace> space(String name, Health health, int unrenewed) {
    return Optional.of(
        new DaemonSpace(
            name,
            "/" + name,
            1,
            1,
            10,
            health,
            false,
            Duration.ofSeconds(unrenewed),
            Optional.empty()));
  }

  private static DaemonStanding daemon(HostStanding disks, HostStanding... others) {
    return new DaemonStanding(disks, List.of(others), List.of());
  }

  /** Returns the only problem of a daemon with these lockspaces. */
  private static Problem problem(HostStanding disks, HostStanding... others) {
    List<Problem> problems = daemon(disks, others).problems(NOW);
    assertThat(problems).hasSize(1);
    return problems.getFirst();
  }

  private static String line(Problem problem) {
    return ProblemText.lines(List.of(problem)).getFirst().labelled();
  }

  @Test
  void aReportedProblemOfALockspaceIsShownOnceAndOnlyWhileItLasts() {
    HostStanding risk = standing(space("disks", Health.AT_RISK, 45));
    List<Problem> tracked = List.of(problem(risk).with(Field.SINCE, NOW));
    HostStanding later = standing(space("disks", Health.AT_RISK, 50));
    assertThat(new DaemonStanding(later, List.of(), tracked).problems(NOW))
        .containsExactly(problem(later).with(Field.SINCE, NOW));
    HostStanding well = standing(space("disks", Health.WELL, 3));
    assertThat(new DaemonStanding(well, List.of(), tracked).problems(NOW)).isEmpty();
  }

  @Test
  void aProblemThatHasBecomeWorseDoesNotInheritTheMute() {
    Problem halted = ProblemKind.GUEST_HALTED.ofGuest("web");
    List<Problem> muted = List.of(halted.with(Field.MUTED, NOW));
    assertThat(ProblemList.merge(muted, List.of(halted))).isEqualTo(muted);
    List<Problem> worse = List.of(halted.withSeverity(Severity.CRITICAL));
    assertThat(ProblemList.merge(muted, worse)).isEqualTo(worse);
  }

  @Test
  void aDangerToDataComesBeforeAGuestThatIsDown() {
    List<Problem> reported =
        List.of(ProblemKind.GUEST_DOWN.problem(), ProblemKind.SPLIT_BRAIN.problem());
    HostStanding risk = standing(space("disks", Health.AT_RISK, 45));
    assertThat(new DaemonStanding(risk, List.of(), reported).problems(NOW))
        .map(Problem::kind)
        .containsExactly(
            ProblemKind.SPLIT_BRAIN, ProblemKind.LEASE_AT_RISK, ProblemKind.GUEST_DOWN);
  }

  @Test
  void aForgedHostNameInAnObstacleDoesNotReachTheTerminal() {
    HostStanding refused =
        new HostStanding(
            "/disks",
            WATCHDOG,
            Optional.empty(),
            Optional.of(Problem.joinFailed("host id 1 is in use by host \033[2Jprotected", false)),
            Optional.empty(),
            false,
            new HolderNames(),
            List.of(),
            new StopOutcomes(_ -> true, _ -> true));
    assertThat(line(problem(refused))).contains("[2Jprotected").doesNotContain("\033");
  }

  @Test
  void aLockspaceOfOthersCountsAsMuch() {
    HostStanding well = standing(space("disks", Health.WELL, 3));
    HostStanding risk = standing(space("vdsm", Health.AT_RISK, 45));
    assertThat(line(problem(well, risk)))
        .startsWith("AT RISK: no renewal has succeeded for 45 s; guest web1 is stopped at ")
        .endsWith(" unless one does (lockspace vdsm); check the storage now");
    assertThat(daemon(well, risk).usage().isProtected()).isFalse();
    assertThat(daemon(standing(space("disks", Health.AT_RISK, 45)), risk).problems(NOW))
        .map(Problem::subject)
        .containsExactly("/disks", "/vdsm");
    assertThat(daemon(well, well).problems(NOW)).isEmpty();
  }

  @Test
  void whereTheLockspaceFileIsGoneNothingIsCalledProtected() {
    Problem gone = problem(standing(space("disks", Health.MISSING, 3)));
    assertThat(gone.severity()).isEqualTo(Severity.CRITICAL);
    assertThat(line(gone))
        .startsWith("NOT PROTECTED: no guest can be started: /disks is not there any more")
        .contains("; guest web1 keeps running; mount the directory again");
  }

  /** Who copies an advised command runs nothing that another host has written. */
  @Test
  void namesInCommandsAreNoCommands() {
    assertThat(HostStanding.endPaused("$(reboot)"))
        .contains("leasehold guests '$(reboot)' --end-copy");
  }

  /** Where libvirt's plugin or VDSM does all of it. */
  @Test
  void aLeaseDirectoryThatNobodyUsesIsNotMissed() {
    HostStanding none = standing(Optional.empty());
    assertThat(line(problem(none))).startsWith("NOT READY: ");
    HostStanding well = standing(space("vdsm", Health.WELL, 3));
    assertThat(daemon(none, well).problems(NOW)).isEmpty();
    assertThat(daemon(none, well).usage().words()).isEqualTo("protected: guest web1");
    LossReport loss =
        new LossReport(
            "vdsm", "/vdsm", Optional.empty(), NOW, Optional.empty(), "no power", List.of());
    Problem lost = problem(none, standing(space("vdsm", Health.LEAVING, 90), loss));
    assertThat(lost.severity()).isEqualTo(Severity.CRITICAL);
    assertThat(line(lost))
        .endsWith(
            ": no power (lockspace vdsm); the program that joined this lockspace must join it"
                + " again");
  }

  @Test
  void whoHasNotStoppedYetMustNotBeStartedElsewhere() {
    LossReport.Stopped guest =
        new LossReport.Stopped(
            new ProcessId(7, 7), Optional.empty(), HolderLabel.guest("web1", Optional.empty()));
    LossReport loss =
        new LossReport(
            "disks", "/disks", Optional.empty(), NOW, Optional.empty(), "no power", List.of(guest));
    assertThat(line(problem(standing(Optional.empty(), loss))))
        .endsWith(
            ": no power; guest web1 STILL RUNS; do not start it on another host before it has"
                + " ended");
  }

  @Test
  void thatAlsoHoldsBeforeTheLossIsRecorded() {
    assertThat(line(problem(standing(space("disks", Health.LOST, 80)))))
        .startsWith("LEASES LOST")
        .endsWith(
            ": the lease of this host is no longer valid; guest web1 is being stopped; do not start"
                + " it on another host before it has ended");
  }

  private static Problem joiningBy(Instant latest) {
    return problem(
        new HostStanding(
            "/disks",
            WATCHDOG,
            Optional.empty(),
            Optional.empty(),
            Optional.of(latest),
            false,
            new HolderNames(),
            List.of(),
            new StopOutcomes(_ -> true, _ -> true)));
  }

  @Test
  void aHostThatIsJoiningIsANoticeAndPromisesNoTimeThatIsPast() {
    assertThat(line(joiningBy(NOW.plusSeconds(60))))
        .contains("at the latest")
        .doesNotContain("fenced");
    assertThat(joiningBy(NOW.plusSeconds(60)).needsAttention()).isFalse();
    assertThat(line(joiningBy(NOW.plusSeconds(1000)))).contains("leasehold fenced");
    assertThat(line(joiningBy(NOW.minusSeconds(1))))
        .contains("should have ended")
        .doesNotContain("at the latest");
    assertThat(joiningBy(NOW.minusSeconds(1)).needsAttention()).isTrue();
  }

  @Test
  void theHeadlineNamesAStoreByItsPath() {
    String file = "/srv/leases/__LIBVIRT__DISKS__";
    LossReport loss =
        new LossReport(
            "__LIBVIRT__DISKS__",
            file,
            Optional.empty(),
            NOW,
            Optional.empty(),
            "the lockspace file " + file + " was replaced",
            List.of());
    assertThat(line(problem(standing(Optional.empty(), loss))))
        .contains(": the lockspace of /srv/leases was replaced; ");
  }

  /** The page reads the lockspace and the report at different moments. */
  @Test
  void anOutageIsNeverShownAsProtected() {
    Problem outage = problem(standing(space("disks", Health.OUTAGE, 35)));
    assertThat(outage.severity()).isEqualTo(Severity.CRITICAL);
    assertThat(line(outage)).startsWith("STORAGE OUTAGE: ");
  }

  @Test
  void aRenewalIsOverdueBeforeItTimesOut() {
    assertThat(space("disks", Health.WELL, 21).orElseThrow().isRenewalOverdue()).isFalse();
    assertThat(space("disks", Health.WELL, 24).orElseThrow().isRenewalOverdue()).isTrue();
  }
}
