// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.kernel;

import org.jspecify.annotations.Nullable;

/**
 * A scheduled event: either a callback of the simulator, or the end of a task's wait.
 *
 * @param time when the event is due, in nanoseconds
 * @param tie the order among events of the same moment, drawn from the seed
 * @param sequence the order among events with equal ties
 * @param call the callback; null if the event ends a wait
 * @param task the task whose wait ends; null for a callback
 * @param token identifies which of the task's waits ends
 * @param timeout whether the wait ends by its timeout
 */
record Event(
    long time,
    int tie,
    long sequence,
    @Nullable Runnable call,
    @Nullable SimTask task,
    long token,
    boolean timeout)
    implements Comparable<Event> {

  @Override
  public int compareTo(Event other) {
    int order = Long.compare(time, other.time);
    if (order == 0) {
      order = Integer.compare(tie, other.tie);
    }
    return order == 0 ? Long.compare(sequence, other.sequence) : order;
  }
}
