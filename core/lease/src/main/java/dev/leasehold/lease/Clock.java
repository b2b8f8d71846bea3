// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import java.time.Instant;

/**
 * The clocks of this host (safety rule 4 of docs/internals/design.md). Thread-safe.
 *
 * <p>Durations that decide safety are taken from {@link #bootNanos()}; what other programs read
 * (the disk, wdmd) is {@link #monotonicSeconds()}.
 */
public interface Clock {

  /**
   * CLOCK_MONOTONIC in whole seconds: the "timestamp" on disk. Never 0, because 0 means free
   * (docs/spec/algorithms.md 0.2).
   */
  long monotonicSeconds();

  /** CLOCK_BOOTTIME in nanoseconds: counts suspended time and never jumps. */
  long bootNanos();

  /**
   * Whether this machine may stand still without any of its clocks counting that: a virtual machine
   * that its hypervisor pauses or saves, or runs twice. Returns true if that is not known.
   */
  default boolean mayStandStill() {
    return true;
  }

  /** Wall-clock time, for messages and notes only. */
  Instant wallTime();
}
