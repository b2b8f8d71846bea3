// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.stream.Collectors;

/**
 * The guests with autostart that are still to be started in this boot.
 *
 * @param file holds their names, in a directory of root's that is empty after a boot
 * @param running libvirt's directory of status files, which belongs to QEMU's user
 */
record AutostartList(Path file, Path running) {
  /** While a file of this name is among the status files, libvirt autostarts no guest. */
  private static final String MARKER = "autostarted";

  /**
   * Takes autostart over from libvirt, if libvirt has not run since the boot. libvirt would start
   * old copies of guests, and would answer no request while one of them waits for a lease.
   *
   * @param enabled the names of the guests that have autostart enabled
   * @return the names of the guests that are still to be started in this boot
   */
  List<String> take(List<String> enabled) throws IOException {
    makeDirectories();
    try (OpenDirectory directory = OpenDirectory.open(running)) {
      if (directory.find(MARKER).isEmpty()) {
        save(enabled); // The list comes first, so that a crash before the marker loses no guest.
        directory.create(MARKER, 0600).close();
      } else if (!Files.exists(file)) {
        // libvirt's own marker is empty. A daemon of version 0.2.0 has kept its list in the marker.
        String former = LibvirtFiles.readFile(running, MARKER).orElse("");
        save(former.lines().filter(enabled::contains).distinct().toList());
      }
    } catch (FileAlreadyExistsException e) {
      save(List.of()); // libvirt has just done the autostart itself.
    }
    return Files.readAllLines(file);
  }

  /** Creates libvirt's directories if they are missing. Their parents are root's alone. */
  private void makeDirectories() throws IOException {
    for (Path made : List.of(running.resolve("..").normalize(), running)) {
      if (!Files.isDirectory(made)) {
        Files.createDirectory(made);
        Files.setPosixFilePermissions(made, PosixFilePermissions.fromString("rwxr-xr-x"));
        var _ = SystemProgram.REAL.run("restorecon", made.toString()); // for hosts with SELinux
      }
    }
  }

  /** Notes for the next daemon which guests are still to be started. */
  void save(List<String> names) throws IOException {
    String lines = names.stream().map(name -> name + "\n").collect(Collectors.joining());
    AtomicFile.replace(file, lines.getBytes(StandardCharsets.UTF_8), 0600);
  }
}
