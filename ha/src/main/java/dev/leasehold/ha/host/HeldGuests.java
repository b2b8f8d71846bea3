// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.UUID;

/**
 * The guests that a recovery has left down on this host, until a person starts them. Thread-safe.
 */
final class HeldGuests {
  private static final RecordKind KIND = new RecordKind("held-guest", 1);

  private final Records records;

  HeldGuests(Path state) {
    this.records = RecordDirectory.readableByAll(state.resolve("guests/held"));
  }

  void hold(UUID guest, String cause) throws IOException {
    records.replace(guest.toString(), KIND.encode(new Fields().put("cause", cause)));
  }

  /** Fails if a guest is held, with a message that says why. */
  void requireFree(UUID guest) throws IOException {
    Optional<Fields> held = records.read(guest.toString(), KIND);
    if (held.isPresent()) {
      throw new IOException(
          "its storage was restored, and "
              + held.get().text("cause")
              + ". A start on files of two times destroys its file system, so first do what \"A"
              + " guest that stays down\" in recovery.md says for that cause");
    }
  }

  boolean has(UUID guest) throws IOException {
    return records.read(guest.toString()).isPresent();
  }

  void release(UUID guest) throws IOException {
    records.remove(guest.toString());
  }
}
