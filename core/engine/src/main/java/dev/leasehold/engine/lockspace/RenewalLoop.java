// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.HostView;
import dev.leasehold.engine.ReceivedEvent;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.DeltaLease;
import dev.leasehold.lease.RenewalResult;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.lang.foreign.MemorySegment;
import java.time.Duration;

/**
 * Renews one host lease until told to stop (docs/spec/algorithms.md 2.3): two io timeouts (2N) and
 * half a second after a success, half a second after a failure. It continues while holders are
 * being killed, because a renewed record keeps other hosts away from their leases. For a fast
 * failover the pause is shorter than 2N, and so it is while the {@link FailureDetector} hurries.
 */
record RenewalLoop(
    Lockspace lockspace,
    Membership membership,
    DeltaLease delta,
    WatchdogGuard watchdog,
    Services services) {

  /** The pause before the next attempt, after 2N have passed or an attempt has failed. */
  private static final Duration PAUSE = Duration.ofMillis(500);

  private HostLease lease() {
    return membership.lease();
  }

  void run() {
    // A resumed lease is renewed at once. The read of that renewal also shows the lease's age, and
    // which hosts are alive.
    boolean go = !membership.table().hasScanned() || awaitDue();
    while (go) {
      // This process may have been paused until now, so first check that the lease is still valid.
      lease().check();
      attempt();
      go = awaitDue();
    }
  }

  private boolean awaitDue() {
    long due = lease().hold().bootNanos() + lockspace.outages().renewalPause().toNanos();
    long begun = services.clock().bootNanos();
    long wait = Math.max(0, due - begun) + PAUSE.toNanos();
    long earliest = begun + Math.min(wait, FailureDetector.HURRIED_PAUSE.toNanos());
    return lockspace.stop().sleepUnless(Duration.ofNanos(wait), detector()::isHurried)
        && lockspace.stop().sleep(Duration.ofNanos(earliest - services.clock().bootNanos()));
  }

  private FailureDetector detector() {
    return lockspace.outages().detector();
  }

  private void attempt() {
    lease().attempting();
    detector().renewing();
    long now = services.clock().bootNanos();
    boolean hasSucceeded = false;
    try {
      HostNotices notices = membership.notices();
      RenewalResult result =
          delta.renew(notices.event(), notices.bitmap(now), this::observe, lockspace.term());
      take(result);
      hasSucceeded = result instanceof RenewalResult.Renewed;
    } catch (RuntimeException e) {
      // A bug of ours must not end the renewals, so it counts as a failed attempt.
      failed(ErrorCode.EPERM.fault("internal error: " + e, e));
    }
    detector().renewed(hasSucceeded, membership.table()::sighting);
  }

  private void take(RenewalResult result) {
    switch (result) {
      case RenewalResult.Renewed renewed -> {
        lease().renewed(renewed.hold(), renewed.late());
        membership.history().succeeded(renewed.hold().timestamp(), renewed.read(), renewed.write());
        feedWatchdog(renewed.hold());
        lockspace.outages().renewed();
        services.notifyListeners(
            listener -> listener.renewed(membership.name(), renewed.hold().timestamp()));
        // The monitor task has a new deadline to wait for.
        lockspace.changed().raise();
      }
      case RenewalResult.Failed failed -> failed(failed.cause());
      case RenewalResult.Corrupt corrupt -> {
        membership.history().failed(false);
        lease().corrupted(corrupt.cause());
        reportFailure(corrupt.cause());
      }
      case RenewalResult.Expired expired -> {
        membership.history().failed(false);
        lease().expired();
      }
    }
  }

  private void failed(LeaseException cause) {
    membership.history().failed(cause.code() == ErrorCode.AIO_TIMEOUT);
    lease().failed(cause);
    reportFailure(cause);
  }

  private void reportFailure(LeaseException cause) {
    Duration remaining = lease().remaining();
    services.notifyListeners(
        listener -> listener.renewalFailed(membership.name(), cause, remaining));
  }

  private void feedWatchdog(DeltaHold hold) {
    if (lease().tooLateForWatchdog()) {
      return;
    }
    try {
      watchdog.live(hold.timestamp(), lockspace.term().expirySeconds());
      lease().watchdogFed();
    } catch (WatchdogException e) {
      services.note(
          "the watchdog did not take a renewal of " + membership.name() + ": " + e.getMessage());
    }
  }

  private void observe(MemorySegment area, long started, long ended) {
    HostStatusTable.ScanResult scan = membership.table().scan(area, started, ended);
    // Do this before the renewal is written, after which the lease would look good again.
    lease().missed(scan.missed());
    if (!scan.missed().isZero()) {
      lockspace.changed().raise(); // The lease expires earlier than its monitor knows.
    }
    lockspace.outages().scan(area, membership.table());
    for (HostView host : scan.changed()) {
      services.notifyListeners(listener -> listener.hostChanged(membership.name(), host));
    }
    if (membership.dead()) {
      return;
    }
    for (ReceivedEvent event : scan.events()) {
      int dropped = membership.events().deliver(event);
      if (dropped > 0) {
        services.note(
            dropped + " event subscribers of " + membership.name() + " do not read: dropped");
      }
    }
    if (scan.examine()) {
      services.holders().examineAll(membership);
    }
  }
}
