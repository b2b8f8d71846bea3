// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.rules.Departure;
import dev.leasehold.ha.rules.Examination;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;

/**
 * The one way in which this host reads and changes what is kept about a guest: its record in the
 * lease store, and its note on this host. It remembers its last read and write. Thread-safe.
 */
public final class GuestLedger {
  private final UUID uuid;
  private final Ports ports;
  private final Runnable changed;

  /** Whether a task is in {@link #exclusively}. No monitor may be held while a port blocks. */
  private final AtomicBoolean isLocked = new AtomicBoolean();

  private final Tasks.Signal unlocked;
  private volatile boolean mayHaveParkedSnapshots;

  // This object's monitor guards the following fields.
  private Optional<GuestRecord> record = Optional.empty();
  private Optional<Long> readAt = Optional.empty();
  private boolean wasListed;
  private GuestNote note;
  private GuestNote storedNote;
  private Optional<Departure> departure = Optional.empty();

  /**
   * @param changed is run after each change of the record or the note, and must not block
   */
  public GuestLedger(UUID uuid, GuestNote note, Ports ports, Runnable changed) {
    this.uuid = uuid;
    this.note = note;
    this.storedNote = note;
    this.ports = ports;
    this.changed = changed;
    this.unlocked = ports.tasks().newSignal();
  }

  /** Returns the UUID of the guest. */
  public UUID uuid() {
    return uuid;
  }

  // ---- the record ----

  /** Returns the newest record that this host knows. Does not touch the storage. */
  public synchronized Optional<GuestRecord> record() {
    return record;
  }

  /** Whether this daemon knows yet if the guest has a record. */
  public synchronized boolean wasRead() {
    return wasListed || readAt.isPresent();
  }

  /**
   * Takes the record from a listing of all records, unless this ledger has read or written the
   * record since that listing began.
   *
   * @return whether the ledger agrees with the listing now
   */
  public synchronized boolean takeListed(Optional<GuestRecord> listed, long listedAt) {
    wasListed = true;
    if (readAt.filter(at -> listedAt - at <= 0).isEmpty()) {
      record = listed;
    }
    return record.equals(listed);
  }

  /**
   * Remembers the record that a read or a write has shown to be on the storage.
   *
   * @param isOvertaken whether the known record may be newer; it is then kept
   */
  private void remember(
      Optional<GuestRecord> stored, Predicate<Optional<GuestRecord>> isOvertaken) {
    boolean isNews;
    synchronized (this) {
      if (isOvertaken.test(record)) {
        return;
      }
      isNews = !record.equals(stored);
      record = stored;
      readAt = Optional.of(ports.nanos());
    }
    if (isNews) {
      changed.run();
    }
  }

  /** A slow read must not bring back a record that was replaced while that read was under way. */
  private void rememberRead(Optional<GuestRecord> stored, Optional<GuestRecord> knownBefore) {
    remember(stored, known -> !known.equals(knownBefore) && !known.equals(stored));
  }

  /** Reads the record from the storage; empty if it is missing or refused. */
  public Optional<GuestRecord> read() throws IOException {
    Optional<GuestRecord> before = record();
    Optional<GuestRecord> stored = ports.store().record(uuid);
    rememberRead(stored, before);
    return stored;
  }

  /** Says whether the record was read, and if {@code stored} is empty, why it was not. */
  public Examination.RecordFile fileOf(Optional<GuestRecord> stored) throws IOException {
    if (stored.isPresent()) {
      return Examination.RecordFile.READ;
    }
    if (!ports.store().hasFile(uuid)) {
      return Examination.RecordFile.MISSING;
    }
    return ports.store().hasForeignKey(uuid)
        ? Examination.RecordFile.LOCKED
        : Examination.RecordFile.REFUSED;
  }

  /**
   * Reads the record together with its archive; empty if the record is missing or refused.
   *
   * @throws IOException also if only the archive is damaged
   */
  public Optional<RecordWithArchive> readKept() throws IOException {
    Optional<GuestRecord> before = record();
    Optional<RecordWithArchive> kept = ports.store().kept(uuid);
    if (kept.isPresent()) {
      rememberRead(kept.map(RecordWithArchive::record), before);
    } else if (read().isPresent()) {
      throw new DamagedRecordException(GuestArchive.DAMAGED);
    }
    return kept;
  }

  /** Reads the archive; an empty one if there is no sound record. */
  public GuestArchive archive() throws IOException {
    return ports.store().kept(uuid).map(RecordWithArchive::archive).orElse(GuestArchive.EMPTY);
  }

