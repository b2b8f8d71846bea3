// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;

/**
 * What leasehold.conf says of the daemon itself. A key that it does not set leaves what
 * sanlock.conf says: a watchdog_fire_timeout that is not that of the other hosts would be unsafe.
 */
final class LeaseOptions {
  private LeaseOptions() {}

  static void apply(ConfigFiles files, DaemonOptions options) {
    LeaseholdConfig leases = files.config();
    if (leases.outages().failsOverFast()) {
      // Hosts in the lockspaces of sanlock's clients know nothing of the cluster's short timeout.
      options.put(DaemonOption.CLIENTS_FIRE_TIMEOUT, options.watchdogFireTimeout());
    }
    if (files.place(Key.WATCHDOG_FIRE_TIMEOUT).isPresent()) {
      options.put(DaemonOption.WATCHDOG_FIRE_TIMEOUT, leases.watchdogFireTimeout());
    }
    if (files.place(Key.GRACE_PERIOD).isPresent()) {
      options.put(DaemonOption.GRACE_PERIOD, leases.gracePeriod());
    }
    leases.hostName().ifPresent(name -> options.put(DaemonOption.OUR_HOST_NAME, name));
    leases.notifyCommand().ifPresent(it -> options.put(DaemonOption.NOTIFY_COMMAND, it));
    // Without that socket the leases there are those of another daemon, which may run.
    leases
        .virtlockdSocket()
        .ifPresent(_ -> options.put(DaemonOption.LEASE_DIRECTORY, leases.diskLeaseDir()));
    switch (leases.watchdog()) {
      case AUTO -> {
        // A device that sanlock.conf names, or no watchdog at all, stays.
        if (options.text(DaemonOption.WATCHDOG_DEVICE).isEmpty()) {
          options.put(DaemonOption.WATCHDOG_DEVICE, leases.watchdogDevice());
          options.put(DaemonOption.AUTO_WATCHDOG, 1);
        }
      }
      case WDMD -> {
        options.put(DaemonOption.WATCHDOG_OFF, "");
        options.put(DaemonOption.WATCHDOG_DEVICE, "");
      }
      case DEVICE -> {
        options.put(DaemonOption.WATCHDOG_OFF, "");
        options.put(DaemonOption.WATCHDOG_DEVICE, leases.watchdogDevice());
      }
      case NONE -> options.put(DaemonOption.WATCHDOG_OFF, "watchdog = \"none\"");
    }
  }
}
