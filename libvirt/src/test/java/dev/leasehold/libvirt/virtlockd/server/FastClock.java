// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import dev.leasehold.lease.Clock;
import dev.leasehold.linux.LinuxClock;
import java.time.Instant;

/**
 * A clock on which leases age twice as fast as in reality, so that a test waits half as long for a
 * join or a renewal. A shorter io timeout would do the same, but would also shorten the deadline of
 * each transfer, which a busy machine then misses.
 */
final class FastClock implements Clock {
  private static final int SPEED = 2;
  private static final long NANOS_PER_SECOND = 1_000_000_000L;

  private final LinuxClock real = new LinuxClock();

  @Override
  public long monotonicSeconds() {
    return bootNanos() / NANOS_PER_SECOND;
  }

  @Override
  public long bootNanos() {
    return SPEED * real.bootNanos();
  }

  @Override
  public boolean mayStandStill() {
    return real.mayStandStill();
  }

  @Override
  public Instant wallTime() {
    return real.wallTime();
  }
}
