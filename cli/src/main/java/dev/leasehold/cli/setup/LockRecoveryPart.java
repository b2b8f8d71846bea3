// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.libvirt.LockRecovery;
import dev.leasehold.libvirt.check.OutageCheck;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Puts the daemon in charge of the NFS client's {@link LockRecovery}. An NFS 4 server drops the
 * file locks of a host that it has not heard for its lease time. Unless the client takes them
 * again, every further write of that host's QEMUs fails.
 */
final class LockRecoveryPart {
  private static final String FILE = LockRecovery.MODULE_OPTIONS;
  private static final String TEXT =
      """
      # Written by "leasehold setup". While this file exists, the daemon switches the parameter on
      # whenever only guests have file locks on NFS 4, so that they get no I/O errors after an outage.
      options nfs recover_lost_locks=0
      """;

  private LockRecoveryPart() {}

  static void addTo(Plan plan, SiteSurvey site, Choices choices) {
    SetupHost machine = site.machine();
    Path parameter = machine.file(LockRecovery.PARAMETER);
    if (choices.options().noLockRecovery
        || !OutageCheck.losesLocks(machine.root(), site.store().path())) {
      return;
    }
    if (!Files.isWritable(parameter)) {
      plan.note(
          "guests on NFS 4 can get I/O errors after an outage. Set "
              + LockRecovery.PARAMETER
              + ", which is read-only here.");
    } else {
      plan.step(
          "the NFS client takes lost file locks again after an outage, while only guests have any"
              + " (recover_lost_locks in %s)".formatted(FILE),
          _ -> {
            Files.createDirectories(machine.file("/etc/modprobe.d"));
            AtomicFile.replace(machine.file(FILE), TEXT.getBytes(StandardCharsets.UTF_8), 0644);
          });
    }
  }

  /** Adds the step that switches the recovery of locks off, if a setup has switched it on. */
  static void addRemovalTo(Plan plan, SetupHost machine) {
    Path parameter = machine.file(LockRecovery.PARAMETER);
    if (Files.exists(machine.file(FILE))) {
      plan.step(
          "the NFS client no longer takes lost file locks again (%s is removed)".formatted(FILE),
          _ -> {
            Files.delete(machine.file(FILE));
            if (Files.isWritable(parameter)) {
              Files.writeString(parameter, "N");
            }
          });
    }
  }
}
