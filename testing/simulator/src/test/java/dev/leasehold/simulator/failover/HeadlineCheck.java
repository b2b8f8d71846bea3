// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.daemon.failover.ClusterOverview;
import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.lease.Timing;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.Headline;
import dev.leasehold.report.verdict.LeaseUsage;
import java.time.Duration;
import java.util.Optional;

/**
 * Checks the invariant {@code false-green} for one daemon: its headline is not green while a guest
 * that should run has not written for longer than {@link #limit}. The guests' rows, their problems
 * and the headline come from the product's code. The check reads no storage, waits for nothing and
 * rolls no dice, so a seed plays the same with and without it.
 */
final class HeadlineCheck {
  private static final LeaseUsage RENEWING = new LeaseUsage(true, "protected");
  private static final long INTERVAL = 2 * World.SECOND;
  private static final long STANDSTILL = 10 * World.SECOND;

  private final World world;
  private final SimDaemon daemon;
  private final ClusterOverview overview;
  private long dueAt;

  /**
   * When this daemon has last stood still or failed to renew, and so missed other hosts' renewals.
   */
  private long interruptedAt = Long.MIN_VALUE / 2;

  HeadlineCheck(World world, SimDaemon daemon, Ports ports, GuestScheduler scheduler) {
    this.world = world;
    this.daemon = daemon;
    this.dueAt = world.scheduler().now();
    this.overview = new ClusterOverview(daemon.manager(), ports, scheduler, Optional.empty());
  }

  /** The stated time of docs/internals/safety.md, "When the first line is green". */
  private static Duration limit(Timing timing) {
    return Timing.maxPause(timing.ioTimeout()).plus(timing.io().multipliedBy(2)).plusSeconds(10);
  }

  /** Makes the headline if a guest is overdue. Call this after each round of the controllers. */
  void run() {
    long now = world.scheduler().now();
    if (now < dueAt) {
      return;
    }
    boolean hasStoodStill = now - dueAt > STANDSTILL;

    // A host that fails to renew has a problem of its own, which the simulated daemon does not
    // make.
    boolean isUnavailable = daemon.watch().isUnavailable();
    dueAt = isUnavailable ? now : now + INTERVAL; // The first round after a join counts.

    if (hasStoodStill || (isUnavailable && daemon.watch().member().isPresent())) {
      interruptedAt = now;
    }
    long limit = limit(world.settings().timing()).toNanos();
    if (isUnavailable
        || now - interruptedAt
            <= Timing.maxPause(world.settings().timing().ioTimeout()).toNanos()) {
      return;
    }
    world.guests().stream()
        .filter(it -> it.nanosWithoutWrite() > limit && !it.isLeftStopped() && isKnowable(it))
        .findFirst()
        .ifPresent(this::requireNotGreen);
  }

  /** Only its record tells the other hosts that a guest has ended on a live host. */
  private boolean isKnowable(Vm guest) {
    return !guest.has(Vm.Trait.UNWRITABLE_RECORD)
        || guest.lastRun().orElseThrow().host().equals(daemon.host());
  }

  private void requireNotGreen(Vm overdue) {
    Report.Builder builder = new Report.Builder(daemon.host().toString());
    overview.report(builder);
    Report report = builder.build();
    Headline headline = Headline.of(RENEWING, report.problems(), Optional.of(report));
    world.count("headline while a guest is down");
    if (headline.level() == Headline.Level.OK) {
      world
          .scheduler()
          .fail(
              "false-green",
              "%s says \"%s\", but %s has not written for %d s"
                  .formatted(
                      daemon.host(),
                      headline.line(),
                      overdue,
                      overdue.nanosWithoutWrite() / World.SECOND));
    }
  }
}
