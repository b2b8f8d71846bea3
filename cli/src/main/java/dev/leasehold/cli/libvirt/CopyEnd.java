// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.OldCopy;

/**
 * {@code leasehold guests GUEST --end-copy}: ends an {@link OldCopy} that the daemon does not end
 * by itself. The copy must be paused, so that the command does no harm on the host where the guest
 * runs.
 */
final class CopyEnd {
  private CopyEnd() {}

  /** Ends the paused guest of this name, and returns a message that says so. */
  static String end(String name, LeaseholdConfig config) throws Failure {
    String shown = Printable.line(name);
    Guest guest = PausedGuest.named(name);
    try (Processes.Handle qemu =
        HostPorts.processes().find(guest.pid()).orElseThrow(() -> PausedGuest.missing(name))) {
      Virsh.at(config.libvirtUri()).endCopy(guest, qemu::signal);
    } catch (LibvirtException e) {
      throw new Failure(
          ExitCode.UNAVAILABLE,
          "the copy of guest %s was not ended: %s\n%s."
              .formatted(shown, Printable.line(e.message()), OldCopy.lastResort(guest)),
          e);
    }
    return "The copy of guest %s on this host has ended, and its memory is discarded. Its disks are untouched.\n"
        .formatted(shown);
  }
}
