// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.host;

import dev.leasehold.lease.Clock;
import dev.leasehold.simulator.kernel.Scheduler;
import java.time.Instant;

/**
 * The clocks of one boot of one machine. They run at a rate of their own, the monotonic clock
 * stands still while the machine is suspended, and the wall clock jumps.
 */
public final class SimClock implements Clock {

  private static final long SECOND = 1_000_000_000L;

  private final Scheduler scheduler;
  private final long bootedAt;
  private final long bootAge;
  private final double rate;
  private long suspendedSince = -1;
  private long suspendedTotal;
  private long unseenSince = -1;
  private long unseenTotal;
  private long wallOffsetNanos;

  /**
   * Creates the clocks at a boot.
   *
   * @param scheduler the source of true time
   * @param ageSeconds what the monotonic and the boot-time clock show now
   * @param partsPerMillion how much faster than true time this machine's clocks run
   */
  public SimClock(Scheduler scheduler, long ageSeconds, long partsPerMillion) {
    this.scheduler = scheduler;
    this.bootedAt = scheduler.now();
    this.bootAge = ageSeconds * SECOND;
    this.rate = 1.0 + partsPerMillion / 1e6;
  }

  @Override
  public long monotonicSeconds() {
    return monotonicNanos() / SECOND;
  }

  @Override
  public long bootNanos() {
    long now = unseenSince >= 0 ? unseenSince : scheduler.now();
    return bootAge + stretch(now - bootedAt - unseenTotal);
  }

  @Override
  public Instant wallTime() {
    long nanos = bootNanos() + wallOffsetNanos;
    return Instant.ofEpochSecond(1_700_000_000L + nanos / SECOND, nanos % SECOND);
  }

  /** CLOCK_MONOTONIC in nanoseconds. */
  public long monotonicNanos() {
    long suspended = suspendedTotal;
    if (suspendedSince >= 0) {
      suspended += scheduler.now() - suspendedSince;
    }
    return bootNanos() - stretch(suspended);
  }

  /**
   * Returns the nanoseconds of the scheduler's time that pass while this machine's clocks count
   * {@code hostNanos}.
   */
  public long trueNanos(long hostNanos) {
    return (long) Math.ceil(hostNanos / rate);
  }

  /** Stops the monotonic clock. */
  public void suspend() {
    suspendedSince = scheduler.now();
  }

  /**
   * Stops every clock, as when a hypervisor saves a virtual machine. After {@link #resume} no clock
   * shows that time has passed.
   */
  public void save() {
    unseenSince = scheduler.now();
  }

  /** Restarts the clocks after {@link #suspend} or {@link #save}. */
  public void resume() {
    if (suspendedSince >= 0) {
      suspendedTotal += scheduler.now() - suspendedSince;
    }
    if (unseenSince >= 0) {
      unseenTotal += scheduler.now() - unseenSince;
    }
    suspendedSince = -1;
    unseenSince = -1;
  }

  /** Whether the machine is suspended or saved. */
  public boolean suspended() {
    return suspendedSince >= 0 || unseenSince >= 0;
  }

  /** Sets the wall clock forward, or back if negative. */
  public void jumpWallClock(long seconds) {
    wallOffsetNanos += seconds * SECOND;
  }

  private long stretch(long trueNanos) {
    return (long) (trueNanos * rate);
  }
}
