// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.libvirt.leases.Guest;
import java.util.Optional;

/** Finds the paused guest of this host on which a command is to act. */
final class PausedGuest {
  private PausedGuest() {}

  static Guest named(String name) throws Failure {
    Optional<GuestFiles> files = name.contains("/") ? Optional.empty() : GuestFiles.of(name);
    if (files.isEmpty() || !files.get().status().isPaused()) {
      throw missing(name);
    }
    return new Guest(files.get().uuid(), name, files.get().pid());
  }

  static Failure missing(String name) {
    return new Failure(
        ExitCode.NO_INPUT,
        "no guest with the name %s is paused on this host, or it is still migrating\nRun this as root on the host where it is paused. \"virsh list\" shows the guests of this host."
            .formatted(Printable.line(name)));
  }
}
