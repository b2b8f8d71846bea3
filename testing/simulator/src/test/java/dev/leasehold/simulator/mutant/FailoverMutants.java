// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.mutant;

import dev.leasehold.simulator.cluster.Scenes;
import java.util.List;
import java.util.stream.Stream;

/** The changes of failover, of the monitor's line and of the messages that must be noticed. */
final class FailoverMutants {

  private FailoverMutants() {}

  static List<Mutant> all() {
    return Stream.of(
            ofGuests().stream().map(it -> it.inScene(Scenes.FAILOVER)),
            ofRareFailovers().stream(),
            ofRecords().stream(),
            ofStatements().stream())
        .flatMap(mutants -> mutants)
        .toList();
  }

  private static List<Mutant> ofRareFailovers() {
    return List.of(
        Mutant.of("guests: a lease that was released counts as lost")
            .patch(
                "ha",
                "rules.LeaseEvidence",
                "(isExplained && isRecordedVersion)",
                "isRecordedVersion")
            .inScenario("failover/a-guest-is-stopped-just-before-the-power-fails.txt")
            .causing("was-stopped"),
        Mutant.of("slow storage: all writes of a new lease file share one deadline")
            .patch(
                "simulator",
                "disk.SimStorage",
                "if (preparation > 0) {",
                "if (preparation > 0) { if (preparation > timeout.toNanos())"
                    + " return Publication.Unknown.ended();")
            .inScenario("slow-storage/ten-guests-fail-over.txt")
            .causing("stalls"),
        Mutant.of("slow storage: all reads of a snapshot share one deadline")
            .patch("ha", "recorder.ClusterReader", "isUndoubted ? STALE_IF_SLOW : STALE", "STALE")
            .inScenario("slow-storage/two-hosts-compete-while-reads-are-slow-too.txt")
            .causing("stalls"),
        Mutant.of("headline: any snapshot proves that guests run")
            .patch("daemon", "failover.ClusterOverview", ".filter(this::provesStates)", "")
            .inScenario("slow-storage/two-hosts-compete-while-reads-are-slow-too.txt")
            .causing("false-green"),
        Mutant.of("headline: a host that has read no record is green")
            .patch(
                "daemon",
                "failover.ClusterOverview",
                "report.covered(",
                "if (cluster.isPresent()) report.covered(")
            .inScenario("failover/the-whole-cluster-loses-its-power.txt")
            .causing("false-green"),
        Mutant.of("rules: a host restarts a guest that the plan has left down")
            .patch("ha", "rules.RestartRules", "if (forbidden.isPresent())", "if (false)")
            .inScenario("rules/only-holds-in-a-failover.txt")
            .causing("forbidden-host"),
        Mutant.of("rules: a person can override a strict rule")
            .patch(
                "ha", "placement.Placement", "breach.filter(Breach::isStrict).isPresent()", "false")
            .inScenario("rules/only-holds-in-a-move.txt")
            .causing("forbidden-host"),
        Mutant.of("rules: a start that overtakes another one changes the plan")
            .patch(
                "ha",
                "placement.FailoverPlan",
                "newRound(leaving, ahead)",
                "newRound(leaving, List.of())")
            .patch("ha", "placement.FailoverPlan", "round.pass(early.remove());", "early.remove();")
            .inScene(Scenes.FAILOVER)
            .from(377)
            .within(300)
            .causing("not-as-forecast"),
        Mutant.of("messages: a restart is dated too early")
            .patch(
                "daemon",
                "events.MessageEvents",
                "event.at(), endIn(",
                "event.at().minusSeconds(200), endIn(")
            .inScenario("messages/a-power-cut.txt")
            .causing("false-restart"),
        Mutant.of("messages: an orderly shutdown is told as a crash")
            .patch(
                "ha",
                "worker.Restarter",
                "GuestEvent.ofRestart(lost, end,",
                "GuestEvent.ofRestart(lost, End.CRASHED,")
            .inScenario("messages/an-orderly-reboot-is-silent.txt")
            .causing("false-restart"),
        Mutant.of("messages: a silence counts from the guest's start")
            .patch(
                "ha",
                "worker.Restarter",
                "with(\"silent_seconds\", seconds.get())",
                "with(\"silent_seconds\", Duration.between(lost.run().since(),"
                    + " ports.now()).toSeconds())")
            .inScenario("messages/a-second-death-has-its-own-times.txt")
            .causing("false-restart"),
        Mutant.of("messages: a new daemon takes a dead host for alive")
            .patch(
                "daemon",
                "events.Messenger",
                "it.liveness() == Liveness.ALIVE",
                "it.liveness().isLive()")
            .patch("daemon", "events.Messenger", "if (published.open().contains(id) ||", "if (")
            .inScenario("messages/a-reboot-while-another-host-is-dead.txt")
            .causing("false-end"),
        Mutant.of("messages: a live host is called absent")
            .patch(
                "daemon",
                "failover.ClusterOverview",
                "case ALIVE, UNKNOWN, LATE -> Optional.empty();",
                "case ALIVE, UNKNOWN, LATE -> Optional.of(Absence.Kind.UNRESPONSIVE);")
            .inScenario("messages/a-second-death-has-its-own-times.txt")
            .causing("false-absence"),
        Mutant.of("messages: the guests of other hosts are called stranded")
            .patch(
                "report",
                "status.Incidents",
                "return guest.host().equals(host.name())",
                "return true || guest.host().equals(host.name())")
            .inScenario("messages/a-second-death-has-its-own-times.txt")
            .causing("false-down"),
        Mutant.of("guests: the wish of a stop does not prevent a failover")
            .patch(
                "ha",
                "rules.GuestMachine",
                "if (record.isToStop() && liveness.isGone()) {",
                "if (false) {")
            .patch("ha", "record.GuestRecord", "&& !isToStop());", ");")
            .inScenario("requests/a-stop-outlasts-its-host.txt")
            .causing("unfulfilled"),
        Mutant.of("guests: a start on request takes no memory until it has a process")
            .patch(
                "ha",
                "control.GuestController",
                "isStarting() ? memory() : 0",
                "inProgress.isStart() ? memory() : 0")
            .inScenario("requests/three-starts-share-one-account-of-memory.txt")
            .causing("overfilled"),
        Mutant.of("guests: the destination of a migration does not ask for room")
            .patch("ha", "worker.ProcessGate", "&& !wish.mayOvercommit()", "&& false")
            .inScenario("requests/two-drains-share-one-account-of-memory.txt")
            .causing("overfilled"),
        Mutant.of("guests: restarts are not counted")
            .patch("ha", "placement.Veto", "< GuestRecord.MAX_RESTARTS", "< Integer.MAX_VALUE")
            .inScenario("crashes/a-guest-crashes-too-often.txt")
            .causing("too-often"),
        Mutant.of("guests: a host without a watchdog counts as fenced")
            .patch("ha", "placement.Veto", "!record.run().watchdog() && !loss.isHostOff()", "false")
            // Without this second change, the leases would still refuse the restart.
            .patch(
                "lease",
                "OwnerLiveness",
                "env.timing().published().fencingOf(owner, delta)",
                "Fencing.WATCHDOG")
            .inScenario("fencing/a-host-without-a-watchdog-freezes.txt")
            .causing("runs-twice"),
        Mutant.of("guests: the leases of a host without a watchdog expire")
            .patch(
                "lease",
                "OwnerLiveness",
                "env.timing().published().fencingOf(owner, delta)",
                "Fencing.WATCHDOG")
            .inScenario("fencing/a-start-by-hand-waits-for-the-fencing.txt")
            .causing("runs-twice"),
        Mutant.of("guests: a start does not wait for the last host's firmware state")
            .patch("ha", "rules.FirmwareRules", "!last.isFinal() && mayBeRecorded", "false")
            .inScenario("firmware/the-last-host-cannot-record-the-state.txt")
            .causing("old-firmware"),
        Mutant.of("guests: the files of a transient guest are not held open")
            .patch(
                "ha", "recorder.HeldFirmware", "return isAwaitedBy(kept.record())", "return false")
            .inScenario("firmware/a-transient-guest-writes-as-it-shuts-down.txt")
            .causing("old-firmware"));
  }

