// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import dev.leasehold.engine.port.Processes;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;

/**
 * What a running guard tells a new daemon.
 *
 * @param orders the last orders of the previous daemon
 * @param daemon the pid of the daemon that is still connected, if there is one
 */
public record GuardState(
    Orders orders, DeviceState device, List<GuardedHolder> holders, OptionalInt daemon) {
  /** What is known if no guard answers. */
  public static final GuardState NONE =
      new GuardState(Orders.NONE, DeviceState.NONE, List.of(), OptionalInt.empty());

  /** Copies the list. */
  public GuardState {
    holders = List.copyOf(holders);
  }

  /**
   * Whether the guard has work left in a lockspace that a new daemon does not know. Such a daemon
   * must not start, because its orders would call that work off. A holder that has exited counts
   * while the device runs, because its writes may still land.
   *
   * @param knownTests the names of the watchdog tests of the lockspaces in the journal
   */
  public boolean guardsMoreThan(Set<String> knownTests, Processes processes) {
    return holders.stream()
        .filter(holder ->
            orders.deadlines().containsKey(holder.test()) && !knownTests.contains(holder.test()))
        .anyMatch(holder -> device.path().isPresent() || processes.isAlive(holder.process()));
  }
}
