// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.cluster.key.SshKeys;
import dev.leasehold.console.Failure;
import java.nio.file.Files;

/**
 * Plans the ssh keys for migrations (docs/decisions/0120-ssh-keys-for-migrations.md). The consent
 * to them is a {@code migrate_uri} that names {@link SshKeys#PROGRAM}, and the daemon does the
 * rest.
 */
final class SshPart {
  private SshPart() {}

  static void addTo(Plan plan, SiteSurvey site, Choices choices) throws Failure {
    SetupHost machine = site.machine();
    MaintenanceSettings settings = site.config().maintenance();
    if (choices.options().noSsh) {
      if (line(machine).isOurs()) {
        addRemovalTo(plan, machine);
        plan.restartDaemon();
      }
      return;
    }
    // Playbooks repeat the setup, which must not open a host that was set up without these keys.
    boolean isAsked = choices.options().cluster;
    boolean isNewMember =
        site.isFounder() || !site.isConfigured() || (!site.isMember() && choices.namesKey());
    if (settings.usesOurSsh()) {
      if (isAsked && !hasKey(machine)) {
        plan.restartDaemon(); // An earlier setup may have been interrupted before the restart.
      }
      return;
    }
    boolean hasOwnUri = !settings.migrateUri().equals(MaintenanceSettings.DEFAULT.migrateUri());
    if (hasOwnUri || !(isAsked || isNewMember)) {
      return;
    }
    if (Files.exists(machine.file("/usr/sbin/sshd"))) {
      plan.step(
          "hosts with the cluster key may log in to libvirt here as root, to migrate guests; the"
              + " daemon keeps their ssh keys in /root/.ssh/authorized_keys",
          _ -> line(machine).set(MaintenanceSettings.URI_WITH_OUR_SSH));
      plan.restartDaemon();
    } else if (isAsked) {
      plan.note(
          "this host gets no ssh keys for migrations, because it has no sshd. Install"
              + " openssh-server, and run this again.");
    }
  }

  /** Adds the steps that take the keys away. */
  static void addRemovalTo(Plan plan, SetupHost machine) throws Failure {
    ConfLine line = line(machine);
    if (line.isOurs() || hasKey(machine)) {
      plan.step(
          "the ssh keys for migrations are removed from /root/.ssh",
          _ -> {
            line.restore();
            machine.programs().runOrFail(SshKeys.PROGRAM, "forget");
          });
    }
  }

  private static boolean hasKey(SetupHost machine) {
    return Files.exists(machine.file("/root/.ssh/leasehold"));
  }

  private static ConfLine line(SetupHost machine) {
    return new ConfLine(machine.conf(), "migrate_uri", "migrate_uri");
  }
}
