// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * One guest's first {@link Order} at one moment, with the questions and the kinds of {@link Step}
 * that the rules of all orders share. Does no I/O.
 */
record Course(GuestView view, OrderView orders) {

  /** How long a guest has to shut down before that is overdue. libvirt-guests allows as much. */
  static final Duration SHUTDOWN = Duration.ofMinutes(5);

  /** How long a daemon has to write a record. */
  static final Duration RECORDED = Duration.ofSeconds(30);

  /** A worker that has changed nothing is abandoned if one of its calls takes this long. */
  static final Duration HANGING = Duration.ofMinutes(2);

  Order order() {
    return orders.order();
  }

  String name() {
    return order().process().map(Order.Subject::name).orElse(orders.name());
  }

  String here() {
    return view.host().settings().name();
  }

  /** Returns the order's process, or any process if it has none yet; empty after the exit. */
  Optional<GuestView.LocalProcess> process() {
    return view.process()
        .filter(it -> order().process().map(own -> own.id().matches(it.id())).orElse(true));
  }

  /** Returns the order with the guest's present process as the one that it is about. */
  Order withProcess() {
    GuestView.LocalProcess process = process().orElseThrow();
    return order().with(new Order.Subject(process.name(), process.id()));
  }

  /** Returns the guest's record if it is that of the order's process. */
  Optional<GuestRecord> ownRecord() {
    return view.record().filter(it -> order().isAbout(it, view.host().settings().machine()));
  }

  /** Whether the record of the order's process lacks the end of that process, or may lack it. */
  boolean isEndUnrecorded() {
    return !orders.isRecordRead()
        || ownRecord().filter(it -> it.run().end() == End.NONE).isPresent();
  }

  /** Whether the guest's record has the order's wish. */
  boolean isAnnounced() {
    return ownRecord().flatMap(GuestRecord::wish).equals(order().departure().map(Departure::wish));
  }

  /** Whether the present wait has lasted longer than a limit. Slow storage extends the limit. */
  boolean isOver(Duration limit) {
    return view.host().isOver(order().since(), limit.plus(view.host().storageDelay()));
  }

  // ---- the steps ----

  Step waitFor(String what) {
    return new Step.Wait("waiting for " + what);
  }

  Step enter(Stage next) {
    return enter(order(), next);
  }

  Step enter(Order changed, Stage next, RequestOutcome... told) {
    return new Step.Enter(changed.at(next, view.host().nanos()), List.of(told));
  }

  /** Enters a stage that continues the present wait, and so shares its time limit. */
  Step continueAt(Stage next) {
    return new Step.Enter(order().at(next, order().since()), List.of());
  }

  Step end(RequestOutcome... told) {
    return enter(order(), Stage.ENDED, told);
  }

  /** Gives the command its answer, and keeps the order, because its wish still stands. */
  Step overdue(RequestOutcome told) {
    return new Step.Enter(order().overdue(), List.of(told));
  }

  /** Has a worker make the calls of the stage, and then decides by its result. */
  Step work(Function<StageResult, Step> then) {
    return work(orders.isCalledOff(), then);
  }

  /**
   * Like {@link #work(Function)}.
   *
   * @param isCalledOff whether the worker is to stop
   */
  Step work(boolean isCalledOff, Function<StageResult, Step> then) {
    if (orders.result().isPresent()) {
      return then.apply(orders.result().get());
    }
    if (orders.worker().isEmpty()) {
      return isCalledOff && !order().isResumed()
          ? then.apply(new StageResult.Abandoned())
          : new Step.Work();
    }
    OrderView.Worker worker = orders.worker().get();
    boolean hangs =
        !worker.isCommitted()
            && view.host().isOver(worker.activeAt(), HANGING.plus(view.host().storageDelay()));
    return (isCalledOff || hangs) && !worker.isCalledOff()
        ? new Step.CallOff()
        : new Step.Wait(worker.progress());
  }

  /**
   * Has a worker ask libvirt to stop the guest, and then waits for the exit of its process.
   *
   * @param onRefusal gives the step for libvirt's error text, if the guest certainly keeps running
   */
  Step shutDown(Function<String, Step> onRefusal) {
    // A later stop does not wait for a call that hangs, because it may be the destroy that ends it.
    if (process().isEmpty() || orders.isReplaced()) {
      return enter(Stage.AWAITING_EXIT);
    }
    // The guest may still stop if libvirt has not answered, or if the previous daemon has asked
    // too.
    return work(
        /* isCalledOff= */ false,
        result ->
            result instanceof StageResult.Failed failed
                    && failed.isRefusal()
                    && !order().isResumed()
                ? onRefusal.apply(failed.error())
                : enter(Stage.AWAITING_EXIT));
  }

  /**
   * Ends a cancelled shutdown once the record has lost its wish. Until then the other hosts would
   * still act on that wish if this host died.
   */
  Step withdraw() {
    boolean isWished =
        !orders.isRecordRead()
            || (isEndUnrecorded() && ownRecord().flatMap(GuestRecord::wish).isPresent());
    return isWished && !orders.isReplaced()
        ? waitFor("the record of " + name())
        : end(Code.SHUTDOWN_CANCELLED.of(name()));
  }

  /** Ends the order with a result that its stage has no other use for. */
  Step endWith(StageResult result) {
    return switch (result) {
      case StageResult.Answer answer -> end(answer.outcome());
      case StageResult.Failed failed -> end(Code.FAULT.of(here(), failed.error()));
      case StageResult.Abandoned _ ->
          end(orders.isCalledOff() ? calledOff() : Code.HANGS.of(name(), here()));
      default -> throw new IllegalStateException(order().stage() + " has returned " + result);
    };
  }

  /** Returns the outcome of an order that is no longer wanted, and has changed nothing. */
  RequestOutcome calledOff() {
    return orders.isCancelled() ? cancelled(order()) : Code.REPLACED.of(name());
  }

  /** Returns the outcome of one of the guest's orders that was cancelled in time. */
  RequestOutcome cancelled(Order order) {
    return order.isMove()
        ? Code.STAYS.of(name()).because(MoveCause.Code.CANCELLED.of())
        : Code.UNCHANGED.of(name(), "the request was cancelled");
  }
}
