// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * Lets programs take files for SCSI disks with the command COMPARE AND WRITE: a library that is
 * loaded before the C library carries it out. Thread-safe.
 */
public final class ScsiDisks {
  private final Path library;
  private final Path lock;

  /**
   * Compiles the library.
   *
   * @param source caw-device.c
   * @param dir for the library, and for the lock that makes the command one step
   * @throws IOException if it cannot be compiled
   */
  public ScsiDisks(Path source, Path dir) throws IOException {
    this.library = dir.resolve("caw.so");
    this.lock = dir.resolve("caw.lock");
    Programs.Result result =
        Programs.run(
            Map.of(),
            List.of(
                "gcc",
                "-shared",
                "-fPIC",
                "-O1",
                "-w",
                "-fno-builtin",
                "-o",
                library.toString(),
                source.toString()));
    if (result.status() != 0) {
      throw new IOException("cannot compile " + source + ": " + result.output());
    }
  }

  /** What goes before the command line of a program. */
  List<String> prefix() {
    List<String> prefix = new ArrayList<>(Programs.resolve(List.of("env")));
    prefix.add("LD_PRELOAD=" + library);
    prefix.add("CAWLOCK=" + lock);
    return prefix;
  }
}
