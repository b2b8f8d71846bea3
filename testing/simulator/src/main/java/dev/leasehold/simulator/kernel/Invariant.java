// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.kernel;

import java.util.Locale;

/**
 * Everything that a simulation checks. docs/internals/simulator.md says what must hold for each. A
 * test demands a mutant that violates each of them, so that no check is unable to fail.
 */
public enum Invariant {
  // Invariants of every simulation.
  UNCAUGHT,
  UNWINDING,
  MACHINERY,
  MEMORY,

  // Invariants of leases and their holders.
  TWO_HOLDERS,
  LATE_WRITE,
  HOST_ID,
  NOT_ON_DISK,
  LVER,
  REFUSED_BUT_GRANTED,
  REMOVED_IN_USE,
  LOST_BY_RESTART,
  LIVENESS,
  STOPPED,

  // Invariants of the detection of split storage.
  FALSE_ALARM,
  MISSED_SPLIT,
  GRANTED_ON_SPLIT,

  // Invariants of the watchdog.
  LATE,
  NEEDLESS,
  EXPECTATION,

  // Invariants of the failover of guests.
  RUNS_TWICE,
  WAS_STOPPED,
  WAS_WRITTEN,
  TOO_OFTEN,
  UNFULFILLED,
  FORBIDDEN_HOST,
  NOT_AS_FORECAST,
  OVERFILLED,
  WRONG_HOME,
  LOST_DEFINITION,
  LEFTOVER,
  OLD_FIRMWARE,
  NEEDLESS_QUESTION,
  STALLS,
  STAYS_DOWN,
  INTERNAL_ERROR,
  EARLY_FENCE,
  SLOW_FAILOVER,

  // Invariants of the status and the messages that an administrator gets.
  FALSE_GREEN,
  FALSE_ABSENCE,
  FALSE_DOWN,
  FALSE_RESTART,
  FALSE_END,
  UNTOLD;

  /** Describes a violation of this invariant: its name, a colon, and the details. */
  public String violated(String details) {
    return this + ": " + details;
  }

  /** Returns the name in reports and documents, such as {@code two-holders}. */
  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
