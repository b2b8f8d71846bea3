// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.cluster.config.ConfigFiles;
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
  /** The monolithic daemon, and the modular one that runs QEMU. */
  List<String> NAMES = List.of("libvirtd", "virtqemud");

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

  /** Returns the directory of the daemon's pid file on this host, which is root's. */
  static Path pidDirectory() {
    boolean isOfSystem = ConfigFiles.RUNNING_GUESTS.startsWith("/run/libvirt");
    return isOfSystem ? Path.of("/run") : ConfigFiles.LIBVIRT;
  }

  /** Returns the daemon of this host. */
  static LibvirtDaemon ofThisHost() {
    SystemProgram programs =
        Files.isDirectory(Path.of("/run/systemd/system"))
            ? SystemProgram.within(5)
            : _ -> Optional.empty();
    return in(pidDirectory(), programs);
  }

  /** Returns the daemon whose pid file lies in a directory. */
  static LibvirtDaemon in(Path directory, SystemProgram programs) {
    return () ->
        NAMES.stream()
            .map(name -> presence(directory.resolve(name + ".pid"), name, programs))
            .max(Presence::compareTo)
            .orElseThrow();
  }

  private static Presence presence(Path pidFile, String name, SystemProgram programs) {
    try {
      int pid = Files.exists(pidFile) ? Integer.parseInt(Files.readString(pidFile).strip()) : 0;
      if (pid <= 0 || !ProcFile.name(pid).equals(name) || ProcFile.ending(pid)) {
        return Presence.ABSENT;
      }
      if (ProcFile.Stat.of(ProcFile.of(pid)).isStopped()) {
        return Presence.FROZEN;
      }
      // A daemon that is being stopped closes its connections long before it exits.
      boolean isBeingStopped =
          programs
              .run("systemctl", "show", "--property=ActiveState", "--value", name + ".service")
              .equals(Optional.of(List.of("deactivating")));
      return isBeingStopped ? Presence.ABSENT : Presence.RUNNING;
    } catch (IOException | NumberFormatException e) {
      return Presence.ABSENT; // The daemon has just exited, or has not written its pid yet.
    }
  }
}
