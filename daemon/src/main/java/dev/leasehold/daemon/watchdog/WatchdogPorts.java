// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.cluster.state.Records;
import dev.leasehold.daemon.guard.GuardLink;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.watchdog.WatchdogDevices;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * The ports through which {@link HostWatchdog} reaches its host.
 *
 * @param devices is only asked for facts, because the guard alone opens a device
 * @param isWantedBySystemd whether systemd opens a device as soon as it is free; must not block
 * @param runDirectory the records in the daemon's run directory
 * @param warning takes lines for the log
 */
public record WatchdogPorts(
    GuardLink guard,
    WdmdLink wdmd,
    WatchdogDevices devices,
    Predicate<String> isWantedBySystemd,
    Records runDirectory,
    Clock clock,
    Tasks tasks,
    Consumer<String> warning) {

  /** Writes a line to the log. */
  void warn(String line) {
    warning.accept(line);
  }
}
