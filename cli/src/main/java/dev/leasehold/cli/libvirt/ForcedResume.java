// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.ResumeOverride;
import dev.leasehold.storage.Reason;
import java.io.IOException;

/**
 * {@code leasehold guests GUEST --force-resume}: resumes a guest whose memory may be stale. The
 * daemon still refuses memory that is provably stale.
 */
final class ForcedResume {
  private ForcedResume() {}

  /**
   * Resumes the paused guest of this name, and returns a message that says what that has risked.
   */
  static String resume(String name, LeaseholdConfig config) throws Failure {
    String shown = Printable.line(name);
    Guest guest = PausedGuest.named(name);
    Processes processes = HostPorts.processes();
    ResumeOverride override = new ResumeOverride(StateDirectory.path(), processes);
    try {
      override.grant(guest, processes.self());
      try {
        Virsh.at(config.libvirtUri()).resume(guest.uuid());
      } finally {
        override.withdraw(guest);
      }
    } catch (LibvirtException e) {
      throw new Failure(
          ExitCode.UNAVAILABLE,
          "guest %s was not resumed: %s".formatted(shown, Printable.line(e.message())),
          e);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_CREATE,
          "the override cannot be written in %s: %s\nRun this as root, and see that this file system has room."
              .formatted(StateDirectory.path(), Reason.of(e)),
          e);
    }
    return ("guest %s is resumed. If it has run on another host during its pause, it now overwrites"
            + " what it wrote there, and its file systems need a check.\n")
        .formatted(shown);
  }
}
