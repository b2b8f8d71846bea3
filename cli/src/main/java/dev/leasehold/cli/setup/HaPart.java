// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.RestartPolicy.Scope;
import dev.leasehold.console.Failure;

/**
 * Plans the cluster's default for high availability (HA). Only the host that makes the cluster sets
 * it, because a writer of the share could hide the cluster's own choice from a later host.
 */
final class HaPart {
  /** The value of {@code restart_guests} with which all guests have HA. */
  private static final String ALL = "all";

  private HaPart() {}

  static void addTo(Plan plan, SiteSurvey site, Choices choices) {
    if (site.files().withoutClusterSettings().config().restarts().guests() != Scope.NONE) {
      return;
    }
    if (switchesOn(site, choices)) {
      plan.step(
          "all guests have HA: when a host dies, its guests are restarted on the others",
          _ -> site.set(Key.RESTART_GUESTS, ALL));
      plan.restartDaemon();
    } else if (site.settings().switchesHaOn()) {
      if (!site.isMember() || !site.isConfigured()) {
        // The daemon takes the setting from the store, so this step has no work of its own.
        plan.announce("this host takes part in the cluster's HA");
      }
    } else if (site.others().stream().noneMatch(HostRecord::hasFailover)) {
      plan.note(
          "by default, the guests of this cluster have no HA. To change that: leasehold ha on");
    }
  }

  private static boolean switchesOn(SiteSurvey site, Choices choices) {
    if (!site.isFounder()) {
      return !site.isMember() && KeyPart.createsKey(site, choices);
    }
    if (site.isMember() && site.isMoving()) {
      return site.config().restarts().guests() == Scope.ALL;
    }
    // A setup that was interrupted keeps a value that root has set meanwhile.
    return site.lockspace().isEmpty()
        || site.settingsCopy().restartGuests().orElse(ALL).equals(ALL);
  }

  /** Removes the line {@code restart_guests = "none"} that the setup of version 0.6.0 wrote. */
  static void addRemovalTo(Plan plan, SetupHost machine) throws Failure {
    String key = Key.RESTART_GUESTS.text();
    ConfLine line = new ConfLine(machine.conf(), key, key);
    if (line.isOurs() && line.is("none")) {
      plan.step(
          "restart_guests = \"none\", which has no effect, is removed from " + line.file(),
          _ -> line.restore());
    }
  }
}
