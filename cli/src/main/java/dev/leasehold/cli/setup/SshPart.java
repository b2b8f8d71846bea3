// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.cluster.key.SshFiles;
import dev.leasehold.cluster.key.SshKeys;
import dev.leasehold.console.Failure;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Plans the ssh keys for migrations (docs/decisions/0139-a-user-for-migrations.md). The consent to
 * them is a {@code migrate_uri} that names {@link SshKeys#PROGRAM}, and the setup then adds the
 * user that receives migrations. The daemon does the rest.
 */
final class SshPart {
  private static final String CONSENT =
      "hosts with the cluster key get ssh keys to migrate guests here; they log in to libvirt as"
          + " the new user "
          + SshFiles.USER;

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
      if (!has(machine, SshFiles.HERE.client())) {
        plan.step(CONSENT, _ -> addUser(machine));
        plan.restartDaemon();
      } else if (isAsked && !has(machine, SshFiles.HERE.key())) {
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
          CONSENT,
          _ -> {
            addUser(machine);
            line(machine).set(MaintenanceSettings.URI_WITH_OUR_SSH);
          });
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
    if (line.isOurs() || has(machine, SshFiles.HERE.home())) {
      plan.step(
          "the user " + SshFiles.USER + " and the ssh keys for migrations are removed",
          _ -> {
            line.restore();
            machine.programs().runOrFail(SshKeys.PROGRAM, "forget");
          });
    }
  }

  private static void addUser(SetupHost machine) throws Failure {
    machine.programs().runOrFail(SshKeys.PROGRAM, "add-user");
  }

  private static boolean has(SetupHost machine, Path file) {
    return Files.exists(machine.file(file.toString()));
  }

  private static ConfLine line(SetupHost machine) {
    return new ConfLine(machine.conf(), "migrate_uri", "migrate_uri");
  }
}
