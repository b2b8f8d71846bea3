// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The part of a store in which each host keeps one record with its events (docs/spec/history.md).
 * No method takes a lease, or a lock that the other records need. Any record may vanish, and
 * anybody may have written it. Thread-safe; blocks for as long as the storage does.
 */
public interface HistoryArea {

  /** The most bytes of a record. Does not block. */
  int maxBytes();

  /** The ids of all records. */
  List<UUID> ids() throws IOException;

  /** The bytes of a record; empty if there is no such record. */
  Optional<byte[]> read(UUID id) throws IOException;

  /** Creates or replaces a record, so that a reader sees the old content or the new one. */
  void replace(UUID id, byte[] content) throws IOException;

  /** The area of a lease directory, with one file for each record. */
  record InDirectory(Records files) implements HistoryArea {
    @Override
    public int maxBytes() {
      return 128 << 10;
    }

    @Override
    public List<UUID> ids() throws IOException {
      return files.names("").stream()
          .filter(name -> name.matches("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"))
          .map(UUID::fromString)
          .toList();
    }

    @Override
    public Optional<byte[]> read(UUID id) throws IOException {
      return files.readPart(id.toString(), in -> in.readNBytes(maxBytes()));
    }

    @Override
    public void replace(UUID id, byte[] content) throws IOException {
      files.replace(id.toString(), content);
    }
  }
}
