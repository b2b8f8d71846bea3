// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.cluster.config.OutageSettings;
import dev.leasehold.daemon.files.ResetKind;
import dev.leasehold.lease.Timing;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * Decides which watchdog timeouts a host can take while it keeps its leases
 * (docs/decisions/0094-a-daemon-restarts-itself-for-a-setting.md). All timeouts are in seconds.
 *
 * @param watchdog the kind of watchdog that guards this host's leases
 * @param armed the timeout that the watchdog has now
 * @param ofFiles the timeout that this host's own files had when it joined
 */
public record FireTimeoutRules(ResetKind watchdog, int armed, int ofFiles) {
  /**
   * Nobody feeds the device while a guard is replaced, so its timeout must be at least this long.
   */
  private static final int MIN_DEVICE_TIMEOUT = OutageSettings.FAST_FIRE_TIMEOUT;

  /**
   * Says why the watchdog must keep its timeout, as a clause.
   *
   * @param doAllHostsReadRecords whether each host that could take this host's leases reads the
   *     timeout that this host publishes
   */
  public Optional<String> keepReason(int wanted, BooleanSupplier doAllHostsReadRecords) {
    if (watchdog == ResetKind.WDMD) {
      return Optional.of(
          "wdmd keeps its timeout while it guards a lease; the wdmd of sanlock 3.8.5 never changes"
              + " it, so a host with that version must use the watchdog device without wdmd");
    }
    if (watchdog == ResetKind.DEVICE && wanted < MIN_DEVICE_TIMEOUT) {
      return Optional.of(wanted + " s are too short for a restart of the guard");
    }
    int assumed = Math.min(ofFiles, Timing.DEFAULT.watchdogFire());
    if (wanted > Math.max(armed, assumed) && !doAllHostsReadRecords.getAsBoolean()) {
      return Optional.of("some hosts would not learn that they must wait for " + wanted + " s");
    }
    return Optional.empty();
  }
}
