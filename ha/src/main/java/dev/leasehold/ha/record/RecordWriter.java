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
import java.util.Collections;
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

  /**
   * For each guest, the record of its run whose write is under way, or has failed and may still
   * land.
   */
  private final Map<UUID, Pending> pending = new ConcurrentHashMap<>();

  private record Pending(GuestRecord record, RecordVersion version) {}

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
    replaced.addAll(read.names().former());
    Optional<Newest> updated = read.newest().filter(it -> isUpdateOf(it.record(), next));
    RecordVersion version;
    if (updated.isPresent()) {
      version = versionAfter(updated.get(), next);
      RecordVersion base = updated.get().version();
      if (!version.id().equals(base.id()) && !updated.get().isFormer()) {
        // An earlier daemon of this host has written that file, or this one has given it up.
        replaced.add(RecordName.ofRecord(next.uuid(), base));
      }
    } else {
      long epoch = Math.max(read.seen().epoch(), highestEpoch(files, read, replaced));
      RecordName own = ownFiles.get(next.uuid());
      if (read.newest().isEmpty() && own != null && read.names().all().contains(own)) {
        // The guest's record is still refused although this process has written one, so a forged or
        // damaged file is left. Removing it first makes a retry fail before it adds another file.
        removeAll(replaced.stream().filter(it -> !it.role().isWithdrawal()).toList());
      }
      RecordVersion first =
          RecordVersion.first(epoch + 1, RecordVersion.rankOf(next, read.record()), next, newId());
      // A write that has failed may still land, so its retry gets a higher version. The retry stays
      // in the same epoch, because a higher epoch could hide the record of the guest's next run.
      Pending failed = pending.get(next.uuid());
      version =
          failed == null || failed.version().epoch() < first.epoch()
              ? first
              : Collections.max(List.of(first, failed.version().next(next, first.id())));
    }
    pending.put(next.uuid(), new Pending(next, version));
    ownFiles.put(next.uuid(), write(files, version, next, archive));
    pending.remove(next.uuid());
    removeAll(replaced);
  }

  /**
   * Returns the version of a failed write about the same QEMU process as {@code next}. That write
   * may still land, so {@code next} needs a higher version.
   */
  private RecordVersion pendingOf(GuestRecord next) {
    return Optional.ofNullable(pending.get(next.uuid()))
        .filter(it -> it.record().isOf(next.run().machine(), next.run().id()))
        .map(Pending::version)
        .orElse(RecordVersion.NONE);
  }

  /**
   * Returns the version for a record that is derived from the newest one. The version names this
   * writer's file of that epoch if there is one, which leaves {@code ownFiles} until the write has
   * succeeded.
   */
  private RecordVersion versionAfter(Newest newest, GuestRecord next) {
    RecordVersion base = Collections.max(List.of(newest.version(), pendingOf(next)));
    String id =
        Optional.ofNullable(ownFiles.remove(next.uuid()))
            .filter(it -> it.epoch() == base.epoch())
            .map(RecordName::id)
            .orElseGet(this::newId);
    return base.next(next, id);
  }

  private static boolean isUpdateOf(GuestRecord base, GuestRecord next) {
    return base.isSameRun(next)
        && base.leases().equals(next.leases())
        && base.run().end() == GuestRecord.End.NONE
        && !base.run().isArrival()
        && !base.hasRestartAttempt();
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

  /**
   * Writes the record of a guest that has not run. It gets the epoch 0, which is below each run.
   */
  void writeDefinition(SealedFiles files, Reading read, GuestRecord first, GuestArchive archive)
      throws IOException {
    RecordVersion version = read.seen().version().next(first, newId());
    ownFiles.put(first.uuid(), write(files, version, first, archive));
  }

  /** Writes a record that was derived from the newest one, in the same epoch. */
  void amend(SealedFiles files, Reading read, GuestRecord next, GuestArchive archive)
      throws IOException {
    RecordVersion version = versionAfter(read.newest().orElseThrow(), next);
    ownFiles.put(next.uuid(), write(files, version, next, archive));
    removeAll(read.names().former());
  }

  /**
   * Amends a record in the file that has it. Only the recovery of a site does that: the writer of
   * that file is gone, and without a daemon no file can be added to a lease device.
   */
  void amendInPlace(SealedFiles files, Newest newest, GuestRecord next, GuestArchive archive)
      throws IOException {
    if (newest.isFormer()) {
      Fields head =
          RecordFormat.fields(next).put("serial", SerialMemory.after(newest.version().revision()));
      files.write(
          RecordName.former(next.uuid(), Role.FORMER).text(),
          RecordFormat.KIND.encode(head),
          archive.bytes());
    } else {
      seal(files, newest.version().next(next, newest.version().id()), next, archive);
    }
  }

  private static void seal(
      SealedFiles files, RecordVersion version, GuestRecord next, GuestArchive archive)
      throws IOException {
    Fields head = version.putInto(RecordFormat.fields(next));
    files.write(
        RecordName.ofRecord(next.uuid(), version).text(),
        RecordFormat.KIND.encode(head),
        archive.bytes());
  }

  private RecordName write(
      SealedFiles files, RecordVersion version, GuestRecord next, GuestArchive archive)
      throws IOException {
    seal(files, version, next, archive);
    memory.remember(files, next, version);
    return RecordName.ofRecord(next.uuid(), version);
  }

  /** Withdraws a guest's record. The next {@link #writeRun} that has listed the mark removes it. */
  void withdraw(UUID guest, Names names) throws IOException {
    if (!names.of(Role.FORMER).isEmpty()) {
      // A host that still has version 0.5.0 must not restart the guest from that record either.
      directory.replace(RecordName.former(guest, Role.FORMER_WITHDRAWAL).text(), new byte[0]);
    }
    // An earlier mark cannot be relied on, because its removal may be under way.
    directory.replace(
        new RecordName(guest, names.epoch(), newId(), Role.WITHDRAWAL).text(), new byte[0]);
    removeAll(names.of(Role.WITHDRAWAL));
  }

  /**
   * Removes the listed files of a guest. The newest goes last, so that no older record is ever
   * seen.
   *
   * @param newest the version of the guest's record, if the caller has read it
   */
  void remove(UUID guest, Names names, Optional<RecordVersion> newest) throws IOException {
    Optional<RecordName> last = newest.map(it -> RecordName.ofRecord(guest, it));
    Comparator<RecordName> order =
        Comparator.comparing((RecordName it) -> it.role().isWithdrawal())
            .thenComparing(it -> it.role() == Role.FORMER && last.equals(Optional.of(it)))
            .thenComparingLong(RecordName::epoch)
            .thenComparing(it -> last.equals(Optional.of(it)));
    for (RecordName name : names.all().stream().sorted(order).toList()) {
      SealedFiles.remove(directory, name.text());
    }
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
  void announce(SealedFiles files, UUID guest, Reading read, Run arrival) throws IOException {
    long epoch = Math.max(read.seen().epoch(), highestEpoch(files, read, new ArrayList<>()));
    RecordName name = new RecordName(guest, epoch + 1, newId(), Role.ARRIVAL);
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
        .filter(it ->
            it.role().isFormer()
                ? !newest.isFormer()
                : it.epoch() < newest.version().epoch() || fulfilled.equals(Optional.of(it)))
        .toList();
  }

  /**
   * Removes the {@linkplain #obsoleteIn obsolete} files of a guest, and marks a replay. Without
   * that mark, a host that has seen less than this one would accept the old record, and would give
   * the next run an epoch that this host refuses.
   */
  void tidy(SealedFiles files, UUID guest, Reading read) throws IOException {
    if (read.isUnmarkedReplay()) {
      RecordVersion seen = read.seen().version();
      files.write(
          new RecordName(guest, seen.epoch(), newId(), Role.SEEN).text(),
          RecordReader.SEEN_KIND.encode(seen.putInto(new Fields())),
          new byte[0]);
    }
    removeAll(obsoleteIn(read));
  }
}
