// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.linux.OpenDirectory;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;

/**
 * The highest serial number that this host has seen in each sealed record. Whoever can write to the
 * shared storage can put an old record back, and its seal is still good. Only a number that is kept
 * outside that storage can reveal such a replay. Thread-safe.
 */
final class SerialMemory {
  private static final RecordKind KIND = new RecordKind("serial", 1);
  private static final Duration CENTURY = Duration.ofDays(36_500);

  /** The most by which the serial numbers of two writes that cross each other may differ. */
  private static final Duration CROSSING = Duration.ofMinutes(2);

  /**
   * The highest serial number of a guest's record, with that record's host and first lease.
   *
   * @param since when the guest came to that host
   * @param floor the lowest serial number that a record of the guest's next host may have
   */
  record Newest(long serial, String machine, Instant since, String lease, long lver, long floor) {
    static Newest of(long serial, GuestRecord record) {
      Optional<RecordedLease> first = record.leases().stream().findFirst();
      return new Newest(
          serial,
          record.run().machine(),
          record.run().since(),
          first.map(RecordedLease::name).orElse(""),
          first.map(RecordedLease::lver).orElse(Long.MAX_VALUE),
          serial - TimeUnit.MICROSECONDS.convert(CROSSING));
    }

    /**
     * Whether a record is older than this one. In a migration, the source's last write can overtake
     * the destination's first write, which then lands last with the lower serial number. The
     * version of the lease shows that the destination's record is the newer one all the same. The
     * guest must also have come to that host later, because whoever can write to the storage can
     * reset the version of a lease.
     */
    boolean outdates(GuestRecord record, long itsSerial) {
      boolean isOfNextHost =
          itsSerial >= floor
              && !record.run().machine().equals(machine)
              && record.run().since().isAfter(since)
              && record.leases().stream()
                  .anyMatch(it -> it.name().equals(lease) && it.lver() > lver);
      return itsSerial < serial && !isOfNextHost;
    }

    private Fields noteWithFloor(long newFloor) {
      return new Fields()
          .put("machine", machine)
          .put("since", since)
          .put("lease", lease)
          .put("lver", lver)
          .put("floor", newFloor);
    }
  }

  private final Path directory;
  private final Records records;

  /** Keeps the serial numbers in a directory on this host's own disk. */
  SerialMemory(Path directory) {
    this.directory = directory;
    this.records = RecordDirectory.runtime(directory, 1024);
  }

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
    return newest(cluster, name).serial();
  }

  /** Returns what this host has noted of the record with the highest serial number. */
  Newest newest(UUID cluster, String name) {
    Fields note = recall(cluster, name).orElseGet(Fields::new);
    try {
      return new Newest(
          note.find("serial", Long::parseLong).orElse(0L),
          note.find("machine").orElse(""),
          note.find("since", Instant::parse).orElse(Instant.MAX),
          note.find("lease").orElse(""),
          note.find("lver", Long::parseLong).orElse(Long.MAX_VALUE),
          note.find("floor", Long::parseLong).orElse(Long.MAX_VALUE));
    } catch (DamagedRecordException e) {
      return new Newest(0, "", Instant.MAX, "", Long.MAX_VALUE, Long.MAX_VALUE);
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
  void remember(UUID cluster, String name, long serial) {
    raise(cluster, name, serial, new Fields());
  }

  /** Remembers a guest's record as the {@link Newest}, unless a higher serial number is known. */
  void remember(UUID cluster, String name, long serial, GuestRecord record) {
    Newest newest = Newest.of(serial, record);
    raise(cluster, name, serial, newest.noteWithFloor(newest.floor()));
  }

  /** Remembers a record that was accepted below the highest serial number as the new floor. */
  synchronized void rememberOvertaken(UUID cluster, String name, long serial) {
    Newest newest = newest(cluster, name);
    if (serial > newest.floor()) {
      replace(cluster, name, newest.serial(), newest.noteWithFloor(serial));
    }
  }

  private synchronized void raise(UUID cluster, String name, long serial, Fields content) {
    if (serial > highest(cluster, name)) {
      replace(cluster, name, serial, content);
    }
  }

  /** Replaces the note about a record by a serial number and further fields. */
  synchronized void replace(UUID cluster, String name, long serial, Fields content) {
    byte[] note = KIND.encode(content.put("cluster", cluster).put("serial", serial));
    try {
      if (recall(cluster, name).filter(it -> Arrays.equals(KIND.encode(it), note)).isEmpty()) {
        OpenDirectory.createWithParents(directory).close();
        records.replace(name, note);
      }
    } catch (IOException e) {
      // A full disk of this host must not switch failover off. The next read tries again.
    }
  }

  /**
   * Forgets the numbers of the records with this prefix, so that older records are accepted again.
   */
  void forget(String prefix) throws IOException {
    for (String name : records.names(prefix)) {
      records.remove(name);
    }
  }
}
