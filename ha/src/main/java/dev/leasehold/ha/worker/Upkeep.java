// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.ports.GuestEvent;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.recorder.DefinitionRecorder;
import dev.leasehold.ha.recorder.GuestLedger;
import dev.leasehold.ha.recorder.RunRecorder;
import dev.leasehold.ha.recorder.SnapshotReturn;
import dev.leasehold.ha.recorder.StopRecorder;
import dev.leasehold.ha.rules.Action;
import dev.leasehold.ha.rules.AutostartRules;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.Decision;
import dev.leasehold.ha.rules.Examination;
import dev.leasehold.ha.rules.GuestMachine;
import dev.leasehold.ha.rules.GuestView;
import dev.leasehold.ha.rules.RecordedLeases;
import dev.leasehold.ha.rules.RestartRules;
import dev.leasehold.ha.rules.StartPurpose;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * The worker that carries out one {@link Action} for a guest, and returns its result. It blocks on
 * storage and on libvirt. One task at a time calls it.
 *
 * @param host describes this host as it is now
 */
public record Upkeep(
    Ports ports,
    GuestLedger ledger,
    Recorders recorders,
    Restarter restarter,
    ProcessGate gate,
    LeftoverRemoval leftover,
    Supplier<GuestView.Host> host) {

  /** Those who bring the record of one guest up to date. */
  public record Recorders(
      RunRecorder runs,
      StopRecorder stops,
      DefinitionRecorder unrun,
      SnapshotReturn parkedSnapshots) {}

  /** What has come of an action. */
  public sealed interface Result {}

  /** The action is done. */
  public record Done() implements Result {}

  /** The record lacks something that can be added only in a moment. */
  public record Unfinished() implements Result {}

  /** The guest's record, policies and leases were read. */
  public record Examined(Examination found) implements Result {}

  /**
   * This host has set out to start a lost guest.
   *
   * @param found the last examination before that start, unless another host had the claim
   */
  public record Attempted(Optional<Examination> found, StartResult start) implements Result {}

  /** The action has failed, by a fault of the storage or by a bug. */
  public record Failed(Exception cause) implements Result {}

  /**
   * Carries out the action of a decision.
   *
   * @param running the guest's process on this host
   * @param leases the exclusive leases of that process
   */
  public Result run(
      GuestView view, Decision chosen, Optional<GuestProcess> running, List<RecordedLease> leases) {
    try {
      return switch (chosen.action()) {
        case EXAMINE -> new Examined(examine(view));
        case FENCE -> askForFencing(view, chosen);
        case RESTART, START_AFTER_OUTAGE -> attempt(view, chosen);
        case RECORD_STOP -> recordStop();
        case RECORD_RUN -> {
          recorders.runs().follow(running.orElseThrow(), leases);
          recorders.parkedSnapshots().runIfDue();
          yield new Done();
        }
        default -> {
          change(view, chosen.action());
          yield new Done();
        }
      };
    } catch (IOException | RuntimeException e) {
      return new Failed(e);
    }
  }

  private void change(GuestView view, Action action) throws IOException {
    switch (action) {
      case ENABLE_AUTOSTART -> enableAutostart(view.process().orElseThrow().name());
      case UNDEFINE -> {
        if (view.progress().leftover() == GuestView.Leftover.RECORDED) {
          leftover.removeRecorded();
        } else {
          leftover.removeUnrecorded(view.hosts().orElseThrow());
        }
      }
      case RECORD_DRAINED -> end(view.record().orElseThrow(), End.DRAINED);
      case RECORD_WISHED_STOP -> end(view.record().orElseThrow(), End.ON_PURPOSE);
      case RECORD_UNKNOWN_END -> end(view.record().orElseThrow(), End.UNKNOWN);
      case RECORD_ARRIVAL -> {
        GuestRecord arrived = view.examination().flatMap(Examination::arrived).orElseThrow();
        boolean _ = ledger.replace(view.record().orElseThrow(), arrived);
      }
      case CANCEL_FAILOVER -> cancelFailover(view, view.record().orElseThrow());
      case FORGET_OUTAGE -> forgetOutage(view);
      case AUTOSTART -> autostart(view.note().autostart().orElseThrow());
      case SKIP_AUTOSTART -> skipAutostart(AutostartRules.evaluate(view));
      default -> throw new IllegalStateException(action + " has no worker");
    }
  }

  private Result recordStop() throws IOException {
    if (ledger.record().filter(GuestRecord::hasRun).isEmpty()) {
      recorders.unrun().record();
      return new Done();
    }
    if (!recorders.stops().record()) {
      return new Unfinished();
    }
    recorders.parkedSnapshots().runIfDue();
    return new Done();
  }

  private Examination examine(GuestView view) {
    Optional<GuestRecord> stopped =
        view.process().isPresent()
            ? Optional.empty()
            : view.note().outage().map(GuestNote.Outage::run);
    return new Examiner(ports, ledger).examine(stopped, view.cluster().orElseThrow().hosts());
  }

  /**
   * Whether the machine still decides on the same action after a new examination. So nothing is
   * started or fenced by a record, a policy or a lease that was read earlier.
   */
  private boolean isConfirmed(GuestView view, Decision chosen, Examination found) {
    GuestView.Progress progress =
        new GuestView.Progress(
            Optional.of(chosen),
            Action.NONE,
            GuestView.Comparison.NOT_DUE,
            true,
            GuestView.Leftover.NONE,
            view.progress().attempts());
    GuestView fresh =
        new GuestView(
            host.get(),
            view.cluster(),
            ledger.record(),
            view.process(),
            ledger.note(),
            Optional.of(found),
            progress,
            view.turn(),
            Optional.empty());
    return found.fault().isEmpty()
        && fresh.record().equals(view.record())
        && GuestMachine.decide(fresh).action() == chosen.action();
  }

  private Result askForFencing(GuestView view, Decision chosen) {
    Examination found = examine(view);
    if (isConfirmed(view, chosen, found)) {
      ClusterSnapshot snapshot = view.cluster().orElseThrow();
      Map<Member, Long> freeAt = snapshot.freeAt();
      RecordedLeases.overdueOwner(view.record().orElseThrow(), snapshot.hosts())
          .ifPresent(it -> ports.daemon().wantFencing(it, freeAt.getOrDefault(it, ports.nanos())));
    }
    return new Examined(found);
  }

  /** Makes one attempt to start a lost guest. */
  private Result attempt(GuestView view, Decision chosen) {
    try {
      return chosen.action() == Action.RESTART
          ? restart(view, chosen)
          : startAfterOutage(view, chosen);
    } catch (IOException e) {
      return new Attempted(
          Optional.empty(), new StartResult.Failed(String.valueOf(e.getMessage())));
    }
  }

  private Result restart(GuestView view, Decision chosen) throws IOException {
    GuestRecord lost = view.record().orElseThrow();
    Optional<Ports.Claim> claim =
        ports.processes().isHostShuttingDown() ? Optional.empty() : ports.daemon().claim(lost);
    if (claim.isEmpty()) {
      return new Attempted(Optional.empty(), new StartResult.NotTried());
    }
    try (Ports.Claim _ = claim.get()) {
      // Another host may have held the claim since the decision.
      Examination found = examine(view);
      return new Attempted(
          Optional.of(found),
          isConfirmed(view, chosen, found)
              ? restarter.restart(
                  lost, found.leases(), view.hosts().orElseThrow(), StartPurpose.FAILOVER)
              : new StartResult.NotTried());
    }
  }

  private Result startAfterOutage(GuestView view, Decision chosen) throws IOException {
    Examination found = examine(view);
    if (!isConfirmed(view, chosen, found)) {
      return new Attempted(Optional.of(found), new StartResult.NotTried());
    }
    Optional<String> _ = gate.takeRefusal(); // It belongs to an earlier start.
    StartResult start =
        restarter.startAfterOutage(
            view.note().outage().orElseThrow(), found.leases(), view.hosts().orElseThrow());
    // After a reboot, this start has taken the place of the guest's autostart.
    Optional<GuestNote.Autostart> replaced = view.note().autostart();
    if (start instanceof StartResult.Failed failed
        && replaced.isPresent()
        && ledger.note().autostart().isEmpty()) {
      reportNotAutostarted(replaced.get(), gate.takeRefusal().orElse(failed.error()));
    }
    return new Attempted(Optional.of(found), start);
  }

  private void autostart(GuestNote.Autostart due) {
    Optional<String> _ = gate.takeRefusal(); // It belongs to an earlier start.
    if (!(restarter.autostart(due) instanceof StartResult.Failed failed)) {
      ledger.change(it -> it.withAutostart(Optional.empty()));
    } else if (!host.get().isRetired()) {
      // A start that the daemon's own exit has ended is left to the next daemon.
      ledger.change(it -> it.withAutostart(Optional.empty()));
      reportNotAutostarted(due, gate.takeRefusal().orElse(failed.error()));
    }
  }

  private void end(GuestRecord record, End end) throws IOException {
    boolean _ = ledger.replace(record, record.ended(end));
  }

  /** A guest that may still run on a host without a watchdog does not count as stopped. */
  private void cancelFailover(GuestView view, GuestRecord record) throws IOException {
    boolean mayRun =
        !view.isFromThisMachine(record)
            && RecordedLeases.mayStillRun(
                record, RecordedLeases.liveness(record, view.hosts().orElseThrow()));
    boolean _ = ledger.replace(record, mayRun ? record.withoutHa() : record.ended(End.ON_PURPOSE));
  }

  private void forgetOutage(GuestView view) {
    GuestRecord run = view.note().outage().orElseThrow().run();
    ledger.change(it -> it.withOutage(Optional.empty()));
    if (!RestartRules.isLeftToItsRecord(view, run)) {
      Optional<String> failure = view.progress().attempts().failure();
      String changed =
          "it is not defined on this host with the disks that it had, or somebody has had one of"
              + " them since";
      String cause = failure.map(it -> "it cannot be started: " + it).orElse(changed);
      ports.warn(
          "guest %s is not restarted after the outage, because %s"
              .formatted(run.guest().name(), cause));
    }
  }

  private void enableAutostart(String name) {
    try {
      ports.starts().enableAutostart(ledger.uuid());
    } catch (LibvirtException e) {
      ports.warn(
          "guest %s keeps its HA, but libvirt has not enabled its autostart on this host: %s; run: virsh autostart %s"
              .formatted(name, e.message(), ShellWord.of(name)));
    }
  }

  private void skipAutostart(AutostartRules.BootDecision verdict) {
    Optional<GuestNote.Autostart> due = ledger.note().autostart();
    ledger.change(it -> it.withAutostart(Optional.empty()));
    if (verdict == AutostartRules.BootDecision.MOVED && due.isPresent()) {
      String unknown =
          "its record, which names its last host, cannot be read; see \"leasehold status\"";
      reportNotAutostarted(due.get(), ledger.record().map(this::describeLocation).orElse(unknown));
    }
  }

  private String describeLocation(GuestRecord record) {
    Run run = record.run();
    if (record.isForgotten()) {
      return "it was forgotten with --forget; to start it with the definition on this host: virsh"
          + " start "
          + ShellWord.of(record.guest().name());
    }
    return ports.ranHere(record)
        ? "another host has had one of its disks since; see \"leasehold why\""
        : "it has been on host %s since %s"
            .formatted(run.host(), ports.daemon().shown(run.since()));
  }

  private void reportNotAutostarted(GuestNote.Autostart due, String cause) {
    GuestEvent event = AutostartRules.skipped(ledger.uuid(), due, cause);
    Optional<String> elsewhere =
        ledger
            .record()
            .filter(it -> !it.isForgotten() && it.run().end() == End.NONE && !ports.ranHere(it))
            .map(it -> it.run().host());
    ports.daemon().report(elsewhere.map(it -> event.with("host", it)).orElse(event));
  }
}
