// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.libvirt.domain.LibvirtProcesses;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Finds out whether libvirt's daemon runs, without connecting to it. systemd listens at libvirt's
 * socket, so a connection would start a daemon that root has stopped.
 */
@FunctionalInterface
interface LibvirtDaemon {
  /** What the process of the daemon does. */
  enum Presence {
    /** There is no process, or systemd is stopping it. */
    ABSENT,
    /** The process has got SIGSTOP. */
    FROZEN,
    RUNNING
  }

  /** Says what the daemon's process does now. */
  Presence presence();

  /** Returns the daemon of this host. */
  static LibvirtDaemon ofThisHost() {
    SystemProgram programs =
        Files.isDirectory(Path.of("/run/systemd/system"))
            ? SystemProgram.within(5)
            : _ -> Optional.empty();
    return in(LibvirtProcesses.pidDirectory(), programs);
  }

  /** Returns the daemon whose pid file lies in a directory. */
  static LibvirtDaemon in(Path directory, SystemProgram programs) {
    return () ->
        LibvirtProcesses.DAEMONS.stream()
            .map(name -> presence(directory, name, programs))
            .max(Presence::compareTo)
            .orElseThrow();
  }

  private static Presence presence(Path directory, String name, SystemProgram programs) {
    try {
      Optional<Integer> pid = LibvirtProcesses.daemon(directory, name);
      if (pid.isEmpty()) {
        return Presence.ABSENT;
      }
      if (ProcFile.Stat.of(ProcFile.of(pid.get())).isStopped()) {
        return Presence.FROZEN;
      }
      // A daemon that is being stopped closes its connections long before it exits.
      boolean isBeingStopped =
          programs
              .run("systemctl", "show", "--property=ActiveState", "--value", name + ".service")
              .equals(Optional.of(List.of("deactivating")));
      return isBeingStopped ? Presence.ABSENT : Presence.RUNNING;
    } catch (IOException e) {
      return Presence.ABSENT; // The daemon has just exited.
    }
  }
}
