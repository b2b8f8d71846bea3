// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

/** The options of {@link Lockspaces#setEvent} (docs/spec/algorithms.md 4.5). */
public enum HostEventFlag {
  /** Replace a generation of 0 with the last known generation of the target host. */
  CURRENT_GENERATION,
  /** Stop notifying the target host; event and data are ignored. */
  CLEAR_HOST,
  /** Stop sending the event. */
  CLEAR_EVENT,
  /** Replace an event that is still being sent. */
  REPLACE,
  /** Notify all hosts. */
  ALL_HOSTS
}
