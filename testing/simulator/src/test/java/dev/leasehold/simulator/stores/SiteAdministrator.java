// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.stores;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.simulator.kernel.Dice;
import java.io.IOException;
import java.util.List;
import java.util.Map;

/** Gives the command {@code leasehold settings} at random, on any host. */
record SiteAdministrator(Site site, Dice dice) {
  /** Begins one command. */
  void act(SiteHost.Daemon daemon) {
    daemon.start("settings", () -> changeSettings(daemon));
  }

  private void changeSettings(SiteHost.Daemon daemon) {
    ClusterSettings settings =
        new ClusterSettings(
            Map.of(
                Key.IO_TIMEOUT, dice.pick(List.of("5", "10")),
                Key.WATCHDOG_FIRE_TIMEOUT, dice.pick(List.of("30", "60", "150"))));
    site.log(daemon.system().host().number(), "settings " + settings.values());
    try {
      settings.write(LeaseStore.at(daemon.system(), daemon.config().store()).records());
      site.count("change of settings");
    } catch (IOException e) {
      site.log(daemon.system().host().number(), "settings fails: " + e.getMessage());
    }
  }
}
