// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.run.WatchdogFire;

/**
 * Applies the keys of leasehold.conf that concern the daemon itself. A key that is not set there
 * keeps its value from sanlock.conf, because a watchdog_fire_timeout that differs from the other
 * hosts' would be unsafe.
 */
final class LeaseOptions {
  private LeaseOptions() {}

  static void apply(ConfigFiles files, DaemonOptions.Builder options) {
    LeaseholdConfig leases = files.config();
    DaemonOptions sanlockConf = options.build();
    int ofFiles = WatchdogFire.of(files.withoutClusterSettings(), sanlockConf);
    // Hosts that publish no watchdog timeout, such as those with sanlock's daemon, know nothing of
    // the cluster's settings or of fast failover. So they are assumed to have the longest timeout
    // in this host's own files, and at least the default.
    int longest = Math.max(ofFiles, sanlockConf.watchdogFireTimeout());
    options.put(
        DaemonOption.UNPUBLISHED_FIRE_TIMEOUT,
        Math.max(longest, HostRecord.UNPUBLISHED_FIRE_TIMEOUT));
    options.put(DaemonOption.FILES_FIRE_TIMEOUT, ofFiles);
    if (files.place(Key.WATCHDOG_FIRE_TIMEOUT).isPresent()) {
      options.put(DaemonOption.WATCHDOG_FIRE_TIMEOUT, leases.watchdogFireTimeout());
    }
    if (files.place(Key.GRACE_PERIOD).isPresent()) {
      options.put(DaemonOption.GRACE_PERIOD, leases.gracePeriod());
    }
    leases.hostName().ifPresent(name -> options.put(DaemonOption.OUR_HOST_NAME, name));
    leases.notifyMail().ifPresent(it -> options.put(DaemonOption.NOTIFY_MAIL, it));
    leases.notifyCommand().ifPresent(it -> options.put(DaemonOption.NOTIFY_COMMAND, it));
    // Without the virtlockd socket, the lease directory may belong to another daemon.
    leases
        .virtlockdSocket()
        .ifPresent(_ -> options.put(DaemonOption.LEASE_DIRECTORY, leases.diskLeaseDir()));
    switch (leases.watchdog()) {
      case AUTO -> {
        // Keep the choice of sanlock.conf: its device, or no watchdog at all.
        if (options.build().text(DaemonOption.WATCHDOG_DEVICE).isEmpty()) {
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
