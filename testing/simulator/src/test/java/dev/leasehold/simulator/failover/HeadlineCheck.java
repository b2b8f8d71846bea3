// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.lease.Timing;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.Headline;
import dev.leasehold.report.status.Incidents;
import dev.leasehold.report.status.MonitorLine;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.simulator.kernel.Invariant;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Checks the headline of one daemon. The invariant {@code false-green} says that {@code status
 * --monitor} does not say OK while a guest that should run has not written for longer than {@link
 * #limit}. The incident of which the headline tells must pass the {@link MessageCheck}.
 */
final class HeadlineCheck {
  private static final long STANDSTILL = 12 * World.SECOND;

  private final World world;
  private final SimDaemon daemon;
  private long checkedAt;

  /**
   * When this daemon has last stood still or failed to renew, and so missed other hosts' renewals.
   */
  private long interruptedAt = Long.MIN_VALUE / 2;

  /** When this daemon was last found outside the lockspace. */
  private long outsideAt;

  HeadlineCheck(World world, SimDaemon daemon) {
    this.world = world;
    this.daemon = daemon;
  }

  /**
   * Notes that new controllers begin to poll. Their pause is no standstill, and an earlier
   * interruption still counts, because the simulator keeps the engine across such a restart.
   */
  void controllersBegin() {
    checkedAt = world.scheduler().now();
  }

  /** The stated time of docs/internals/safety.md, "When the first line is green". */
  static Duration limit(Timing timing) {
    return Timing.maxPause(timing.ioTimeout()).plus(timing.io().multipliedBy(2)).plusSeconds(10);
  }

  /**
   * Checks the results of a poll.
   *
   * @param problems those of this host, and those that other hosts have published
   * @param status makes this host's answer to {@code status}, which is costly
   */
  void check(List<Problem> problems, Report report, Supplier<StatusDocument> status) {
    long now = world.scheduler().now();
    if (now - checkedAt > STANDSTILL
        || (daemon.watch().isUnavailable() && daemon.watch().member().isPresent())) {
      interruptedAt = now;
    }
    checkedAt = now;
    if (daemon.watch().member().isEmpty()) {
      outsideAt = now;
    }
    Timing timing = world.settings().timing();
    if (now - interruptedAt <= Timing.maxPause(timing.ioTimeout()).toNanos()) {
      return;
    }
    new Incidents(problems, Optional.of(report))
        .all().stream()
            .filter(it -> it.level() != Headline.Level.NOTICE)
            .findFirst()
            .ifPresent(it -> world.messages().check(daemon.host(), it));
    Optional<Vm> overdue =
        world.guests().stream()
            .filter(it ->
                it.nanosWithoutWrite() > limit(timing).toNanos()
                    && !it.isLeftStopped()
                    && !it.isJustRecorded(daemon.host())
                    && isKnowable(it)
                    && !seemsAlive(it))
            .findFirst();
    overdue.ifPresent(guest -> requireNotOk(status.get(), report, guest));
  }

  private void requireNotOk(StatusDocument status, Report report, Vm overdue) {
    world.count("headline while a guest is down");
    MonitorLine line = MonitorLine.of(status);
    if (line.exitCode() != 0 && !line.text().startsWith("LEASEHOLD OK")) {
      return;
    }
    String details =
        "%s says \"%s\" with the exit code %d, but %s has not written for %d s"
            .formatted(
                daemon.host(),
                line.text(),
                line.exitCode(),
                overdue,
                overdue.nanosWithoutWrite() / World.SECOND);
    if (status.verdict().level() == Headline.Level.NOTICE
        && report.host().covered().equals(Optional.of(false))) {
      world.fail(KnownFailure.UNCONFIRMED_STATE, details);
    } else {
      world.scheduler().fail(Invariant.FALSE_GREEN, details);
    }
  }

  /**
   * Whether a renewal of the guest's host has hung, and has landed while this host was joining or
   * just after that. This host has then read the same as it would of a healthy host.
   */
  private boolean seemsAlive(Vm guest) {
    long since = world.scheduler().now() - limit(world.settings().timing()).toNanos();
    return outsideAt >= since
        && guest
            .lastRun()
            .filter(it -> world.messages().heartbeats().hasOnlyLateRenewal(it.host(), since))
            .isPresent();
  }

  /** Only its record tells the other hosts that a guest has ended on a live host. */
  private boolean isKnowable(Vm guest) {
    return !guest.has(Vm.Trait.UNWRITABLE_RECORD)
        || guest.lastRun().orElseThrow().host().equals(daemon.host());
  }
}
