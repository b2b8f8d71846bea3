// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.ports.GuestMoves;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.rules.Attempt;
import dev.leasehold.ha.rules.StageResult;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.OldCopy;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * The workers that confirm the arrival of a guest which has left this host, and send after it what
 * has stayed behind. They block on storage, and on the libvirt of both hosts.
 */
record MoveCompletion(Errand errand) {

  /** A start that this host cannot watch is assumed to have succeeded after this long. */
  private static final Duration SETTLED = Duration.ofSeconds(10);

  private static final RecordKind CHECKPOINTS = new RecordKind("checkpoints", 1);

  private Attempt attempt() {
    return errand.order().attempt().orElseThrow();
  }

  /** Asks the libvirt of a host for the guest's state; empty if that libvirt cannot be asked. */
  private Optional<DomainState> stateOn(String other) {
    try {
      return errand.has(Request.Flag.RESTART)
          ? Optional.empty()
          : Optional.of(errand.moves().stateOn(errand.uuid(), other));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  // ---- after a migration ----

  StageResult askDestination() {
    return new StageResult.Seen(stateOn(attempt().host()));
  }

  /** The autostart setting and the checkpoints follow the guest, and its definition here goes. */
  StageResult afterMigration() throws IOException {
    String name = errand.name();
    String host = attempt().host();
    Optional<Definition.Local> defined = errand.definition();
    if (defined.isPresent()) {
      Optional<String> obstacle = sendSettings(defined.get());
      if (obstacle.isPresent()) {
        keepDefinition(obstacle.get());
      } else if (errand.process().isPresent()) {
        keepDefinition("an old copy is paused there, which this ends: " + OldCopy.command(name));
      } else {
        removeDefinition();
      }
    }
    var _ = awaitSnapshots();
    if (errand.order().is(Request.Kind.DRAIN) && errand.ledger().read().isEmpty()) {
      errand
          .work()
          .tell(Code.NO_HOME.of(name, host, ShellWord.of(name), ShellWord.of(errand.here())));
    }
    ((Attempt.Live) attempt().way())
        .warning()
        .ifPresent(it -> errand.work().tell(Code.OVERCOMMITS.of(name, it)));
    return Errand.answer(Code.MIGRATED.of(name, host));
  }

  /**
   * Gives the destination the autostart setting and the checkpoints, and returns what has failed.
   */
  private Optional<String> sendSettings(Definition.Local defined) {
    GuestMoves moves = errand.moves();
    String host = attempt().host();
    try {
      // libvirt refuses this for a transient guest. So if it succeeds, the guest is defined there.
      moves.setAutostartOn(errand.uuid(), host, defined.hasAutostart());
      return moves.listCheckpointsOn(errand.uuid(), host, moves.checkpoints(errand.order().qemu()));
    } catch (IOException e) {
      return Optional.of(
          "its autostart setting or its checkpoints have not moved: " + Restarter.messageOf(e));
    }
  }

  /** Waits until the guest's host has given a parked list of snapshots back to its libvirt. */
  StageResult awaitSnapshots() throws IOException {
    if (attempt().parking().isPresent()
        && !errand
            .work()
            .await(
                "the snapshots of " + errand.name(),
                Work.RECORDED,
                () -> errand.ledger().archive().parking().isEmpty())) {
      errand.work().tell(Code.SNAPSHOTS_PARKED.of(errand.name()));
    }
    return new StageResult.Done();
  }

  // ---- after a cold move ----

  /**
   * Waits until the CPUs of the guest's recorded run are running. A host records a start just
   * before they do, and takes that record back if the start fails. So if its libvirt cannot be
   * asked, the record must last.
   *
   * @return {@link StageResult.Outdated} if that run has ended or does not run in time
   */
  StageResult confirmStart() throws IOException {
    Optional<GuestRecord> next = errand.ledger().record();
    long recordedAt = errand.ports().nanos();
    Work.Condition isReplaced =
        () ->
            errand
                .ledger()
                .read()
                .filter(it -> next.filter(it::isSameRun).isPresent() && it.run().end() == End.NONE)
                .isEmpty();
    boolean isDecided =
        errand
            .work()
            .await(
                "the start of " + errand.name(),
                Work.RECORDED,
                () -> isReplaced.holds() || runs(next.orElseThrow(), recordedAt));
    return isDecided && !isReplaced.holds() ? new StageResult.Done() : new StageResult.Outdated();
  }

  private boolean runs(GuestRecord record, long recordedAt) {
    String host = record.run().host();
    if (errand.ports().ranHere(record)) {
      Guest guest = new Guest(record.uuid(), record.guest().name(), record.run().pid());
      return errand.ports().processes().find(guest).filter(GuestProcess::isRunning).isPresent();
    }
    return stateOn(host)
        .map(it -> it == DomainState.RUNNING)
        .orElseGet(() ->
            errand.work().isOver(recordedAt, SETTLED) && errand.work().offerOf(host).isPresent());
  }

  private String checkpointsFile() {
    return Ports.Requesting.checkpointsOf(errand.uuid());
  }

  private Records saved() {
    return errand.ports().requesting().jobs();
  }

  /** The definition here, and its checkpoints, may go as soon as another host runs the guest. */
  void saveCheckpoints() throws IOException {
    List<String> checkpoints = errand.moves().checkpoints(errand.order().qemu());
    if (checkpoints.isEmpty()) {
      saved().remove(checkpointsFile());
    } else {
      saved()
          .replace(checkpointsFile(), CHECKPOINTS.encode(new Fields().putAll("xml", checkpoints)));
    }
  }

  /**
   * Cleans up on the source after a cold move: sends the checkpoints, and removes the local
   * definition. Nothing else is sent, because the new host has restored the definition, the
   * autostart flag and the snapshots from the guest's record.
   */
  StageResult afterColdMove() throws IOException {
    String name = errand.name();
    String host = errand.ledger().read().map(it -> it.run().host()).orElse(attempt().host());
    sendCheckpoints(host).ifPresent(it -> errand.work().tell(Code.CHECKPOINTS_LOST.of(name, it)));
    removeDefinition();
    Attempt.Cold cold = (Attempt.Cold) attempt().way();
    return Errand.answer(Code.MOVED_COLD.of(name, host, cold.loss()).because(cold.cause()));
  }

  /** Gives the new host the saved checkpoints, and returns a clause about a failure. */
  private Optional<String> sendCheckpoints(String host) {
    try {
      List<String> checkpoints =
          saved().read(checkpointsFile(), CHECKPOINTS).map(it -> it.all("xml")).orElse(List.of());
      return checkpoints.isEmpty()
          ? Optional.empty()
          : errand.moves().listCheckpointsOn(errand.uuid(), host, checkpoints);
    } catch (IOException e) {
      return Optional.of("its checkpoints cannot be read: " + Reason.of(e));
    }
  }

  // ---- the definition that the guest has left here ----

  private void removeDefinition() throws IOException {
    // The daemon takes a guest for deleted if the host in its record does not define it.
    String machine = errand.ports().machine();
    if (!errand
        .work()
        .await(
            "the new record of " + errand.name(),
            Work.RECORDED,
            () ->
                errand
                    .ledger()
                    .read()
                    .filter(GuestRecord::isListed)
                    .map(it -> it.isDefinedElsewhere(machine))
                    .orElse(true))) {
      keepDefinition("its new host has not recorded it");
      return;
    }
    Optional<Definition.Local> left = errand.definition();
    if (left.isEmpty()) {
      return;
    }
    Attempt.Before before = attempt().before();
    if (!before.definition().equals(left.map(Definition.Local::written))) {
      keepDefinition(
          before.definition().isEmpty() && !before.isRecorded()
              ? "it was defined on both hosts, and has no record"
              : "it was edited there during the move");
      return;
    }
    try {
      errand.ports().starts().undefine(errand.uuid(), left.get());
    } catch (IOException e) {
      // After a cold move, the guest's upkeep may have put the definition aside just now.
      if (errand.definition().isPresent()) {
        keepDefinition(Reason.of(e));
      }
    }
  }

  /** Disables the autostart of a definition that stays here, and warns of that definition. */
  private void keepDefinition(String cause) {
    try {
      errand.moves().disableAutostart(errand.uuid());
    } catch (IOException e) {
      // The warning says that the guest still has autostart here.
    }
    boolean hasAutostart = errand.definition().filter(Definition.Local::hasAutostart).isPresent();
    errand
        .work()
        .tell(
            Code.STAYS_DEFINED.of(
                errand.name(),
                errand.here(),
                hasAutostart ? " with autostart" : "",
                cause,
                ShellWord.of(errand.name())));
  }
}
