// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.RecordName.Role;
import dev.leasehold.ha.record.RecordReader.Names;
import dev.leasehold.ha.record.RecordReader.Newest;
import dev.leasehold.ha.record.RecordReader.Reading;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntSupplier;

/**
 * Writes and removes the files of guests for one process.
 *
 * <p><b>Each file has one writer.</b> A process replaces only files that it has created itself, and
 * gives a file up once a write to it has failed, because that write may still land. So a late write
 * destroys nothing: it only adds a {@link RecordVersion}, which is too low to count if anything has
 * happened to the guest since.
 *
 * <p>A file is removed only when a higher epoch exists, or when its writer is gone and it has been
 * replaced. Nothing that is written to it later could count, so a removal may be late too.
 * Thread-safe; blocks on storage.
 */
final class RecordWriter {
  private final Records directory;
  private final SerialMemory memory;
  private final IntSupplier random;

  /** The file of each guest that this process may write again. It is taken out during a write. */
  private final Map<UUID, RecordName> ownFiles = new ConcurrentHashMap<>();

  private final Map<UUID, OwnArrival> ownArrivals = new ConcurrentHashMap<>();

  private record OwnArrival(RecordName file, Run run) {}

  RecordWriter(Records directory, SerialMemory memory, IntSupplier random) {
    this.directory = directory;
    this.memory = memory;
    this.random = random;
  }

  private String newId() {
    return HexFormat.of().toHexDigits(random.getAsInt());
  }

  // ---- records ----

  /**
   * Writes the record of a process that holds the guest's leases. A mere update begins no epoch,
   * because it would then hide the end of the run if it landed late.
   */
  void writeRun(SealedFiles files, Reading read, GuestRecord next, GuestArchive archive)
      throws IOException {
    List<RecordName> replaced = new ArrayList<>(read.names().of(Role.WITHDRAWAL));
    Optional<Newest> updated =
        read.newest().filter(it -> !it.isFormer() && isUpdateOf(it.record(), next));
    if (updated.isPresent()) {
      RecordVersion base = updated.get().version();
      if (!amend(files, read, next, archive).id().equals(base.id())) {
        // An earlier daemon of this host has written that file, or this one has given it up.
        replaced.add(new RecordName(next.uuid(), base.epoch(), base.id(), Role.RECORD));
      }
    } else {
      long epoch = Math.max(read.seen().epoch(), highestEpoch(files, read, replaced)) + 1;
      long rank = RecordVersion.rankOf(next, read.record());
      RecordVersion version = RecordVersion.first(epoch, rank, next, newId());
      ownFiles.put(next.uuid(), write(files, read, version, next, archive));
    }
    removeAll(replaced);
  }

  private static boolean isUpdateOf(GuestRecord base, GuestRecord next) {
    return base.isSameRun(next)
        && base.leases().equals(next.leases())
        && base.run().end() == GuestRecord.End.NONE
        && !base.run().isArrival()
        && !base.tried();
  }

  /**
   * Returns the highest epoch that a host has written. A forged name does not count, or else its
   * forger could use up all numbers.
   *
   * @param unsealed gets the files that are forged or damaged
   */
  private static long highestEpoch(SealedFiles files, Reading read, List<RecordName> unsealed)
      throws IOException {
    if (read.newest().isPresent()) {
      return read.newest().get().version().epoch();
    }
    long epoch = 0;
    for (RecordName name : read.names().all()) {
      if (name.role() == Role.RECORD || name.role() == Role.SEEN) {
        if (isSealed(files, name)) {
          epoch = Math.max(epoch, name.epoch());
        } else {
          unsealed.add(name);
        }
      }
    }
    return epoch;
  }

  private static boolean isSealed(SealedFiles files, RecordName name) throws IOException {
    try {
      return files.head(name.text()).isPresent();
    } catch (DamagedRecordException e) {
      return false;
    }
  }

  /** Writes a record that was derived from the newest one in its epoch, and returns its file. */
  RecordName amend(SealedFiles files, Reading read, GuestRecord next, GuestArchive archive)
      throws IOException {
    Newest base = read.newest().orElseThrow();
    Optional<RecordName> own =
        Optional.ofNullable(ownFiles.remove(next.uuid()))
            .filter(it -> it.epoch() == base.version().epoch());
    RecordVersion version =
        base.isFormer()
            ? converted(base, next)
            : base.version().next(next, own.map(RecordName::id).orElseGet(this::newId));
    RecordName file = write(files, read, version, next, archive);
    ownFiles.put(next.uuid(), file);
    return file;
  }

