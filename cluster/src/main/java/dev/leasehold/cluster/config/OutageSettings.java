// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.time.Duration;
import java.util.Optional;

/**
 * What the configuration says about outages of the storage (docs/guide/outages.md). These settings
 * have an effect only in stores with Leasehold's format.
 *
 * @param tolerance the longest outage that guests are to survive; zero for none
 * @param failsOverFast whether a dead host's leases may be taken after 16 s plus the watchdog fire
 *     timeout
 * @param listen {@code PORT} or {@code ADDRESS:PORT} at which this host answers other hosts as
 *     their witness; empty if it does not
 */
public record OutageSettings(Duration tolerance, boolean failsOverFast, Optional<String> listen) {
  /** The longest outage that can be configured or announced. */
  public static final Duration LONGEST = Duration.ofMinutes(30);

  /** The watchdog fire timeout, in seconds, with which a fast failover takes less than 45 s. */
  public static final int FAST_FIRE_TIMEOUT = 15;

  /** The settings of a configuration that says nothing. */
  public static final OutageSettings USUAL =
      new OutageSettings(Duration.ofMinutes(15), false, Optional.of("7655"));
}
