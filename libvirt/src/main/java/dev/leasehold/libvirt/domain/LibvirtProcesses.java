// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.linux.ProcFile;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** Finds libvirt's daemon and its tools in {@code /proc}, without calling libvirt. */
public final class LibvirtProcesses {
  /** The monolithic daemon, and the modular one that runs QEMU. */
  public static final List<String> DAEMONS = List.of("libvirtd", "virtqemud");

  private LibvirtProcesses() {}

  /** Returns the directory of the daemon's pid file on this host, which is root's. */
  public static Path pidDirectory() {
    boolean isOfSystem = ConfigFiles.RUNNING_GUESTS.startsWith("/run/libvirt");
    return isOfSystem ? Path.of("/run") : ConfigFiles.LIBVIRT;
  }

  /** Returns the pids of libvirt's daemons that run on this host. */
  public static List<Integer> daemons() {
    return DAEMONS.stream().flatMap(name -> daemon(pidDirectory(), name).stream()).toList();
  }

  /** Returns the pid of the daemon with this name, if it runs and has written its pid file. */
  public static Optional<Integer> daemon(Path pidDirectory, String name) {
    return Optional.of(ProcFile.textOrEmpty(pidDirectory.resolve(name + ".pid")))
        .filter(text -> text.matches("\\d{1,9}"))
        .map(Integer::valueOf)
        .filter(pid -> ProcFile.name(pid).equals(name) && !ProcFile.ending(pid));
  }

  /** Returns the pids of all processes with this short name. Reads a file of every process. */
  public static List<Integer> named(String name) {
    return ProcFile.entries(Path.of("/proc"), "[1-9]*").stream()
        .map(process -> Integer.valueOf(process.getFileName().toString()))
        .filter(pid -> ProcFile.name(pid).equals(name))
        .toList();
  }

  /** Returns the command line of a process. The process can make this call hang. */
  public static List<String> arguments(int pid) {
    String line = String.join("\n", ProcFile.linesOrEmpty(ProcFile.of(pid).resolve("cmdline")));
    return List.of(line.split("\0", -1));
  }
}
