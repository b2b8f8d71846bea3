// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.cluster.state.RecordDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.UUID;

/** The notes of a host, in the subdirectories {@code notes} and {@code run} of a directory. */
public final class SampleNotes {
  private SampleNotes() {}

  public static GuestNotes below(Path directory) throws IOException {
    return new GuestNotes(
        RecordDirectory.readableByAll(directory.resolve("notes")),
        RecordDirectory.runtime(Files.createDirectories(directory.resolve("run")), 1 << 20));
  }

  /** Reads all notes, and fails if one is damaged. */
  public static Map<UUID, GuestNote> readBelow(Path directory) throws IOException {
    return below(directory)
        .readAll(warning -> {
          throw new AssertionError(warning);
        });
  }
}