  private static List<Mutant> ofGuests() {
    return List.of(
        Mutant.of("guests: a host trusts its own firmware files")
            .patch(
                "ha",
                "rules.FirmwareRules",
                "if (!isNewest(copy)) {",
                "if (copy.written().isEmpty()) {")
            .causing("old-firmware"),
        Mutant.of("guests: the firmware state is not saved after the end of a run")
            .patch(
                "ha",
                "recorder.StopRecorder",
                "byPath.addAll(changed.keySet());",
                "byPath.addAll(EnumSet.noneOf(FirmwareKind.class));")
            .causing("old-firmware"),
        Mutant.of("guests: a stop on purpose is taken for a crash")
            .patch(
                "ha",
                "control.GuestController",
                "case INTENDED -> GuestNote.Cause.ON_PURPOSE;",
                "case INTENDED -> GuestNote.Cause.CRASHED;")
            .from(58)
            .causing("was-stopped"),
        Mutant.of("guests: a guest waits for ever for the reboot of its host")
            .patch("ha", "rules.RestartRules", "&& !host.isOver(downtime.since(), rebootWait)", "")
            .from(298)
            .within(500)
            .causing("stays-down"),
        Mutant.of("guests: a lease that the starter has acquired counts as used")
            .from(38)
            .patch(
                "ha",
                "rules.LeaseEvidence",
                "if (isUntouched) {",
                "if (isUntouched && !isStarters) {")
            .within(500)
            .causing("stays-down"));
  }

