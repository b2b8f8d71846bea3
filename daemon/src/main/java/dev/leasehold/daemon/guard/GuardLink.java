// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import java.io.IOException;
import java.util.List;

/**
 * The daemon's port to its guard. One task calls {@link #send} and {@link #replace}; any task may
 * tell holders.
 */
public interface GuardLink {
  /** Returns what the guard knew when this daemon started. */
  GuardState found();

  /**
   * Gives the guard new orders, and returns when it has carried them out.
   *
   * @throws IOException if no guard has answered within a few seconds; then only {@link #replace}
   *     helps
   */
  DeviceState send(Orders orders) throws IOException;

  /**
   * Starts a new guard, and tells it the holders. The new guard touches no device until it has
   * orders.
   *
   * @param mayKill whether a guard that hangs may be killed. The kernel pings a device when the
   *     process that has it open ends
   * @throws IOException if the former guard is still there, or the new one does not start
   */
  void replace(boolean mayKill) throws IOException;

  /**
   * Replaces the guard's list of holders. From the first call on, the guard leaves the holders to
   * this daemon for as long as that runs.
   */
  void setHolders(List<GuardedHolder> holders);

  /**
   * Adds to the guard's list of holders. The guard gets them even if this process is killed right
   * after the call.
   */
  void addHolders(List<GuardedHolder> holders);
}
