// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.record.RecordName.Role;
import dev.leasehold.linux.OpenDirectory;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * The highest version or serial number that this host has seen of each sealed record. Whoever can
 * write to the shared storage can put an old record back, and its seal is still good. Only a number
 * that is kept outside that storage can reveal such a replay. Thread-safe.
 */
final class SerialMemory {
  private static final RecordKind KIND = new RecordKind("serial", 1);

  /**
   * No guest reaches this epoch by its runs, but the thief of a cluster key could write it to use
   * all epochs up. This host forgets such an epoch once all keys that it had then have been
   * replaced.
   */
  private static final long SUSPECT_EPOCH = 1L << 40;

  private static final Duration CENTURY = Duration.ofDays(36_500);

  /** A note has room for the paths of all disks that fit into the record of a guest. */
  private static final int MAX_NOTE_BYTES = 512 << 10;

  /**
   * What this host has seen of the records of one guest.
   *
   * @param version the highest version; a record with a lower one is a replay
   * @param epoch the highest epoch. It outlasts a restore of the storage, so that no later run gets
   *     the epoch of a record that the restore has discarded
   * @param disks the guest's disks in that version; none if the guest was deleted or forgotten
   */
  record Seen(RecordVersion version, long epoch, List<String> disks) {}

  private static final Seen NOTHING_SEEN = new Seen(RecordVersion.NONE, 0, List.of());

  private final Optional<Path> directory;
  private final Records records;

  SerialMemory(Records records) {
    this(records, Optional.empty());
  }

  private SerialMemory(Records records, Optional<Path> directory) {
    this.directory = directory;
    this.records = records;
  }

  /** Keeps the numbers in a directory on this host's own disk, which is created when needed. */
  static SerialMemory in(Path directory) {
    return new SerialMemory(
        RecordDirectory.runtime(directory, MAX_NOTE_BYTES), Optional.of(directory));
  }

  // ---- the records of guests ----

  /** Returns what this host has seen of a guest. */
  Seen seenOf(SealedFiles files, UUID guest) {
    Optional<Fields> note = recall(files.cluster(), RecordName.PREFIX + guest);
    if (note.isEmpty()) {
      // Version 0.5.0 has noted the serial number of a record under that record's name.
      long serial = highest(files.cluster(), RecordName.former(guest, Role.FORMER).text());
      return serial == 0 ? NOTHING_SEEN : new Seen(FormerRecord.versionOf(serial), 0, List.of());
    }
    try {
      if (note.get().get("serial", Long::parseLong) < SUSPECT_EPOCH
          || !Collections.disjoint(note.get().all("keys"), files.key().ids())) {
        return new Seen(
            RecordVersion.in(note.get()),
            note.get().get("serial", Long::parseLong),
            note.get().all("disk"));
      }
    } catch (DamagedRecordException e) {
      // The next record that is accepted replaces the damaged note.
    }
    return NOTHING_SEEN;
  }

  /** Returns the {@link Seen#disks} of all guests of which this host has seen a record. */
  Map<UUID, List<String>> disksOfGuests(SealedFiles files) throws IOException {
    Map<UUID, List<String>> disks = new HashMap<>();
    for (String name : records.names(RecordName.PREFIX)) {
      try {
        UUID guest = UUID.fromString(name.substring(RecordName.PREFIX.length()));
        disks.put(guest, seenOf(files, guest).disks());
      } catch (IllegalArgumentException e) {
        // This class has not written that file.
      }
    }
    return disks;
  }

  /** Remembers the version and the disks of a guest's record, unless a higher one is known. */
  synchronized void remember(SealedFiles files, GuestRecord record, RecordVersion version) {
    UUID guest = record.uuid();
    Seen seen = seenOf(files, guest);
    List<String> disks = record.isListed() ? record.guest().disks() : List.of();
    Fields note =
        Collections.max(List.of(version, seen.version()))
            .putInto(new Fields())
            .putAll("disk", seen.version().isAfter(version) ? seen.disks() : disks)
            .putAll("keys", files.key().ids());
    replace(
        files.cluster(), RecordName.PREFIX + guest, Math.max(version.epoch(), seen.epoch()), note);
  }

  /** Forgets the versions of all guests' records, so that older records are accepted again. */
  synchronized void forgetGuests() throws IOException {
    for (String name : records.names("")) {
      if (RecordName.of(name).filter(it -> it.role() == Role.FORMER).isPresent()) {
        records.remove(name);
      }
    }
    for (String name : records.names(RecordName.PREFIX)) {
      try {
        Fields note = records.read(name, KIND).orElseGet(Fields::new);
        Fields rest =
            RecordVersion.NONE
                .putInto(new Fields())
                .putAll("keys", note.all("keys"))
                .put("cluster", note.text("cluster"))
                .put("serial", note.text("serial"));
        records.replace(name, KIND.encode(rest));
      } catch (DamagedRecordException e) {
        records.remove(name);
      }
    }
  }

  // ---- offers and policies, which have serial numbers ----

  /** The lowest serial number that a record gets if it is written at this time. */
  private static long serialAt(Instant time) {
    return ChronoUnit.MICROS.between(Instant.EPOCH, time);
  }

  /**
   * The serial number for the record that replaces a record with this number. It is at least the
   * present time, so that it also exceeds the number of a record which this host has never seen.
   */
  static long after(long serial) {
    return Math.max(serial + 1, serialAt(Instant.now()));
  }

  /**
   * The serial number of a sealed record.
   *
   * @throws DamagedRecordException if the number is missing, or is so high that no later record
   *     could exceed it
   */
  static long serialIn(Fields record) throws DamagedRecordException {
    long serial = record.get("serial", Long::parseLong);
    if (serial > serialAt(Instant.now().plus(CENTURY))) {
      throw new DamagedRecordException("its serial number is impossible");
    }
    return serial;
  }

  /**
   * The highest serial number of a record; 0 if none was seen, or if its file on this host is lost.
   */
  private long highest(UUID cluster, String name) {
    try {
      return recall(cluster, name)
          .orElseGet(Fields::new)
          .find("serial", Long::parseLong)
          .orElse(0L);
    } catch (DamagedRecordException e) {
      return 0;
    }
  }

  /** The serial number with which this host writes a record now. */
  long next(UUID cluster, String name) {
    return after(highest(cluster, name));
  }

  /** What this host has noted about a record; empty if it has no note, or the note is lost. */
  Optional<Fields> recall(UUID cluster, String name) {
    try {
      return records.read(name, KIND).filter(it -> it.all("cluster").contains(cluster.toString()));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /** The names of the records with this prefix about which this host has a note. */
  List<String> names(String prefix) {
    try {
      return records.names(prefix);
    } catch (IOException e) {
      return List.of(); // Notes that cannot be read count as lost.
    }
  }

  /** Remembers a serial number, unless a higher one is known. */
  synchronized void remember(UUID cluster, String name, long serial) {
    if (serial > highest(cluster, name)) {
      replace(cluster, name, serial, new Fields());
    }
  }

  /** Replaces the note about a record by a serial number and further fields. */
  synchronized void replace(UUID cluster, String name, long serial, Fields content) {
    byte[] note = KIND.encode(content.put("cluster", cluster).put("serial", serial));
    try {
      if (recall(cluster, name).filter(it -> Arrays.equals(KIND.encode(it), note)).isEmpty()) {
        if (directory.isPresent()) {
          OpenDirectory.createWithParents(directory.get()).close();
        }
        records.replace(name, note);
      }
    } catch (IOException e) {
      // A full disk of this host must not switch failover off. The next read tries again.
    }
  }
}
