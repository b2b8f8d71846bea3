// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ondisk.ShellWord;
import java.time.Duration;
import java.util.Optional;

/**
 * The part of {@link GuestMachine} that decides the next {@link Step} of a guest's orders. The
 * orders are served one after the other, and a stop calls off the order before it. Does no I/O.
 */
final class OrderRules {

  /** How long an order waits behind another one. A move waits until that one is answered. */
  private static final Duration BEHIND = Duration.ofMinutes(1);

  private OrderRules() {}

  /**
   * Decides the next step.
   *
   * @param upkeep the action that the machine would choose for the guest without its orders
   */
  static Step next(GuestView view, OrderView orders, Action upkeep) {
    Course course = new Course(view, orders);
    for (Order waiting : orders.later()) {
      Optional<RequestOutcome> refusal = refusalOf(waiting, course);
      if (refusal.isPresent()) {
        return course.enter(waiting, Stage.ENDED, refusal.get());
      }
    }
    if (course.order().stage() == Stage.QUEUED && orders.isCalledOff()) {
      return course.end(course.calledOff());
    }
    return switch (course.order().request().kind()) {
      case STOP -> new StopRules(course).next();
      case START, FETCH -> new StartRules(course, upkeep).next();
      case MOVE, DRAIN -> new MoveRules(course).next();
      case FORGET, CHOOSE_FIRMWARE -> override(course);
      case PREPARE, REMEMBER_REFUSAL -> receive(course);
      case CANCEL -> throw new IllegalStateException("a cancellation has no order");
    };
  }

  /** Says why an order is to wait behind the first one no longer. */
  private static Optional<RequestOutcome> refusalOf(Order waiting, Course course) {
    Order first = course.order();
    if (course.orders().cancelled().contains(waiting)) {
      return Optional.of(course.cancelled(waiting));
    }
    boolean isShuttingDown = first.stage() == Stage.AWAITING_EXIT && course.process().isPresent();
    if (waiting.is(Request.Kind.STOP) && isShuttingDown) {
      // A stop that cannot be made must not withdraw the wish of the shutdown that is under way.
      return new StopRules(course).refusalOf(waiting.request());
    }
    if (first.isOverdue() && !waiting.is(Request.Kind.STOP)) {
      return Optional.of(
          isShuttingDown
              ? Code.STILL_SHUTTING_DOWN.of(course.name(), ShellWord.of(course.name()))
              : Code.BUSY.of(course.name()));
    }
    return !waiting.isMove() && course.view().host().isOver(waiting.since(), BEHIND)
        ? Optional.of(Code.BUSY.of(course.name()))
        : Optional.empty();
  }

  private static Step override(Course course) {
    if (course.order().stage() == Stage.QUEUED) {
      return course.enter(Stage.OVERRIDING);
    }
    // The guest may have run since, and nobody has asked to give up what it has written.
    return course.order().isResumed()
        ? course.end(Code.INTERRUPTED.of(course.here()))
        : course.work(course::endWith);
  }

  private static Step receive(Course course) {
    return course.order().stage() == Stage.QUEUED
        ? course.enter(Stage.RECEIVING)
        : course.work(it -> it instanceof StageResult.Done ? course.end() : course.endWith(it));
  }
}
