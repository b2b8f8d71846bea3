// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.disk.Disk;
import dev.leasehold.linux.Scripts;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.process.InheritedLock;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Records the files of disks that the command creates, because other runs of this machine identify
 * a disk by its file.
 */
final class NewDisks {
  private NewDisks() {}

  /**
   * Starts a detached process without the run's lock, which records each missing disk as soon as it
   * exists (disks.sh).
   *
   * @param run the lock of the file in which the disks are recorded
   * @param pid the pid of the command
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
    line.addAll(
        List.of(Scripts.text(NewDisks.class, "disks.sh"), "disks.sh", run.file().toString()));
    line.add(Long.toString(pid));
    line.addAll(missing);
    try {
      int _ = SystemProgram.silent(line).start().waitFor();
    } catch (InterruptedException e) {
      // The shell exits by itself in a moment.
    }
  }
}
