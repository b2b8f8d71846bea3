// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.disk.Disk;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.process.InheritedLock;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/** Disks that a command has yet to make: other runs of this machine know a disk by its file. */
final class NewDisks {
  private NewDisks() {}

  /**
   * Has them noted down as soon as they are there, by a process that has not got the lock, and is
   * nobody's child (disks.sh).
   *
   * @param run is noted down there
   * @param pid of the command
   */
  static void note(RunOptions options, InheritedLock run, long pid) throws IOException {
    List<String> missing =
        options.leasedDisks().stream()
            .filter(disk -> disk.file().isEmpty())
            .map(Disk::path)
            .toList();
    if (missing.isEmpty()) {
      return;
    }
    List<String> line = new ArrayList<>(List.of("/bin/sh", "-c", "sh -c \"$@\" &", "sh"));
    line.addAll(List.of(Scripts.text("disks.sh"), "disks.sh", run.file().toString()));
    line.add(Long.toString(pid));
    line.addAll(missing);
    try {
      int _ = SystemProgram.silent(line).start().waitFor();
    } catch (InterruptedException e) {
      // It ends by itself in a moment.
    }
  }
}
