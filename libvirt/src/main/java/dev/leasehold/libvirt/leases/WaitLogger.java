// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.engine.resource.AcquireProgress;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.ondisk.HostNames;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;

/**
 * Logs why the start of a guest takes so long, because {@code virsh start} says nothing while it
 * waits for an unresponsive host to count as dead. There is one line for each lease. Thread-safe.
 */
final class WaitLogger implements AcquireProgress {
  /**
   * The number of the progress report at which the line is logged. Before that, a live owner may
   * renew at any moment.
   */
  private static final int CALLS_BEFORE_REPORT = 3;

  private final Guest guest;
  private final Clock clock;
  private final Log log;
  private final Map<String, Integer> calls = new HashMap<>();

  WaitLogger(Guest guest, Clock clock, Log log) {
    this.guest = guest;
    this.clock = clock;
    this.log = log;
  }

  @Override
  public void waitingForDeadHost(LeaseRequest lease, OwnerWait wait) {
    synchronized (this) {
      if (calls.merge(lease.described(), 1, Integer::sum) != CALLS_BEFORE_REPORT) {
        return;
      }
    }
    String host = HostNames.displayName(wait.ownerName());
    Duration left = Duration.ofNanos(wait.untilBootNanos() - clock.bootNanos());
    Instant end = clock.wallTime().plus(left);
    log.info(
        ("%s waits for %s: host %s (host id %s), which has it, is unresponsive; it counts as dead"
                    + " at ")
                .formatted(guest, lease.described(), host, wait.leader().ownerId())
            + DateTimeFormatter.ofPattern("HH:mm:ss", Locale.ROOT)
                .format(end.atZone(ZoneId.systemDefault()))
            + " (in "
            + left.toSeconds()
            + " s); if you know that it is off: leasehold fenced "
            + wait.leader().ownerId());
  }

  @Override
  public void waitingForHolder(Refusal refusal, long untilBootNanos) {}
}