  private static List<Mutant> ofRecords() {
    return List.of(
        Mutant.of("guests: a write by a command counts as harmless")
            .patch(
                "ha",
                "recorder.EvidenceReader",
                "return LaterUse.OTHER_WRITER;",
                "return LaterUse.HARMLESS;")
            .inScenario("failover/a-disk-was-repaired-since.txt")
            .causing("was-written"),
        Mutant.of("guests: a failover changes the home")
            .patch("ha", "record.Home", "return kept;", "return PRESENT_HOST;")
            .inScenario("homes/a-failover-keeps-the-home.txt")
            .causing("wrong-home"),
        Mutant.of("guests: a drain changes the home")
            .patch("ha", "record.Home", "&& !policies.ofSource().drained()", "")
            .inScenario("homes/a-drain-keeps-the-home.txt")
            .causing("wrong-home"),
        Mutant.of("guests: the only definition of a migrated guest is put aside")
            .patch(
                "ha",
                "record.GuestRecord",
                "guest.definition().presence() == Definition.Presence.DEFINED",
                "true")
            .inScenario("definitions/a-definition-stays-only-while-it-is-needed.txt")
            .causing("lost-definition"),
        Mutant.of("guests: no definition is put aside")
            .patch(
                "ha",
                "rules.GuestMachine",
                "} else if (mayUndefine(byRecord)) {",
                "} else if (false) {")
            .inScenario("definitions/the-definition-moves-in-a-failover.txt")
            .causing("leftover"),
        Mutant.of("guests: stale firmware files count as placed")
            .patch("ha", "worker.PlacedFirmware", "&& !notes.isLeftover(guest, it)", "")
            .inScenario("firmware/a-stale-copy-is-replaced.txt")
            .causing("needless-question"),
        Mutant.of("guests: a controller throws an exception")
            .patch(
                "ha",
                "rules.GuestMachine",
                "if (record.isEmpty() || !view.host().mayStart()",
                "if (!record.orElseThrow().hasRun() || !view.host().mayStart()")
            .inScenario("guests/a-guest-migrates.txt")
            .causing("internal-error"));
  }