  /** A {@link FormerRecord} has no epoch. Its successor begins one, with a rank below any run's. */
  private RecordVersion converted(Newest former, GuestRecord next) {
    return RecordVersion.first(former.version().epoch() + 1, 0, next, newId());
  }

  private RecordName write(
      SealedFiles files,
      Reading read,
      RecordVersion version,
      GuestRecord next,
      GuestArchive archive)
      throws IOException {
    RecordName name = new RecordName(next.uuid(), version.epoch(), version.id(), Role.RECORD);
    long replaced =
        Math.max(read.seen().formerSerial(), read.newest().map(Newest::replacedSerial).orElse(0L));
    Fields head =
        version.putInto(RecordFormat.fields(next)).put(RecordReader.REPLACED_SERIAL, replaced);
    files.write(name.text(), RecordFormat.KIND.encode(head), archive.bytes());
    memory.remember(files, next.uuid(), version, replaced);
    if (read.names().hasFormer()) {
      FormerRecord.remove(directory, next.uuid());
    }
    return name;
  }

  /** Withdraws a guest's record. The next {@link #writeRun} that has listed the mark removes it. */
  void withdraw(UUID guest, Names names) throws IOException {
    FormerRecord.withdraw(directory, guest);
    // An earlier mark cannot be relied on, because its removal may be under way.
    directory.replace(
        new RecordName(guest, names.epoch(), newId(), Role.WITHDRAWAL).text(), new byte[0]);
    removeAll(names.of(Role.WITHDRAWAL));
  }

  /** Removes all files of a guest. The newest goes last, so that no older record is ever seen. */
  void remove(UUID guest, Names names) throws IOException {
    removeAll(
        names.all().stream()
            .sorted(
                Comparator.comparing((RecordName it) -> it.role() == Role.WITHDRAWAL)
                    .thenComparingLong(RecordName::epoch))
            .toList());
    FormerRecord.remove(directory, guest);
  }

  private void removeAll(List<RecordName> names) throws IOException {
    for (RecordName name : names) {
      directory.remove(name.text());
    }
  }

  // ---- arrivals ----

  /**
   * Announces the destination of a migration. The file has the epoch that the destination is going
   * to begin, so it outlasts a record of the source that is still on its way.
   */
  void announce(SealedFiles files, UUID guest, Names names, Run arrival) throws IOException {
    RecordName name = new RecordName(guest, names.epoch() + 1, newId(), Role.ARRIVAL);
    files.write(name.text(), RecordFormat.encode(arrival), new byte[0]);
    OwnArrival earlier = ownArrivals.put(guest, new OwnArrival(name, arrival));
    if (earlier != null && earlier.file().epoch() == name.epoch()) {
      directory.remove(earlier.file().text()); // That migration has failed, and was tried again.
    }
  }

  // ---- housekeeping ----

  /** Returns the files that no host needs any more, because of the guest's newest record. */
  List<RecordName> obsoleteIn(Reading read) {
    if (read.newest().isEmpty()) {
      return List.of();
    }
    Newest newest = read.newest().get();
    Run run = newest.record().run();
    Optional<RecordName> fulfilled =
        Optional.ofNullable(ownArrivals.get(newest.record().uuid()))
            .filter(it -> it.run().id().equals(run.id()) && !run.isArrival())
            .map(OwnArrival::file);
    return read.names().all().stream()
        .filter(it -> it.role() != Role.WITHDRAWAL)
        .filter(it -> it.epoch() < newest.version().epoch() || fulfilled.equals(Optional.of(it)))
        .toList();
  }

  /**
   * Removes the {@linkplain #obsoleteIn obsolete} files of a guest, converts a {@link
   * FormerRecord}, and marks a replay. Without that mark, a host that has seen less than this one
   * would accept the old record, and would give the next run an epoch that this host refuses.
   *
   * @param read has the guest's archive
   */
  void tidy(SealedFiles files, UUID guest, Reading read) throws IOException {
    if (read.isUnmarkedReplay()) {
      RecordVersion seen = read.seen().version();
      files.write(
          new RecordName(guest, seen.epoch(), newId(), Role.SEEN).text(),
          RecordReader.SEEN_KIND.encode(seen.putInto(new Fields())),
          new byte[0]);
    }
    Optional<Newest> newest = read.newest();
    if (newest.filter(Newest::isFormer).isPresent()) {
      GuestRecord record = newest.get().record();
      var _ = write(files, read, converted(newest.get(), record), record, newest.get().archive());
    } else if (newest.isPresent() && read.names().hasFormer()) {
      FormerRecord.remove(directory, guest);
    }
    removeAll(obsoleteIn(read));
  }
}
