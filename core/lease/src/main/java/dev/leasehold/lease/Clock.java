// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import java.time.Instant;

/**
 * The clocks of this host (safety rule 4 of docs/internals/design.md). Thread-safe.
 *
 * <p>Durations that decide safety are taken from {@link #bootNanos()}; times that other programs
 * read, on the disk or in wdmd, are taken from {@link #monotonicSeconds()}.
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
   * Whether this machine may be stopped for a time that none of its clocks counts. That is true of
   * a virtual machine, which its hypervisor can pause, save, or restore twice. Returns true if that
   * is not known.
   */
  default boolean mayStandStill() {
    return true;
  }

  /** Wall-clock time, for messages and notes only. */
  Instant wallTime();
}
