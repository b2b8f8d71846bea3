// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.ha.ports.FirmwareChoice;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.UUID;

/**
 * The choices of {@code leasehold guests --firmware} on this host. A choice is removed when the
 * guest has started. Thread-safe.
 */
final class FirmwareChoices {
  /** A choice expires after this time, so that a forgotten one cannot discard state much later. */
  private static final Duration LIFETIME = Duration.ofHours(1);

  private static final RecordKind KIND = new RecordKind("firmware-choice", 1);

  private final Records records;

  /** Uses the choices below this host's state directory. */
  FirmwareChoices(Path state) {
    this.records = RecordDirectory.readableByAll(state.resolve("guests").resolve("firmware"));
  }

  /** Chooses the state for the next start of a guest on this host. */
  void choose(UUID guest, FirmwareChoice choice, Instant now) throws IOException {
    records.replace(
        guest.toString(),
        KIND.encode(new Fields().put("choice", choice).put("until", now.plus(LIFETIME))));
  }

  /**
   * Returns the choice for a guest; empty if there is none, if it has expired or cannot be read, or
   * if it was made before the guest's last start.
   */
  Optional<FirmwareChoice> of(UUID guest, Instant lastStart, Instant now) {
    try {
      Optional<Fields> fields = records.read(guest.toString(), KIND);
      if (fields.isEmpty()) {
        return Optional.empty();
      }
      Instant until = fields.get().get("until", StoredTime::parse);
      return now.isBefore(until) && !until.minus(LIFETIME).isBefore(lastStart)
          ? Optional.of(fields.get().get("choice", FirmwareChoice::valueOf))
          : Optional.empty();
    } catch (IOException e) {
      return Optional.empty(); // Without a choice, the start is refused and says what to do.
    }
  }

  void forget(UUID guest) throws IOException {
    records.remove(guest.toString());
  }
}
