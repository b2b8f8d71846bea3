// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * The result of {@link GuestMachine} for one view of a guest. Immutable.
 *
 * @param details the names, numbers and times in the sentence of the reason
 * @param failoverAt when the guest is going to be started on another host, if that is known
 * @param downtime present while the guest waits for a start. The next decision continues its timers
 * @param step present while this host has an order for the guest
 */
public record Decision(
    GuestState state,
    GuestReason reason,
    List<Object> details,
    Optional<Instant> failoverAt,
    Action action,
    Optional<Downtime> downtime,
    Optional<Step> step) {

  /** Returns a decision that asks for no action. */
  public static Decision of(GuestState state, GuestReason reason, Object... details) {
    return new Decision(
        state,
        reason,
        List.of(details),
        Optional.empty(),
        Action.NONE,
        Optional.empty(),
        Optional.empty());
  }

  Decision withAction(Action next) {
    return new Decision(state, reason, details, failoverAt, next, downtime, step);
  }

  Decision failingOverAt(Optional<Instant> time) {
    return new Decision(state, reason, details, time, action, downtime, step);
  }

  /** Returns this decision for a guest that waits for a start. */
  public Decision during(Downtime time) {
    return new Decision(state, reason, details, failoverAt, action, Optional.of(time), step);
  }

  Decision withStep(Optional<Step> next) {
    return new Decision(state, reason, details, failoverAt, action, downtime, next);
  }

  /** Whether a guest has had its time to shut down for a stop or a cold move, and still runs. */
  public boolean isShutdownOverdue() {
    return reason == GuestReason.STOP_OVERDUE || reason == GuestReason.MOVE_OVERDUE;
  }

  /** Whether a lasting obstacle keeps this host from starting a guest that should run. */
  public boolean isDown() {
    return downtime.filter(Downtime::isDown).isPresent();
  }

  /**
   * Returns the reason as a clause for people; empty if the state says all.
   *
   * @param shown formats a time
   */
  public String message(Function<Instant, String> shown) {
    List<String> texts = new ArrayList<>(details.size());
    for (Object detail : details) {
      texts.add(detail instanceof Instant time ? shown.apply(time) : detail.toString());
    }
    return reason.message(texts);
  }
}
