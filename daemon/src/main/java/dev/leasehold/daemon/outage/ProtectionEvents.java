// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.outage;

import dev.leasehold.cluster.OutageStanding;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.engine.outage.PeerView.Reachability;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.OutageText;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * Records as events that this host has lost its protection against an outage or a split of the
 * storage, and that it has that protection again. A start, a join or a restart takes the protection
 * away for some seconds, so only a loss that lasts is an event. Thread-safe.
 */
final class ProtectionEvents {
  /** With a short io timeout, the hosts still need about this long to find each other. */
  private static final Duration MIN_TIMEOUT = Duration.ofSeconds(30);

  private final EventLog events;
  private final Duration timeout;
  private final boolean toleratesOutages;
  private final BooleanSupplier areWatchdogClientsKnown;

  /** Since when each lockspace has lacked its protection, in boot-time nanoseconds. */
  private volatile Optional<Long> lostSince = Optional.empty();

  /**
   * @param tolerance the setting {@code outage_tolerance}
   * @param areWatchdogClientsKnown see {@link OtherWatchdogClients#areKnown}
   */
  ProtectionEvents(
      EventLog events, Timing timing, Duration tolerance, BooleanSupplier areWatchdogClientsKnown) {
    this.areWatchdogClientsKnown = areWatchdogClientsKnown;
    this.toleratesOutages = tolerance.isPositive();
    this.events = events;
    this.timeout = Collections.max(List.of(timing.renewalFail(), MIN_TIMEOUT));
  }

  /**
   * Records the event that is due after a renewal in the lease store.
   *
   * @param loss the problem that the daemon's report has about the protection of that store
   * @param now the boot-time clock in nanoseconds
   */
  void observe(OutageStanding standing, Report.Outage outlook, Optional<Problem> loss, long now) {
    Name lockspace = Name.of(LeaseholdConfig.LOCKSPACE);
    if (loss.isEmpty() || standing.lacksOnlyFailingHosts()) {
      lostSince = Optional.empty();
    } else if (lostSince.isEmpty()) {
      lostSince = Optional.of(now);
    }
    if (lostSince.filter(since -> now - since >= timeout.toNanos()).isPresent()) {
      events.storageProtectionLost(
          lockspace,
          standing.namesOf(peer -> peer.reach() == Reachability.STOPPED_ANSWERING),
          ProblemText.sentence(loss.orElseThrow()));
    }
    boolean survives = standing.view().survivesOutage();
    boolean isToSurvive = toleratesOutages && standing.view().hasLeaseholdFormat();
    // A daemon that has just started has found no problem yet, which does not prove the protection.
    boolean isProtected = survives && areWatchdogClientsKnown.getAsBoolean();
    if (loss.isEmpty() && (isProtected || !isToSurvive)) {
      events.storageProtectionBack(
          lockspace,
          standing.namesOf(
              peer ->
                  peer.isUnreachable() || (peer.reach() == Reachability.UNDECIDED && !survives)),
          survives
              ? "an outage of the storage of %s %s"
                  .formatted(outlook.store(), OutageText.outlook(outlook))
              : "the warning about the storage of %s is over: no host has stopped answering"
                  .formatted(outlook.store()));
    }
  }
}
