// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome.Code;
import java.util.Optional;

/**
 * Decides the steps of a move. A move waits for its turn, and is planned only then, because a block
 * job may begin, and other hosts may be drained, fill up or die meanwhile. {@link MigrationRules}
 * or {@link ColdMoveRules} then decide the steps of its {@link Attempt}.
 *
 * <p>Safety does not depend on these rules: the leases follow the guest as in any migration or
 * start. Does no I/O.
 */
record MoveRules(Course course) {

  Step next() {
    return switch (course.order().stage()) {
      case QUEUED -> awaitTurn();
      case PLANNING -> course.work(this::afterPlan);
      default ->
          course.order().attempt().orElseThrow().isCold()
              ? new ColdMoveRules(course).next()
              : new MigrationRules(course).next();
    };
  }

  private Step awaitTurn() {
    Optional<GuestView.LocalProcess> process = course.process();
    if (process.isEmpty()) {
      MoveCause cause =
          course.order().process().isPresent()
              ? MoveCause.Code.PROCESS_GONE.of()
              : MoveCause.Code.NOT_RUNNING.of(course.here());
      return course.end(
          course.order().is(Request.Kind.DRAIN)
              ? Code.HAS_LEFT.of(course.name(), course.here())
              : Code.STAYS.of(course.name()).because(cause));
    }
    if (process.get().isStarting() || process.get().migrates()) {
      return course.waitFor("the end of the start or migration of " + course.name());
    }
    return course.orders().hasTurn()
        ? course.enter(course.withProcess(), Stage.PLANNING)
        : new Step.Wait(
            course.order().is(Request.Kind.DRAIN) ? "" : "waiting for the move of another guest");
  }

  private Step afterPlan(StageResult result) {
    if (course.orders().isCalledOff() || course.process().isEmpty()) {
      return course.enter(Stage.QUEUED);
    }
    return switch (result) {
      case StageResult.Planned planned ->
          course.enter(course.order().with(Optional.of(planned.attempt())), Stage.PREPARING);
      case StageResult.Obstacle obstacle ->
          course.end(Code.STAYS.of(course.name()).because(obstacle.cause()));
      default -> course.endWith(result);
    };
  }
}
