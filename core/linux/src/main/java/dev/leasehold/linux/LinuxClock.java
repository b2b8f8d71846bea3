// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.lease.Clock;
import dev.leasehold.linux.ffi.ProcessCalls;
import java.nio.file.Path;
import java.time.Instant;

/**
 * The clocks of this host by clock_gettime(2). Thread-safe; takes well under a microsecond and
 * never blocks, on virtual threads too.
 */
public final class LinuxClock implements Clock {

  private static final long NANOS_PER_SECOND = 1_000_000_000L;

  private static final boolean MAY_STAND_STILL = new MachineKind(Path.of("/")).mayBeVirtual();

  /** Creates a clock; it has no state. */
  public LinuxClock() {}

  @Override
  public long monotonicSeconds() {
    return Math.max(1, ProcessCalls.monotonicNanos() / NANOS_PER_SECOND);
  }

  @Override
  public long bootNanos() {
    return ProcessCalls.bootNanos();
  }

  @Override
  public boolean mayStandStill() {
    return MAY_STAND_STILL;
  }

  @Override
  public Instant wallTime() {
    return Instant.now();
  }
}
