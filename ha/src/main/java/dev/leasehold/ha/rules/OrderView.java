// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.Request;
import java.util.List;
import java.util.Optional;

/**
 * The orders that this host has for a guest, as part of the {@link GuestView}. Immutable.
 *
 * @param name the name of the guest, for messages
 * @param order the order that is being served
 * @param later the orders that wait behind it
 * @param cancelled those of all these orders that a person has cancelled
 * @param hasTurn whether the order may begin. A host makes one move and one fetch at a time
 * @param isRecordRead false until this daemon has read the guest's record, or found that it has
 *     none
 * @param worker present while a worker makes the calls of the order's stage
 * @param result what that worker has returned
 */
public record OrderView(
    String name,
    Order order,
    List<Order> later,
    List<Order> cancelled,
    boolean hasTurn,
    boolean isRecordRead,
    Optional<Worker> worker,
    Optional<StageResult> result) {

  /**
   * A worker that has not returned yet.
   *
   * @param activeAt when its present call began, by the boot-time clock
   * @param isCommitted whether it may have changed the guest, so that it cannot be abandoned
   * @param isCalledOff whether it has been told to stop
   */
  public record Worker(String progress, long activeAt, boolean isCommitted, boolean isCalledOff) {}

  /** Whether the order that is being served, or a later one, is a stop. */
  public boolean hasStop() {
    return order.is(Request.Kind.STOP) || isReplaced();
  }

  /** Whether a stop is queued behind the current order. Such a stop replaces that order. */
  boolean isReplaced() {
    return later.stream().anyMatch(it -> it.is(Request.Kind.STOP));
  }

  boolean isCancelled() {
    return cancelled.contains(order);
  }

  /** Whether the order that is being served is no longer wanted. */
  boolean isCalledOff() {
    return isCancelled() || isReplaced();
  }
}
