// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.daemon.guard.DeviceState;
import java.util.List;
import java.util.Optional;

/**
 * Who gets the deadlines of this host's lockspaces. {@link #of} is a pure function.
 *
 * @param devices the devices of which the guard is to hold one
 * @param usesWdmd whether each lockspace has a test at wdmd
 */
record Route(List<String> devices, boolean usesWdmd) {

  /**
   * Chooses the route. A watchdog that is in use stays in use, whatever is configured by now,
   * because other hosts count on it.
   *
   * @param deviceInUse the device whose timer runs for the lockspaces
   * @param isWdmdInUse whether a lockspace has a connection to wdmd
   * @param guard the guard's last answer
   * @param candidates the devices that the configuration allows
   */
  static Route of(
      WatchdogChoice choice,
      Optional<String> deviceInUse,
      boolean isWdmdInUse,
      DeviceState guard,
      boolean wdmdRuns,
      List<String> candidates) {
    if (deviceInUse.isPresent() || isWdmdInUse) {
      // wdmd can take the device while no guard has it open.
      boolean isTaken = wdmdRuns && guard.path().isEmpty() && !guard.faults().isEmpty();
      return new Route(deviceInUse.stream().toList(), isWdmdInUse || isTaken);
    }
    return switch (choice) {
      case NONE -> new Route(List.of(), false);
      case WDMD -> new Route(List.of(), true);
      case DEVICE -> new Route(candidates, false);
      case AUTO -> new Route(wdmdRuns ? List.of() : candidates, wdmdRuns);
    };
  }
}
