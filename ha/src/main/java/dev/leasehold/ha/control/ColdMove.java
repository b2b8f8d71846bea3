// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import static dev.leasehold.ha.control.Operation.POLL;
import static dev.leasehold.ha.control.Operation.RECORDED;
import static dev.leasehold.ha.control.Operation.SHUTDOWN;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.placement.MovePlan;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Shuts a guest down, and waits until another host has started it. The guest's record names the
 * {@linkplain GuestRecord#destination destination} before the shutdown, and {@link RestartRules}
 * does the rest, so the guest is started even if this host dies.
 */
final class ColdMove extends MoveAttempt {
  /** How long the hosts have to start a guest that was shut down for its move. */
  private static final Duration COLD_START = Duration.ofMinutes(10);

  private static final RecordKind CHECKPOINTS = new RecordKind("checkpoints", 1);

  /** The phases, in their order. The next daemon plans anew unless the shutdown may have begun. */
  private enum Phase {
    /** The guest's images are checked. */
    CHECKING,
    /** The guest's record gets the destination, and the plan is checked once more. */
    RECORDING,
    /** The guest is asked to shut down. From here on, the move cannot be cancelled. */
    SHUTTING_DOWN,
    /** The guest is down, until the destination or else another host has started it. */
    STARTING,
    /** The checkpoints follow the guest, and its definition here goes. */
    CLEANING_UP,
    ENDED
  }

  /** Why the guest does not migrate. */
  private final MoveCause cause;

  /** What the guest does not get on its new host, as a clause. */
  private final String loss;

  private volatile Phase phase = Phase.CHECKING;

  /** The host on which the guest runs again, which need not be the destination. */
  private volatile Optional<String> newHost = Optional.empty();

  /** Empty in an attempt that is resumed. */
  private Optional<MovePlan.MoveCold> plan = Optional.empty();

  ColdMove(Move move, MovePlan.MoveCold plan, GuestProcess process) {
    super(move, plan.host(), process, Optional.of(plan.record()), definitionOf(move));
    this.cause = plan.cause();
    this.loss = plan.loss();
    this.plan = Optional.of(plan);
  }

  /** Parses the result of {@link #fields}. */
  ColdMove(Move move, Fields saved) throws DamagedRecordException {
    super(move, saved);
    this.cause =
        MoveCause.in(saved).orElseThrow(() -> new DamagedRecordException("it has no cause"));
    this.loss = saved.text("loss");
    this.phase = saved.get("phase", Phase::valueOf);
    this.newHost = saved.find("new_host");
  }

  @Override
  Fields fields() {
    return MoveCause.put(super.fields(), Optional.of(cause))
        .put("loss", loss)
        .put("phase", phase)
        .putAll("new_host", newHost.stream().toList());
  }

  @Override
  boolean hasBegun() {
    return phase.compareTo(Phase.SHUTTING_DOWN) >= 0;
  }

  /** Whether the guest was shut down, and no host has started it since. */
  boolean isDown() {
    return phase == Phase.STARTING && newHost.isEmpty();
  }

  /** Has the guest's controller write the destination into the guest's record. */
  void nameDestination() {
    move.controller()
        .ledger()
        .beginDeparture(move, new Departure(move.run, Optional.of(host), Optional.empty()));
  }

  @Override
  Optional<RequestOutcome> carryOut() throws IOException {
    for (Phase next = advance(); next != Phase.ENDED; next = advance()) {
      phase = next;
      move.noteProgress();
      job.enter(move, hasBegun() ? Operation.Phase.MOVING : Operation.Phase.PREPARING);
    }
    return outcome;
  }

  /** Does the work of the present phase, and returns the next phase. */
  private Phase advance() throws IOException {
    return switch (phase) {
      case CHECKING -> check();
      case RECORDING -> recordDestination();
      case SHUTTING_DOWN -> shutDown();
      case STARTING -> awaitStart();
      case CLEANING_UP -> cleanUp();
      case ENDED -> Phase.ENDED;
    };
  }

  private Phase end(RequestOutcome result) {
    try {
      saved().remove(checkpointsFile());
    } catch (IOException e) {
      // The guest's next cold move replaces the file, and a boot removes it.
    }
    outcome = Optional.of(result);
    return Phase.ENDED;
  }

  private Phase stay(MoveCause obstacle) {
    MovePlan.Stay stay = new MovePlan.Stay(Optional.of(cause), obstacle, false);
    return end(Code.STAYS.of(name).because(stay.cause()));
  }

  private Records saved() {
    return move.ports.requesting().jobs();
  }

  /** The checkpoints are large, and so are kept beside the job, which is saved at each change. */
  private String checkpointsFile() {
    return "checkpoints-" + uuid;
  }

  private Phase check() throws IOException {
    // The definition here, and its checkpoints, may go as soon as another host runs the guest.
    Fields checkpoints = new Fields().putAll("xml", move.moves().checkpoints(move.guest));
    saved().replace(checkpointsFile(), CHECKPOINTS.encode(checkpoints));
    return move.moves()
        .obstacleToBoot(move.guest, plan.orElseThrow().record())
        .map(it -> stay(MoveCause.Code.START_IN_DOUBT.of(it)))
        .orElse(Phase.RECORDING);
  }

  private Phase recordDestination() throws IOException {
    nameDestination();
    if (!move.await(
        "the record of " + name,
        RECORDED,
        () ->
            move.readRecord()
                .filter(it -> move.isOfRun(it) && it.destination().equals(Optional.of(host)))
                .isPresent())) {
      return move.process().isEmpty()
          ? end(Code.ENDED_IN_MOVE.of(name, move.here()))
          : stay(MoveCause.Code.RECORD_UNWRITABLE.of());
    }
    Optional<GuestProcess> process = move.process();
    if (process.isPresent()) {
      // The guest may have changed while its record was written, and the destination may have died.
      MovePlan.Step last = move.planner.planAgain(process.get(), plan.orElseThrow());
      if (job.isCancelled()) {
        return end(Code.STAYS.of(name).because(MoveCause.Code.CANCELLED.of()));
      }
      if (last instanceof MovePlan.Stay stay && move.process().isPresent()) {
        return stay(stay.obstacle());
      }
    }
    return Phase.SHUTTING_DOWN;
  }

  private Phase shutDown() throws IOException {
    try {
      if (move.process().isPresent()) {
        move.moves().shutDown(uuid);
      }
    } catch (LibvirtException e) {
      // The guest may still shut down if libvirt has not answered, or if the previous daemon has
      // asked for the shutdown already.
      if (e.isRefusal() && plan.isPresent() && move.process().isPresent()) {
        return stay(MoveCause.Code.SHUTDOWN_REFUSED.of(e.message()));
      }
    }
    String minutes = String.valueOf(SHUTDOWN.toMinutes());
    return move.await("the shutdown of " + name, SHUTDOWN, () -> move.process().isEmpty())
        ? Phase.STARTING
        : end(Code.NOT_SHUT_DOWN.of(name, minutes, ShellWord.of(name)));
  }

  private Phase awaitStart() throws IOException {
    newHost = awaitNewHost();
    isLost = newHost.filter(host::equalsIgnoreCase).isEmpty();
    if (newHost.isEmpty()) {
      return end(Code.DOWN.of(name));
    }
    if (newHost.get().equals(move.here())) {
      return end(Code.TAKEN_BACK.of(name, host, move.here()));
    }
    hasArrived = true;
    return Phase.CLEANING_UP;
  }

  /** Waits until a later process of the guest runs, and returns its host; empty if none does. */
  private Optional<String> awaitNewHost() throws IOException {
    long since = move.ports.nanos();
    while (!move.isOver(since, COLD_START)
        && move.await(
            "another host to start " + name,
            COLD_START,
            () -> wantedRun().filter(move::isOfRun).isEmpty())) {
      Optional<GuestRecord> next = wantedRun();
      if (next.isEmpty()) {
        break;
      }
      String other = next.get().run().host();
      long recordedAt = move.ports.nanos();
      Operation.Condition isReplaced =
          () ->
              move.readRecord()
                  .filter(it -> it.isSameRun(next.get()) && it.run().end() == End.NONE)
                  .isEmpty();
      boolean _ =
          move.await(
              "the start of " + name,
              COLD_START,
              () -> isReplaced.holds() || runsOn(other, recordedAt));
      if (!isReplaced.holds()) {
        return Optional.of(other).filter(_ -> runsOn(other, recordedAt));
      }
      move.ports.tasks().sleep(POLL);
    }
    return Optional.empty();
  }

  /** Reads the guest's record; empty if a person has stopped the guest, so that none starts it. */
  private Optional<GuestRecord> wantedRun() throws IOException {
    return move.readRecord().filter(it -> it.run().end() != End.ON_PURPOSE);
  }

  /**
   * Whether the guest's CPUs run on a host. A host records a start just before they do, and takes
   * that record back if the start fails. So if its libvirt cannot be asked, the record must last.
   */
  private boolean runsOn(String other, long recordedAt) {
    if (other.equals(move.here())) {
      return job.desk().processOf(uuid).filter(GuestProcess::isRunning).isPresent();
    }
    return stateOn(other)
        .map(it -> it == DomainState.RUNNING)
        .orElseGet(() -> move.isOver(recordedAt, SETTLED) && offerOf(move, other).isPresent());
  }

  private Phase cleanUp() throws IOException {
    sendCheckpoints().ifPresent(it -> job.add(Code.CHECKPOINTS_LOST.of(name, it)));
    // The new host has taken the definition, its autostart and the snapshots from the record.
    removeDefinition();
    return end(Code.MOVED_COLD.of(name, newHost.orElseThrow(), loss).because(cause));
  }

  /** Gives the new host the saved checkpoints, and returns a clause about a failure. */
  private Optional<String> sendCheckpoints() {
    try {
      // The file is missing only if the previous daemon has sent the checkpoints already.
      List<String> checkpoints =
          saved().read(checkpointsFile(), CHECKPOINTS).map(it -> it.all("xml")).orElse(List.of());
      return checkpoints.isEmpty()
          ? Optional.empty()
          : move.moves().listCheckpointsOn(uuid, newHost.orElseThrow(), checkpoints);
    } catch (IOException e) {
      return Optional.of("its checkpoints cannot be read: " + Reason.of(e));
    }
  }
}
