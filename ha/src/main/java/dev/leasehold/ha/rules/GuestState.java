// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import java.util.Locale;

/**
 * The states of a guest, as {@code leasehold guests} shows them. {@link GuestMachine} decides in
 * which of them a guest is.
 *
 * <p>To add a state, see "Where to add something" in docs/internals/design.md.
 */
public enum GuestState {
  /** The guest runs on a live host. */
  RUNNING,

  /** The guest has a process and its leases, but its CPUs are stopped. */
  PAUSED,

  /** The guest runs, and a person has asked for its stop. */
  STOPPING,
  /** The guest runs, and Leasehold is migrating it to another host. */
  MIGRATING,
  /** The guest runs, and is being shut down so that another host starts it. */
  MOVING_COLD,
  /** The guest was stopped on purpose. */
  STOPPED,

  /** The guest is being restarted, or will be when its unresponsive host counts as dead. */
  FAILING_OVER,

  /** Nothing proves yet that the guest has ended on its unresponsive host. */
  WAITING_FOR_FENCING,

  /** The guest was stopped with its host, which still has time to come back. */
  WAITING_FOR_HOST,

  /** The guest has crashed or was lost, and is not restarted. */
  FAILED,

  /** The guest's host is unresponsive, or its record is unreadable or not up to date. */
  UNKNOWN,

  /** The guest has a process on this host, but no record that tells more. */
  ACTIVE,

  /** The guest was forgotten, or is stopped and undefined on its last host. It is not listed. */
  DELETED;

  /** Whether the guest runs on a live host, even if it is being stopped or moved. */
  public boolean runs() {
    return this == RUNNING || this == STOPPING || this == MIGRATING || this == MOVING_COLD;
  }

  /** Returns the name for people, such as {@code failing over}. */
  public String displayName() {
    return name().toLowerCase(Locale.ROOT).replace('_', ' ');
  }
}