  private static List<Mutant> ofStatements() {
    return List.of(
        Mutant.of("monitor: an alarm has the exit code 0")
            .patch("report", "status.Headline", "CRITICAL(2);", "CRITICAL(0);")
            .inScenario("monitor/a-power-cut.txt")
            .causing("false-green"),
        Mutant.of("monitor: an alarm is printed as OK")
            .patch("report", "status.MonitorLine", "level.forMonitor()", "Headline.Level.OK")
            .inScenario("monitor/a-power-cut.txt")
            .causing("false-green"),
        Mutant.of("monitor: a late renewal revives a dead host")
            .patch(
                "daemon",
                "failover.ClusterOverview",
                "live.removeIf(ports.cluster()::wasJustFoundDead);",
                "")
            .inScenario("monitor/a-renewal-lands-after-its-host-was-found-dead.txt")
            .causing("false-green"),
        Mutant.of("monitor: a failed start whose record stays is not published")
            .patch(
                "daemon",
                "failover.ClusterOverview",
                "return isRecordedHere(guest) && !guest.hasProcess();",
                "return false;")
            .inScene(Scenes.FAILOVER)
            .from(1711)
            .causing("false-green"),
        Mutant.of("messages: a heartbeat is dated ten seconds late")
            .patch(
                "cluster",
                "StoreWatch",
                "Instant seenAt = clock.wallTime().minus(heartbeat.age());",
                "Instant seenAt = clock.wallTime().minus(heartbeat.age()).plusSeconds(10);")
            .inScenario("messages/a-power-cut.txt")
            .causing("false-absence"),
        Mutant.of("messages: heartbeats that only the engine has seen are ignored")
            .patch(
                "cluster",
                "StoreWatch",
                "liveness == Liveness.ALIVE || isNewerThanNoted",
                "liveness == Liveness.ALIVE")
            .inScenario("messages/the-records-hang-during-the-last-renewals.txt")
            .causing("false-absence"),
        Mutant.of("messages: a heartbeat before a release counts as the last one")
            .patch("cluster", "StoreWatch", "lastHeartbeat.remove(member);", "")
            .inScenario("messages/a-host-shuts-down-while-the-records-hang.txt")
            .causing("false-absence"),
        Mutant.of("messages: a recorded start counts as a running guest")
            .patch(
                "daemon",
                "failover.ClusterOverview",
                "(status.hasProcess() && !status.isStarting())",
                "true")
            .inScene(Scenes.FAILOVER)
            .from(6546)
            .causing("false-end"),
        Mutant.of("messages: the death of a host is not told")
            .patch(
                "daemon",
                "events.Messenger",
                "boolean hasNews = told.addAll(news);",
                "if (incident instanceof HostAbsent) { return; } boolean hasNews ="
                    + " told.addAll(news);")
            .inScenario("failover/a-host-loses-its-power.txt")
            .causing("untold"),
        Mutant.of("messages: a guest that stays down is not told")
            .patch(
                "daemon",
                "events.Messenger",
                "boolean hasNews = told.addAll(news);",
                "if (incident instanceof Incident.GuestDown) { return; } boolean hasNews ="
                    + " told.addAll(news);")
            .inScenario("messages/a-return-is-told-while-a-guest-is-down.txt")
            .causing("untold"),
        Mutant.of("messages: no return is told while any guest is down")
            .patch(
                "daemon",
                "events.Messenger",
                "told.forEach(this::end);",
                "if (report.problemsOf(ProblemKind.GUEST_DOWN).isEmpty()) {"
                    + " told.forEach(this::end); }")
            .inScenario("messages/a-return-is-told-while-a-guest-is-down.txt")
            .causing("untold"));
  }
}
