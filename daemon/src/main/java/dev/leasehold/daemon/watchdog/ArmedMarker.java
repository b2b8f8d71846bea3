// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import java.io.IOException;
import java.util.Optional;

/**
 * The file in the run directory that exists while the guard's device has a deadline. systemd does
 * not start wdmd then (50-leasehold-wdmd.conf): the guard closes the device to let it fire, and
 * wdmd would open it and call that reset off. Not thread-safe.
 */
final class ArmedMarker {
  private static final String FILE = "leasehold.device-armed";

  private final WatchdogPorts ports;

  /**
   * Whether the marker file exists. It is unknown before the first update, because the previous
   * daemon may have left the file.
   */
  private Optional<Boolean> exists = Optional.empty();

  private boolean hasWarned;

  ArmedMarker(WatchdogPorts ports) {
    this.ports = ports;
  }

  /** Creates or removes the file. After a failure, the next call tries again. */
  void update(boolean isArmed) {
    if (exists.equals(Optional.of(isArmed))) {
      return;
    }
    try {
      if (isArmed) {
        ports.runDirectory().replace(FILE, new byte[0]);
      } else {
        ports.runDirectory().remove(FILE);
      }
      exists = Optional.of(isArmed);
    } catch (IOException e) {
      exists = Optional.empty();
      if (!hasWarned) {
        hasWarned = true;
        ports.warn(
            "%s cannot be updated: %s; do not start wdmd while this host has guests"
                .formatted(ports.runDirectory().describe(FILE), e.getMessage()));
      }
    }
  }
}
