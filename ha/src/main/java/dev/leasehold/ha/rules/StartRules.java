// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ondisk.ShellWord;
import java.util.List;
import java.util.Optional;

/**
 * Decides the steps of a start or a fetch that a person has asked for. The guest needs no HA, and
 * neither a pause, nor {@code restart_first}, nor the limit of restarts holds it back. It gets its
 * memory from the same account as a failover. Does no I/O.
 *
 * @param upkeep the action that the machine would choose for the guest without this order
 */
record StartRules(Course course, Action upkeep) {

  Step next() {
    return switch (course.order().stage()) {
      case QUEUED ->
          starts() || course.orders().hasTurn()
              ? course.enter(Stage.AWAITING_ROOM)
              : new Step.Wait("");
      case AWAITING_ROOM -> awaitRoom();
      case STARTING -> course.work(this::afterStart);
      case AWAITING_PROCESS -> awaitProcess();
      default -> throw new IllegalStateException("a start is never " + course.order().stage());
    };
  }

  private boolean starts() {
    return course.order().is(Request.Kind.START);
  }

  private Step awaitRoom() {
    GuestView view = course.view();
    if (course.orders().isCalledOff()) {
      return course.end(course.calledOff());
    }
    if (starts() && course.process().filter(GuestView.LocalProcess::isPaused).isPresent()) {
      return notStarted("it is paused there; see: leasehold why " + ShellWord.of(course.name()));
    }
    if (starts() && course.process().filter(it -> !it.isStarting()).isPresent()) {
      return course.end(Code.RUNS_ALREADY.of(course.name(), course.here()));
    }
    // A recorder that wrote beside the start would change the record that the start has checked.
    boolean isUpkeepDue =
        view.progress().inProgress() != Action.NONE
            || (upkeep != Action.NONE && upkeep != Action.EXAMINE);
    if (isUpkeepDue) {
      return course.isOver(Course.HANGING)
          ? course.end(Code.HANGS.of(course.name(), course.here()))
          : new Step.Wait("");
    }
    if (!starts()) {
      return course.continueAt(Stage.STARTING);
    }
    GuestView.Turn turn = view.turn();
    Optional<FailoverObstacle> noRoom =
        new MemoryCapacity(turn.room(), List.of())
            .lacks(view.record().map(it -> it.guest().memory()).orElse(0L), Optional.empty());
    if (noRoom.isEmpty() && turn.isOpen()) {
      return course.continueAt(Stage.STARTING);
    }
    // A start that is under way may fail, and then leaves its memory.
    if (turn.areStartsInProgress() && !course.isOver(Course.HANGING)) {
      return course.waitFor("the starts of other guests");
    }
    return notStarted(
        noRoom.map(FailoverObstacle::message).orElse("other guests are being started; try again"));
  }

  private Step afterStart(StageResult result) {
    return switch (result) {
      case StageResult.Done _ -> course.enter(Stage.AWAITING_PROCESS);
      case StageResult.Outdated _ ->
          course.isOver(Course.HANGING)
              ? course.end(Code.BUSY.of(course.name()))
              : course.continueAt(Stage.AWAITING_ROOM);
      default -> course.endWith(result);
    };
  }

  private Step awaitProcess() {
    if (starts() && course.process().filter(it -> !it.isStarting()).isPresent()) {
      return course.end(Code.STARTED.of(course.name(), course.here()));
    }
    if (starts() && !course.isOver(Course.RECORDED) && !course.orders().isReplaced()) {
      return course.waitFor("the start of " + course.name());
    }
    return course.order().isResumed()
        ? course.end(Code.INTERRUPTED.of(course.here()))
        : notStarted("it has ended again; see \"leasehold guests\"");
  }

  private Step notStarted(String cause) {
    return course.end(Code.NOT_STARTED.of(course.name(), course.here(), cause));
  }
}
