// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.OldCopy;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.hostdaemon.DaemonHeld;
import dev.leasehold.report.hostdaemon.DaemonReport;
import java.util.List;
import java.util.Optional;

/**
 * {@code leasehold guests GUEST --end-copy}: ends an {@link OldCopy} that the daemon does not end
 * by itself. The copy must be paused and lack a lease, so that the command does no harm on the host
 * where the guest runs.
 */
final class CopyEnd {
  private CopyEnd() {}

  /** Ends the paused guest of this name, and returns a message that says so. */
  static String end(String name, LeaseholdConfig config) throws Failure {
    String shown = Printable.line(name);
    Guest guest = PausedGuest.named(name);
    if (hasAllLeases(guest, config)) {
      throw new Failure(
          ExitCode.UNAVAILABLE,
          ("guest %s has the leases of all its disks on this host, so this is no old copy\n"
                  + "Run this command on the host of the copy. To end the guest itself: virsh"
                  + " destroy %s")
              .formatted(shown, Printable.line(ShellWord.of(name))));
    }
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

  /** Whether this host's daemon says that a process has an exclusive lease for each disk. */
  private static boolean hasAllLeases(Guest guest, LeaseholdConfig config) {
    LeaseDirectory leases = new LeaseDirectory(config.diskLeaseDir(), false);
    Optional<DaemonReport> daemon = DaemonInquiry.ask(leases).joined();
    Optional<GuestFiles> files = GuestFiles.of(guest.name());
    if (daemon.isEmpty() || files.isEmpty() || files.get().disks().isEmpty()) {
      return false;
    }
    List<String> held =
        daemon.get().held().stream()
            .filter(it -> it.pid() == guest.pid() && !it.shared())
            .map(DaemonHeld::lease)
            .toList();
    return files.get().disks().stream()
        .map(config.localDisks()::leaseName)
        .allMatch(held::contains);
  }
}
