// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

/** The options of {@link Lockspaces#setEvent} (docs/spec/algorithms.md 4.5). */
public enum HostEventFlag {
  /** Fill a generation of 0 from what is known of the host. */
  CURRENT_GENERATION,
  /** Stop notifying that host; event and data are ignored. */
  CLEAR_HOST,
  /** Stop sending the event. */
  CLEAR_EVENT,
  /** Replace an event that is still being sent. */
  REPLACE,
  /** Notify all hosts. */
  ALL_HOSTS
}
