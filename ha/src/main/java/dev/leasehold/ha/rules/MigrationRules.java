// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.libvirt.client.DomainState;
import java.time.Duration;
import java.util.Optional;

/**
 * Decides the steps of a live migration on its source. The migration has succeeded only when the
 * guest runs on the destination, and that host has recorded it. If it fails and the guest still
 * runs here, the move is planned again. Does no I/O.
 */
record MigrationRules(Course course) {

  /** How long libvirt has to clean up after a migration. */
  private static final Duration LIBVIRT_STEP = Duration.ofMinutes(1);

  /** How long the destination has to take the leases, and to record the guest's arrival. */
  private static final Duration DESTINATION_STEP = Duration.ofMinutes(1);

  Step next() {
    return switch (course.order().stage()) {
      case PREPARING -> course.work(this::afterPreparation);
      case ANNOUNCING -> announce();
      case FORGETTING_SNAPSHOTS ->
          course.work(result ->
              result instanceof StageResult.Done
                  ? course.enter(Stage.MIGRATING)
                  : afterFailure(result, Stage.GIVING_UP));
      case MIGRATING ->
          course.work(
              isCalledOff(),
              result ->
                  result instanceof StageResult.Done
                      ? course.enter(Stage.SETTLING)
                      : afterFailure(result, Stage.SETTLING));
      case SETTLING -> settle();
      case AWAITING_LEASES -> awaitLeases();
      case GIVING_UP -> course.work(/* isCalledOff= */ false, _ -> giveUp());
      case AWAITING_ARRIVAL -> awaitArrival();
      case CONFIRMING -> course.work(/* isCalledOff= */ false, this::judgeArrival);
      case CLEANING_UP -> course.work(/* isCalledOff= */ false, this::afterCleanup);
      default -> throw new IllegalStateException("a migration is never " + course.order().stage());
    };
  }

  private Attempt attempt() {
    return course.order().attempt().orElseThrow();
  }

  private boolean isCalledOff() {
    return course.orders().isCalledOff() || isDestinationDrained();
  }

  /**
   * Whether the destination has begun a drain of its own. Each drain first marks its host as
   * drained and then lists its guests. So either that list has the guest that is on its way there,
   * or this method sees the mark.
   */
  private boolean isDestinationDrained() {
    return course.view().cluster().filter(it -> it.isDrained(attempt().host())).isPresent();
  }

  private Step afterPreparation(StageResult result) {
    return result instanceof StageResult.Planned prepared
        ? course.enter(course.order().with(Optional.of(prepared.attempt())), Stage.ANNOUNCING)
        : afterFailure(result, Stage.GIVING_UP);
  }

  /** A migration does not need its wish for safety, so it continues without it after a while. */
  private Step announce() {
    if (isCalledOff() || course.process().isEmpty()) {
      return course.enter(Stage.GIVING_UP);
    }
    if (attempt().before().isRecorded()
        && !course.isAnnounced()
        && !course.isOver(Course.RECORDED)) {
      return course.waitFor("the record of " + course.name());
    }
    return course.enter(
        attempt().parking().isPresent() ? Stage.FORGETTING_SNAPSHOTS : Stage.MIGRATING);
  }

  private Step afterFailure(StageResult result, Stage next) {
    String host = attempt().host();
    if (isCalledOff()) {
      return course.enter(next);
    }
    return switch (result) {
      case StageResult.Failed failed -> {
        MoveCause cause = MoveCause.Code.MIGRATION_FAILED.of(host, failed.error());
        yield course.enter(
            course.order().with(new Order.Failure(host, cause, failed.isTemporary())), next);
      }
      // A connection that loses its packets looks like a guest that is too busy.
      case StageResult.Obstacle(MoveCause cause) -> {
        boolean isTemporary = cause.code() == MoveCause.Code.NO_PROGRESS;
        yield course.enter(course.order().with(new Order.Failure(host, cause, isTemporary)), next);
      }
      default -> course.endWith(result);
    };
  }

  private Step settle() {
    return course.process().filter(GuestView.LocalProcess::migrates).isPresent()
            && !course.isOver(LIBVIRT_STEP)
        ? course.waitFor("libvirt to end the migration of " + course.name())
        : course.enter(Stage.AWAITING_LEASES);
  }

  /**
   * Judges the migration by where the guest is, because libvirt's call also fails if its connection
   * is lost after the switch-over. libvirt leaves the source paused if it has missed the
   * destination's answer. The daemon then ends that process or resumes it, as soon as the leases
   * prove which is right. The leases prove nothing while the guest stays suspended.
   */
  private Step awaitLeases() {
    Optional<GuestView.LocalProcess> process = course.process();
    if (process.isEmpty()) {
      return course.enter(Stage.AWAITING_ARRIVAL);
    }
    if (process.get().isRunning()) {
      return course.enter(Stage.GIVING_UP);
    }
    boolean isThere = attempt().before().isRecorded() && isRecordedOnDestination();
    boolean isDecided = attempt().before().isPaused() && (isThere || !lacksLeases(process.get()));
    // The snapshots stay parked meanwhile, because libvirt ends no stale copy that has any.
    if (!isDecided && !course.isOver(DESTINATION_STEP)) {
      return new Step.WaitForRecord(
          "waiting for the leases to show where " + course.name() + " runs");
    }
    return course.enter(isThere ? Stage.AWAITING_ARRIVAL : Stage.GIVING_UP);
  }

