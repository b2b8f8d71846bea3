// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.record;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.SealedHaSetting;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.Optional;

/**
 * Keeps the {@link SealedHaSetting} among the records of the {@link GuestStore}, so that a change
 * of the key reseals it with them. Thread-safe.
 */
public final class SealedHaRecord implements SealedHaSetting {
  private static final RecordKind KIND = new RecordKind("ha", 1);
  static final String NAME = "ha";

  private final SealedFiles.Source source;
  private final SerialMemory serials;

  SealedHaRecord(SealedFiles.Source source, SerialMemory serials) {
    this.source = source;
    this.serials = serials;
  }

  @Override
  public Optional<String> read() throws IOException {
    SealedFiles files = source.open();
    long seen = serials.highest(files.cluster(), NAME);
    try {
      Optional<byte[]> head = files.head(NAME);
      if (head.isEmpty()) {
        return Optional.empty();
      }
      Fields fields = KIND.decode(head.get());
      long serial = SerialMemory.serialIn(fields).orElse(0L);
      if (serial < seen) {
        throw new DamagedRecordException(
            "it is older than a change of the setting that this host has seen");
      }
      serials.remember(files.cluster(), NAME, serial);
      return Optional.of(fields.text(Key.RESTART_GUESTS.text()));
    } catch (DamagedRecordException e) {
      throw new DamagedRecordException(
          files.directory().describe(NAME) + " is refused: " + Reason.of(e));
    }
  }

  @Override
  public void expire() {
    readSerial();
    try {
      SealedFiles files = source.open();
      serials.remember(files.cluster(), NAME, serials.highest(files.cluster(), NAME) + 1);
    } catch (IOException e) {
      // A host without the key accepts no sealed value anyway.
    }
  }

  /** Seals a new value of {@code restart_guests}. */
  public void write(String value) throws IOException {
    SealedFiles files = source.open();
    readSerial();
    long serial = serials.next(files.cluster(), NAME);
    Fields fields = new Fields().put(Key.RESTART_GUESTS.text(), value).put("serial", serial);
    files.write(NAME, KIND.encode(fields), new byte[0]);
    serials.remember(files.cluster(), NAME, serial);
  }

  /** Makes this host remember the serial number of the present record, if that is a valid one. */
  private void readSerial() {
    try {
      var _ = read();
    } catch (IOException e) {
      // The highest serial number that this host has seen before stays in effect.
    }
  }
}
