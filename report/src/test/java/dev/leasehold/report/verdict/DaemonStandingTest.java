// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.verdict.StatusVerdict.Level;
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

  private static StatusVerdict verdict(HostStanding disks, HostStanding... others) {
    return new DaemonStanding(disks, List.of(others), List.of()).verdict(NOW);
  }

  @Test
  void aForgedHostNameInAnObstacleDoesNotReachTheTerminal() {
    HostStanding refused =
        new HostStanding(
            WATCHDOG,
            Optional.empty(),
            Optional.of(Problem.joinFailed("host id 1 is in use by host \033[2Jprotected", false)),
            Optional.empty(),
            false,
            new HolderNames(),
            List.of(),
            new StopOutcomes(_ -> true, _ -> true));
    assertThat(verdict(refused).lines()).contains("[2Jprotected").doesNotContain("\033");
  }

  @Test
  void aLockspaceOfOthersCountsAsMuch() {
    HostStanding well = standing(space("disks", Health.WELL, 3));
    HostStanding risk = standing(space("vdsm", Health.AT_RISK, 45));
    assertThat(verdict(well, risk).message())
        .startsWith("AT RISK: no renewal has succeeded for 45 s; guest web1 is stopped at ")
        .endsWith(" unless one does (lockspace vdsm)");
    assertThat(verdict(well, risk).also()).isEmpty();
    assertThat(verdict(risk, risk).also()).hasSize(1);
    assertThat(verdict(well, well)).isEqualTo(verdict(well));
  }

  /** Whoever looks at another directory is told of it, before it is critical. */
  @Test
  void othersThatMissRenewalsAreNotWell() {
    HostStanding none = standing(Optional.empty());
    assertThat(areHealthy(none, standing(space("vdsm", Health.WELL, 3)))).isTrue();
    assertThat(areHealthy(none, standing(space("vdsm", Health.FAILING, 25)))).isFalse();
  }

  private static boolean areHealthy(HostStanding disks, HostStanding others) {
    return new DaemonStanding(disks, List.of(others), List.of()).areOthersHealthy(NOW);
  }

  @Test
  void whereTheLockspaceFileIsGoneNothingIsCalledProtected() {
    StatusVerdict gone = verdict(standing(space("disks", Health.MISSING, 3)));
    assertThat(gone.level()).isEqualTo(Level.CRITICAL);
    assertThat(gone.line())
        .startsWith("NOT PROTECTED: no guest can be started: /disks is not there any more")
        .contains("; guest web1 keeps running; mount the directory again");
  }

  /** Who copies an advised command runs nothing that another host has written. */
  @Test
  void namesInCommandsAreNoCommands() {
    assertThat(SeenHost.fenced("kvm7", 9)).endsWith(": leasehold fenced kvm7");
    assertThat(SeenHost.fenced("kvm7; reboot", 9)).endsWith(": leasehold fenced 9");
    assertThat(HostStanding.resume(true, "web1")).contains(": virsh resume web1,");
    assertThat(HostStanding.resume(true, "$(reboot)"))
        .contains(": virsh resume '$(reboot)',")
        .endsWith("kill -9 $(cat '/run/libvirt/qemu/$(reboot).pid')");
  }

  /** Where libvirt's plugin or VDSM does all of it. */
  @Test
  void aLeaseDirectoryThatNobodyUsesIsNotMissed() {
    HostStanding none = standing(Optional.empty());
    assertThat(verdict(none).message()).startsWith("NOT READY: ");
    HostStanding well = standing(space("vdsm", Health.WELL, 3));
    assertThat(verdict(none, well).line()).isEqualTo("protected: guest web1");
    LossReport loss =
        new LossReport(
            "vdsm", "/vdsm", Optional.empty(), NOW, Optional.empty(), "no power", List.of());
    StatusVerdict lost = verdict(none, standing(space("vdsm", Health.LEAVING, 90), loss));
    assertThat(lost.level()).isEqualTo(Level.CRITICAL);
    assertThat(lost.line())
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
    assertThat(verdict(standing(Optional.empty(), loss)).line())
        .endsWith(
            ": no power; guest web1 STILL RUNS; do not start it on another host before it has"
                + " ended");
  }

  private static StatusVerdict joiningBy(Instant latest) {
    return verdict(
        new HostStanding(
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
  void aHostThatIsJoiningIsNoSuccessAndPromisesNoTimeThatIsPast() {
    assertThat(joiningBy(NOW.plusSeconds(60)).line())
        .contains("at the latest")
        .doesNotContain("fenced");
    assertThat(joiningBy(NOW.plusSeconds(60)).isSuccess()).isFalse();
    assertThat(joiningBy(NOW.plusSeconds(1000)).remedy()).contains("leasehold fenced");
    assertThat(joiningBy(NOW.minusSeconds(1)).message())
        .contains("should have ended")
        .doesNotContain("at the latest");
    assertThat(verdict(standing(space("disks", Health.WELL, 3))).isSuccess()).isTrue();
  }

  @Test
  void theHeadlineNamesTheFailoverAndNotTheWitnessThatIsMissing() {
    List<Problem> problems =
        List.of(
            ProblemKind.OUTAGE_NOT_SURVIVED.problem().because("no answer comes from kvm1"),
            ProblemKind.FAILOVER_COMING
                .problem()
                .with(Problem.Field.HOST, "kvm1")
                .because("is unresponsive"));
    HostStanding well = standing(space("disks", Health.WELL, 3));
    assertThat(new DaemonStanding(well, List.of(), problems).verdict(NOW).message())
        .startsWith("protected, but host kvm1 is unresponsive; the failover");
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
    assertThat(verdict(standing(Optional.empty(), loss)).message())
        .endsWith(": the lockspace of /srv/leases was replaced");
  }

  /** The page reads the lockspace and the report at different moments. */
  @Test
  void anOutageIsNeverShownAsProtected() {
    StatusVerdict outage = verdict(standing(space("disks", Health.OUTAGE, 35)));
    assertThat(outage.level()).isEqualTo(Level.CRITICAL);
    assertThat(outage.message()).startsWith("STORAGE OUTAGE: ");
  }

  @Test
  void aRenewalIsOverdueBeforeItTimesOut() {
    assertThat(space("disks", Health.WELL, 21).orElseThrow().isRenewalOverdue()).isFalse();
    assertThat(space("disks", Health.WELL, 24).orElseThrow().isRenewalOverdue()).isTrue();
  }
}
