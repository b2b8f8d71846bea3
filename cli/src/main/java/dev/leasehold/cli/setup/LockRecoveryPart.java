// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.libvirt.check.OutageCheck;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Plans the NFS client's parameter {@code recover_lost_locks}. An NFS 4 server drops the file locks
 * of a host that it has not heard for its lease time. Without the parameter, every further write of
 * that host's QEMUs fails. Taking the locks again is safe, because the leases protect the disks.
 */
final class LockRecoveryPart {
  private static final String FILE = "/etc/modprobe.d/leasehold.conf";
  private static final String TEXT =
      """
      # Written by "leasehold setup", so that guests get no I/O errors after an outage of NFS.
      options nfs recover_lost_locks=1
      """;

  private LockRecoveryPart() {}

  static void addTo(Plan plan, SiteSurvey site, Choices choices) {
    SetupHost machine = site.machine();
    Path parameter = machine.file(OutageCheck.RECOVER_LOST_LOCKS);
    if (choices.options().noLockRecovery
        || !OutageCheck.losesLocks(machine.root(), site.store().path())) {
      return;
    }
    if (!Files.isWritable(parameter)) {
      plan.note(
          "guests on NFS 4 can get I/O errors after an outage. Set "
              + OutageCheck.RECOVER_LOST_LOCKS
              + ", which is read-only here.");
    } else {
      plan.step(
          "the NFS client takes lost file locks again after an outage, for all programs"
              + " (recover_lost_locks in %s)".formatted(FILE),
          _ -> {
            Files.createDirectories(machine.file("/etc/modprobe.d"));
            AtomicFile.replace(machine.file(FILE), TEXT.getBytes(StandardCharsets.UTF_8), 0644);
            Files.writeString(parameter, "Y");
          });
    }
  }

  /** Adds the step that switches the recovery of locks off, if a setup has switched it on. */
  static void addRemovalTo(Plan plan, SetupHost machine) {
    Path parameter = machine.file(OutageCheck.RECOVER_LOST_LOCKS);
    if (Files.exists(machine.file(FILE))) {
      plan.step(
          "the NFS client no longer takes lost file locks again (%s is removed)".formatted(FILE),
          _ -> {
            if (Files.isWritable(parameter)) {
              Files.writeString(parameter, "N");
            }
            Files.delete(machine.file(FILE));
          });
    }
  }
}
