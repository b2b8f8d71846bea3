// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

import dev.leasehold.console.ClockTime;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/**
 * The state of a daemon's watchdog, as the daemon reports it.
 *
 * @param off the setting that disables the watchdog; empty if it is enabled
 * @param protects whether the watchdog really resets this host
 * @param armed for how many lockspaces it is armed; empty for sanlock's daemon, which does not tell
 * @param needed for how many lockspaces it should be armed
 * @param fireTimeout the watchdog timeout (W) in seconds
 * @param resetIn the time within which this host will inevitably be reset; empty if no reset is
 *     pending
 */
public record DaemonWatchdog(
    Optional<String> off,
    boolean protects,
    Optional<Long> armed,
    long needed,
    int fireTimeout,
    Optional<Duration> resetIn) {
  /** The default watchdog timeout (W) in seconds, which every sanlock host has. */
  public static final int DEFAULT_FIRE_TIMEOUT = 60;

  /** Whether the daemon is configured to use a watchdog. */
  public boolean configured() {
    return off.isEmpty();
  }

  /** Whether this host is reset if it loses any lockspace and holders cannot be killed. */
  public boolean isEffective() {
    return protects && armed.orElse(needed) >= needed;
  }

  /** Describes the state of the watchdog in one line. */
  public String description() {
    if (resetIn.isPresent()) {
      Instant at = Instant.now().plus(resetIn.get());
      return "THIS HOST IS RESET at "
          + ClockTime.of(at, at)
          + " at the latest, and nothing can stop that: move its guests to another host";
    }
    if (isEffective()) {
      return "armed and protects: a reset at most " + fireTimeout + " s after leases are lost";
    }
    long number = armed.orElse(0L);
    if (!protects) {
      return number > 0
          ? "ARMED BUT DOES NOT PROTECT: nothing resets this host in time"
          : "NONE ("
              + off.orElse("no usable wdmd or watchdog device")
              + "): nothing resets this host";
    }
    return number > 0
        ? "ARMED FOR ONLY " + number + " OF " + needed + " LOCKSPACES: a reset may not come"
        : "CONFIGURED BUT NOT ARMED: nothing resets this host";
  }
}
