// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Decides when the start of a lost guest counts as hung, so that another host gets the guest: after
 * five minutes, not counting the time that the start waits for its leases and its record. Those
 * waits have limits of their own, and then fail the start.
 *
 * <p>The five minutes begin anew whenever the guest's QEMU has worked, as when it fills huge pages,
 * loads saved memory or repairs an image. Not thread-safe.
 */
public final class StartDeadline {
  private static final Duration LIMIT = Duration.ofMinutes(5);

  /** Within the limit, an idle QEMU uses less processor time than this, in ticks of 10 ms. */
  private static final int WORK_TICKS = 40;

  private final LongSupplier nanos;
  private final BooleanSupplier isInLeaseIo;
  private final LongSupplier usedTicks;
  private long polledAt;
  private long idleNanos;
  private long previousTicks;

  /**
   * Begins to watch a start.
   *
   * @param nanos a clock that never jumps
   * @param isInLeaseIo whether the daemon is working on the leases or the record of the guest
   * @param usedTicks the processor time of the guest's new process; 0 while it has none
   */
  public StartDeadline(LongSupplier nanos, BooleanSupplier isInLeaseIo, LongSupplier usedTicks) {
    this.nanos = nanos;
    this.isInLeaseIo = isInLeaseIo;
    this.usedTicks = usedTicks;
    this.polledAt = nanos.getAsLong();
  }

  /**
   * Measures the progress of the start, and returns whether it hangs. Call this about once a
   * second.
   */
  public boolean pollForHang() {
    long now = nanos.getAsLong();
    long ticks = usedTicks.getAsLong();
    if (ticks - previousTicks >= WORK_TICKS) {
      previousTicks = ticks;
      idleNanos = 0;
    } else if (!isInLeaseIo.getAsBoolean()) {
      idleNanos += now - polledAt;
    }
    polledAt = now;
    return idleNanos >= LIMIT.toNanos();
  }
}