  /** See {@link GuestRecords#recordRun}. The caller must be in {@link #exclusively}. */
  boolean recordRun(Optional<GuestRecord> read, GuestRecord next, GuestArchive archive)
      throws IOException {
    return rememberIf(ports.store().recordRun(read, next, archive), next);
  }

  /** See {@link GuestRecords#amend}. The caller must be in {@link #exclusively}. */
  public boolean amend(GuestRecord read, GuestRecord next, GuestArchive archive)
      throws IOException {
    return rememberIf(ports.store().amend(read, next, archive), next);
  }

  /** See {@link GuestRecords#recordDefinition}. The caller must be in {@link #exclusively}. */
  boolean recordDefinition(GuestRecord first, GuestArchive archive) throws IOException {
    return rememberIf(ports.store().recordDefinition(first, archive), first);
  }

  private boolean rememberIf(boolean isWritten, GuestRecord next) {
    if (isWritten) {
      remember(Optional.of(next), _ -> false);
    }
    return isWritten;
  }

  /** Amends a record and keeps its archive; returns false if the stored record is another one. */
  public boolean replace(GuestRecord before, GuestRecord after) throws IOException {
    return exclusively(() -> {
      Optional<RecordWithArchive> kept = readKept().filter(it -> it.record().equals(before));
      return kept.isPresent() && amend(before, after, kept.get().archive());
    });
  }

  /** Notes whether the guest's newest archive has a parked list of snapshots. */
  void noteParking(GuestArchive archive) throws IOException {
    mayHaveParkedSnapshots = archive.parking().isPresent();
  }

  boolean mayHaveParkedSnapshots() {
    return mayHaveParkedSnapshots;
  }

  /** Work on the storage. */
  @FunctionalInterface
  public interface Work<T> {
    T run() throws IOException;
  }

  /**
   * Runs work that reads the record and then writes it, so that only another host can write in
   * between. Must not be nested.
   */
  public <T> T exclusively(Work<T> work) throws IOException {
    unlocked.awaitUntil(() -> isLocked.compareAndSet(false, true));
    try {
      return work.run();
    } finally {
      isLocked.set(false);
      unlocked.raise();
    }
  }

  /** Whether a task is reading or writing the record in {@link #exclusively}. */
  public boolean isLocked() {
    return isLocked.get();
  }

  /** Returns the last process of this guest that has run on the disks of these leases. */
  public Optional<LastWriter> lastWriter(List<RecordedLease> leases) throws IOException {
    List<LastWriter> writers = new ArrayList<>();
    for (RecordedLease lease : leases) {
      ports
          .cluster()
          .lastWriter(lease.name())
          .filter(it -> it.guest().equals(uuid))
          .ifPresent(writers::add);
    }
    return writers.stream().max(Comparator.comparing(LastWriter::since));
  }

  // ---- a stop or a move ----

  /** Returns what an order needs in the record of a process. */
  public synchronized Optional<Departure> departure(RunId process) {
    return departure().filter(it -> it.run().matches(process));
  }

  /**
   * Returns what a stop or move in progress wants written into the guest's record. The process that
   * it names may no longer be the guest's present one.
   */
  public synchronized Optional<Departure> departure() {
    return departure;
  }

  /** Notes what the guest's order needs in the record; empty if it needs nothing there. */
  public void setDeparture(Optional<Departure> next) {
    boolean isNews;
    synchronized (this) {
      isNews = !departure.equals(next);
      departure = next;
    }
    if (isNews) {
      changed.run();
    }
  }

  // ---- the note ----

  /** Returns the facts about the guest that this host keeps locally, outside the shared record. */
  public synchronized GuestNote note() {
    return note;
  }

  /** Changes the note. If this host's disk is full, only this daemon knows of the change. */
  public void change(UnaryOperator<GuestNote> change) {
    boolean isNews = false;
    try {
      synchronized (this) {
        GuestNote next = change.apply(note);
        isNews = !next.equals(note);
        note = next;
        // A note that could not be written is tried again at the next change.
        if (isNews) {
          ports.notes().write(uuid, storedNote, next);
          storedNote = next;
        }
      }
    } catch (IOException e) {
      ports.warn(
          "%s cannot be written: %s"
              .formatted(ports.notes().lasting().describe(uuid.toString()), Reason.of(e)));
    } finally {
      if (isNews) {
        changed.run();
      }
    }
  }
}