  private boolean lacksLeases(GuestView.LocalProcess process) {
    return process.leases() < attempt().before().leases();
  }

  private boolean isRecordedOnDestination() {
    return course
        .view()
        .record()
        .filter(it -> it.run().host().equalsIgnoreCase(attempt().host()))
        .isPresent();
  }

  private Step giveUp() {
    String host = attempt().host();
    Optional<GuestView.LocalProcess> process = course.process();
    if (process.isEmpty()) {
      return course.end(Code.ENDED_IN_MOVE.of(course.name(), course.here()));
    }
    Order failed =
        isDestinationDrained()
            ? course
                .order()
                .with(new Order.Failure(host, MoveCause.Code.TARGET_DRAINED.of(host), true))
            : course.order();
    // After a further migration, the guest would stay paused as if a person had suspended it.
    if (process.get().migrates()
        || (process.get().isPaused()
            && (!attempt().before().isPaused() || lacksLeases(process.get())))) {
      MoveCause cause =
          failed.failures().stream()
              .filter(it -> it.host().equals(host))
              .map(Order.Failure::cause)
              .findFirst()
              .orElse(MoveCause.Code.MIGRATION_CUT_OFF.of(host));
      return course.end(Code.LEFT_PAUSED.of(course.name()).because(cause));
    }
    return course.enter(failed.with(Optional.empty()), Stage.QUEUED);
  }

  private Step awaitArrival() {
    boolean isAwaited =
        attempt().before().isRecorded()
            && (course.view().record().isEmpty()
                || course.ownRecord().filter(it -> !hasEnded(it)).isPresent());
    if (isAwaited && !course.isOver(DESTINATION_STEP)) {
      return new Step.WaitForRecord(
          "waiting for %s to record %s".formatted(attempt().host(), course.name()));
    }
    return failedArrival().orElseGet(() -> course.enter(Stage.CONFIRMING));
  }

  private static boolean hasEnded(GuestRecord record) {
    return record.run().end() == End.CRASHED || record.run().end() == End.ON_PURPOSE;
  }

  /** Ends the order if the guest's record shows that the guest has died, or is somewhere else. */
  private Optional<Step> failedArrival() {
    Optional<GuestRecord> record = course.view().record();
    if (!attempt().before().isRecorded() || record.isEmpty()) {
      return Optional.empty();
    }
    if (course.order().showsDeath(record.get(), course.view().host().settings().machine())) {
      return Optional.of(lost(Code.DIED_ON_ARRIVAL));
    }
    boolean hasEndedHere =
        course.ownRecord().isPresent() ? hasEnded(record.get()) : !isRecordedOnDestination();
    return hasEndedHere
        ? Optional.of(course.end(Code.ENDED_IN_MOVE.of(course.name(), course.here())))
        : Optional.empty();
  }

  private Step judgeArrival(StageResult result) {
    Optional<Step> failure = failedArrival();
    if (failure.isPresent()) {
      return failure.get();
    }
    Optional<Boolean> hasProcess =
        result instanceof StageResult.Seen seen
            ? seen.state().map(DomainState::hasProcess)
            : Optional.empty();
    boolean isRecorded = attempt().before().isRecorded();
    boolean isRecordedThere = isRecorded && isRecordedOnDestination();
    boolean wasStopped =
        course.view().record().filter(it -> it.run().end() == End.ON_PURPOSE).isPresent();
    if (hasProcess.equals(Optional.of(false)) && isRecordedThere && !wasStopped) {
      return lost(Code.DIED_ON_ARRIVAL);
    }
    boolean isConfirmed = isRecorded ? isRecordedThere : hasProcess.orElse(false);
    return isConfirmed
        ? course.enter(course.order().with(Attempt.Fate.ARRIVED), Stage.CLEANING_UP)
        : lost(Code.ARRIVAL_UNCONFIRMED);
  }

  /**
   * Ends a migration whose guest is not known to run on the destination. The attempt counts as
   * lost, so that a drain does not expose further guests to the same fault.
   */
  private Step lost(Code outcome) {
    return course.enter(
        course.order().with(Attempt.Fate.LOST),
        Stage.ENDED,
        outcome.of(course.name(), attempt().host()));
  }

  private Step afterCleanup(StageResult result) {
    return result instanceof StageResult.Answer migrated && isDestinationDrained()
        ? course.end(Code.TARGET_DRAINED.of(course.name(), attempt().host()), migrated.outcome())
        : course.endWith(result);
  }
}
