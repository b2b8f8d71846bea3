// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.placement.MovePlan;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ondisk.ShellWord;
import java.time.Duration;
import java.util.Optional;

/**
 * Decides the steps of a cold move on the host that the guest leaves. That host only records the
 * wish, shuts the guest down, and watches. The next start is decided by the guest's record, as in a
 * failover, so it happens even if this host dies. Does no I/O.
 */
record ColdMoveRules(Course course) {

  /** How long the command waits for some host to start the guest. */
  private static final Duration COLD_START = Duration.ofMinutes(10);

  Step next() {
    return switch (course.order().stage()) {
      case PREPARING -> course.work(result -> afterCheck(result, Stage.ANNOUNCING));
      case ANNOUNCING -> announce();
      case REPLANNING -> course.work(result -> afterCheck(result, Stage.SHUTTING_DOWN));
      case SHUTTING_DOWN ->
          course.shutDown(error -> stay(MoveCause.Code.SHUTDOWN_REFUSED.of(error)));
      case AWAITING_EXIT -> awaitExit();
      case WITHDRAWING -> course.withdraw();
      case AWAITING_START -> awaitStart();
      case CONFIRMING -> confirm();
      case CLEANING_UP -> course.work(/* isCalledOff= */ false, course::endWith);
      default -> throw new IllegalStateException("a cold move is never " + course.order().stage());
    };
  }

  private Attempt attempt() {
    return course.order().attempt().orElseThrow();
  }

  private Step afterCheck(StageResult result, Stage next) {
    if (course.orders().isCalledOff()) {
      return backToQueue();
    }
    if (course.process().isEmpty()) {
      return afterEarlyExit();
    }
    return switch (result) {
      case StageResult.Done _ -> course.enter(next);
      case StageResult.Obstacle obstacle -> stay(obstacle.cause());
      default -> course.endWith(result);
    };
  }

  private Step announce() {
    if (course.orders().isCalledOff()) {
      return backToQueue();
    }
    if (course.process().isEmpty()) {
      return afterEarlyExit();
    }
    if (course.isAnnounced()) {
      return course.enter(Stage.REPLANNING);
    }
    return course.isOver(Course.RECORDED)
        ? stay(MoveCause.Code.RECORD_UNWRITABLE.of())
        : course.waitFor("the record of " + course.name());
  }

  /**
   * Handles a guest that has exited before it was asked to shut down. The move continues only if
   * the record already has the wish to move, because the other hosts act on that wish.
   */
  private Step afterEarlyExit() {
    return course.order().departure().isPresent() && course.isAnnounced()
        ? course.enter(Stage.AWAITING_START)
        : course.end(Code.ENDED_IN_MOVE.of(course.name(), course.here()));
  }

  private Step backToQueue() {
    return course.enter(course.order().with(Optional.empty()), Stage.QUEUED);
  }

  private Step stay(MoveCause obstacle) {
    MoveCause cause = ((Attempt.Cold) attempt().way()).cause();
    return course.end(
        Code.STAYS
            .of(course.name())
            .because(new MovePlan.Stay(Optional.of(cause), obstacle, false).cause()));
  }

  /**
   * Nothing takes the press of the power button back, and a guest whose move was cancelled would
   * stay off. So a cancellation counts only once the shutdown is overdue.
   */
  private Step awaitExit() {
    String name = course.name();
    if (course.process().isEmpty()) {
      return course.enter(Stage.AWAITING_START);
    }
    if (course.orders().isReplaced()) {
      return course.end(Code.REPLACED.of(name));
    }
    if (course.order().isOverdue() && course.orders().isCancelled()) {
      return course.enter(Stage.WITHDRAWING);
    }
    return course.order().isOverdue() || !course.isOver(Course.SHUTDOWN)
        ? course.waitFor("the shutdown of " + name)
        : course.overdue(
            Code.MOVES_LATER.of(
                name,
                String.valueOf(Course.SHUTDOWN.toMinutes()),
                attempt().host(),
                ShellWord.of(name)));
  }

  private Step awaitStart() {
    String name = course.name();
    Optional<GuestRecord> record = course.view().record();
    if (course.orders().isReplaced()) {
      return course.end(Code.REPLACED.of(name));
    }
    if (record.filter(it -> it.run().end() == End.ON_PURPOSE).isPresent()
        && course.ownRecord().isPresent()) {
      return course.end(Code.ENDED_IN_MOVE.of(name, course.here()));
    }
    if (course.isOver(COLD_START) && !course.order().isOverdue()) {
      return course.enter(
          course.order().with(Attempt.Fate.LOST).overdue(),
          Stage.AWAITING_START,
          Code.DOWN.of(name));
    }
    // The order lasts until the end is recorded, because its wish makes that end part of the move.
    if (course.isOver(COLD_START) || attempt().fate() == Attempt.Fate.LOST) {
      return course.isEndUnrecorded() ? new Step.Wait("") : course.end();
    }
    if (course.ownRecord().isEmpty() && record.isPresent()) {
      if (record.get().run().end() == End.NONE) {
        return course.continueAt(Stage.CONFIRMING);
      }
      if (!record.get().wantsFailover()) {
        return course.enter(
            course.order().with(Attempt.Fate.LOST), Stage.ENDED, Code.DOWN.of(name));
      }
    }
    return new Step.WaitForRecord("waiting for another host to start " + name);
  }

  private Step confirm() {
    if (course.orders().isReplaced()) {
      return course.end(Code.REPLACED.of(course.name()));
    }
    return course.work(
        /* isCalledOff= */ false,
        result ->
            result instanceof StageResult.Done
                ? hasStarted()
                : course.continueAt(Stage.AWAITING_START));
  }

  private Step hasStarted() {
    Optional<GuestRecord> record = course.view().record();
    if (record.isEmpty() || course.ownRecord().isPresent()) {
      return course.continueAt(Stage.AWAITING_START);
    }
    String destination = attempt().host();
    boolean isThere = record.get().run().host().equalsIgnoreCase(destination);
    Order next = course.order().with(isThere ? Attempt.Fate.ARRIVED : Attempt.Fate.LOST);
    return course.view().isFromThisMachine(record.get())
        ? course.enter(
            next, Stage.ENDED, Code.TAKEN_BACK.of(course.name(), destination, course.here()))
        : course.enter(next, Stage.CLEANING_UP);
  }
}
