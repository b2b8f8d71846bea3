// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.engine.outage.OutagePolicy;
import dev.leasehold.lease.Timing;
import java.time.Duration;
import java.util.Optional;

/**
 * What the configuration says about outages of the storage (docs/guide/outages.md). These settings
 * have an effect only in stores with Leasehold's format.
 *
 * @param tolerance the longest outage that guests are to survive; zero for none
 * @param isolation for how long a host that reaches neither the storage nor its witnesses is to
 *     keep its guests; zero for what 8 io timeouts allow
 * @param listen {@code PORT} or {@code ADDRESS:PORT} at which this host answers other hosts as
 *     their witness; empty if it does not
 */
public record OutageSettings(Duration tolerance, Duration isolation, Optional<String> listen) {
  /** The longest outage that can be configured or announced. */
  public static final Duration MAX_OUTAGE = Duration.ofMinutes(30);

  /** The watchdog fire timeout, in seconds, with which a fast failover takes less than 45 s. */
  public static final int FAST_FIRE_TIMEOUT = 15;

  /** The settings of a configuration that says nothing. */
  public static final OutageSettings DEFAULT =
      new OutageSettings(Duration.ofMinutes(15), Duration.ZERO, Optional.of("7655"));

  /** Whether the tolerated isolation is so short that it means a fast failover. */
  public boolean failsOverFast() {
    return OutagePolicy.isFast(isolation);
  }

  /** Returns the time after its last renewal at which a dead host's leases are free. */
  public static Duration failoverTime(Duration isolation, Timing timing) {
    return OutagePolicy.shortTime(isolation, timing).plusSeconds(timing.watchdogFire());
  }
}
