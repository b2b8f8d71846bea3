// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.UUID;

/**
 * Remembers, on this host's own disk, the guests whose records may name this host as their starter.
 * The next lease versions of such a guest count as those of a failover that has failed. So the
 * guest must not be started here by hand unless its record is replaced: after a later shutdown, it
 * would still look lost. Thread-safe.
 */
record AttemptMarks(Path directory) {
  /** Marks a guest, before its record names this host as its starter. */
  void set(UUID guest) throws IOException {
    Files.writeString(
        Files.createDirectories(directory).resolve(guest.toString()),
        "\n",
        StandardOpenOption.CREATE,
        StandardOpenOption.SYNC);
  }

  /** Removes the mark of a guest, after this host has written a record without a starter. */
  void clear(UUID guest) throws IOException {
    Files.deleteIfExists(directory.resolve(guest.toString()));
  }

  boolean has(UUID guest) {
    return !Files.notExists(directory.resolve(guest.toString()));
  }
}
