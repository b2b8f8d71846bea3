// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.linux.OpenDirectory;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.UUID;

/**
 * The highest serial number that this host has seen in the record of each guest. Whoever can write
 * to the shared storage can put an old record back, and its seal is still good. Only a number that
 * is kept outside that storage can reveal such a replay. Thread-safe.
 */
final class SerialMemory {
  private static final RecordKind KIND = new RecordKind("serial", 1);

  private final Path directory;
  private final Records records;

  /** Keeps the serial numbers in a directory on this host's own disk. */
  SerialMemory(Path directory) {
    this.directory = directory;
    this.records = RecordDirectory.runtime(directory, 256);
  }

  /**
   * The highest serial number of a record; 0 if none was seen, or if its file on this host is lost.
   */
  long highest(UUID cluster, String name) {
    try {
      Optional<Fields> seen =
          records.read(name, KIND).filter(it -> it.all("cluster").contains(cluster.toString()));
      return seen.isEmpty() ? 0 : seen.get().get("serial", Long::parseLong);
    } catch (IOException e) {
      return 0;
    }
  }

  /** Remembers a serial number, unless a higher one is known. */
  synchronized void remember(UUID cluster, String name, long serial) {
    try {
      if (serial > highest(cluster, name)) {
        OpenDirectory.createWithParents(directory).close();
        records.replace(
            name, KIND.encode(new Fields().put("cluster", cluster).put("serial", serial)));
      }
    } catch (IOException e) {
      // A full disk of this host must not switch failover off. The next read tries again.
    }
  }

  /** The shell command that makes this host forget what it has seen of a record. */
  String forgetCommand(String name) {
    return records.removalCommand(name);
  }
}
