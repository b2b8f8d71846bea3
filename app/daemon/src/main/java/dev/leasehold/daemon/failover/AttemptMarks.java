// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.UUID;

/**
 * Remembers, on this host's own disk, the guests whose records may say that this host is restarting
 * them. Other hosts attribute the next lease versions of such a guest to a failed attempt at
 * failover. So the guest must not be started here by hand unless its record is replaced, because
 * after a later shutdown it would still look lost. Thread-safe.
 */
record AttemptMarks(Path directory) {
  /**
   * Notes a guest. Must be called before the guest's record names this host as the one that
   * restarts it.
   */
  void set(UUID guest) throws IOException {
    Files.writeString(
        Files.createDirectories(directory).resolve(guest.toString()),
        "\n",
        StandardOpenOption.CREATE,
        StandardOpenOption.SYNC);
  }

  /** Forgets a guest, after this host has written a record that names no restarting host. */
  void clear(UUID guest) throws IOException {
    Files.deleteIfExists(directory.resolve(guest.toString()));
  }

  boolean has(UUID guest) {
    return !Files.notExists(directory.resolve(guest.toString()));
  }
}
