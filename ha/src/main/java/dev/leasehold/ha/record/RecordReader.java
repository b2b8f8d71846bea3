// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.RecordName.Role;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * Finds the newest record among the files of a guest: the highest {@link RecordVersion} in the
 * highest epoch that a name has. The last firmware state of a run stands outside that order, and
 * counts in whichever of those files it is.
 *
 * <p><b>A host that cannot know a record to be the newest refuses it.</b> That is so if any file of
 * the highest epoch is damaged or forged, or if this host or another one has seen a higher version.
 * It never falls back to an older file. Thread-safe; blocks on storage.
 */
final class RecordReader {
  static final RecordKind SEEN_KIND = new RecordKind("seen", 1);

  /** How often a guest's files are listed while one of them vanishes before it is read. */
  private static final int MAX_LISTINGS = 4;

  private final Records directory;
  private final SerialMemory memory;
  private volatile boolean heedsOtherHosts = true;

  /** The names of a guest's files. */
  record Names(List<RecordName> all) {
    static final Names NONE = new Names(List.of());

    List<RecordName> of(Role role) {
      return all.stream().filter(it -> it.role() == role).toList();
    }

    /** Returns the files that version 0.5.0 has left. */
    List<RecordName> former() {
      return all.stream().filter(it -> it.role().isFormer()).toList();
    }

    /** Returns the highest epoch that the name of a record claims; 0 if there is no record. */
    long epoch() {
      return of(Role.RECORD).stream().mapToLong(RecordName::epoch).max().orElse(0);
    }

    /** Returns the files among which the newest record is. */
    List<RecordName> candidates() {
      long epoch = epoch();
      return of(Role.RECORD).stream().filter(it -> it.epoch() == epoch).toList();
    }

    /** Returns the names of all files that can make a host refuse the guest's record. */
    List<String> decisive() {
      return Stream.concat(of(Role.FORMER).stream(), candidates().stream())
          .map(RecordName::text)
          .toList();
    }
  }

  /**
   * The newest record of a guest.
   *
   * @param archive is empty unless it was asked for
   */
  record Newest(GuestRecord record, GuestArchive archive, RecordVersion version) {
    /** Whether this is a {@link FormerRecord}. */
    boolean isFormer() {
      return version.id().equals(RecordName.FORMER_ID);
    }

    /**
     * Whether this record was written without knowing the last firmware state of its run, which a
     * lower record has. No order can keep both a stop and that state if each has missed the other.
     */
    private boolean lacksFirmwareOf(Newest lower) {
      Optional<FirmwareVersion> own = record.firmware().filter(it -> !it.isFinal());
      Optional<FirmwareVersion> last = lower.record.firmware().filter(FirmwareVersion::isFinal);
      return own.isPresent()
          && last.isPresent()
          && last.get().isOf(own.get().machine(), own.get().run());
    }

    private Newest withFirmwareOf(Newest lower) throws IOException {
      return with(
          record.with(lower.record.firmwareVersion()), archive.withFirmwareOf(lower.archive));
    }

    private Newest with(GuestRecord other, GuestArchive itsArchive) {
      return new Newest(other, itsArchive, version);
    }
  }

  /**
   * What a host has found of one guest.
   *
   * @param seen what this host remembered before it listed the files
   * @param newest empty if the record is missing or refused
   * @param refusal why the record is refused, in words for people
   * @param isUnmarkedReplay whether the record is older than {@code seen}, and no file says so
   */
  record Reading(
      Names names,
      SerialMemory.Seen seen,
      Optional<Newest> newest,
      Optional<String> refusal,
      boolean isUnmarkedReplay) {
    Optional<GuestRecord> record() {
      return newest.map(Newest::record);
    }
  }

  RecordReader(Records directory, SerialMemory memory) {
    this.directory = directory;
    this.memory = memory;
  }

  /** Makes this reader accept records of which other hosts have seen newer ones. */
  void ignoreOtherHosts() {
    heedsOtherHosts = false;
  }

  /** Lists the files of a guest. Needs no key. */
  Names list(UUID guest) throws IOException {
    List<RecordName> names = new ArrayList<>();
    // A former record is looked for first, because it is removed after its successor is written.
    RecordName former = RecordName.former(guest, Role.FORMER);
    if (SealedFiles.exists(directory, former.text())) {
      names.add(former);
      RecordName withdrawal = RecordName.former(guest, Role.FORMER_WITHDRAWAL);
      if (SealedFiles.exists(directory, withdrawal.text())) {
        names.add(withdrawal);
      }
    }
    names.addAll(namesWithEpoch(guest));
    return new Names(List.copyOf(names));
  }

  private List<RecordName> namesWithEpoch(UUID guest) throws IOException {
    return directory.names(RecordName.PREFIX + guest).stream()
        .flatMap(name -> RecordName.of(name).stream())
        .toList();
  }

  /**
   * Lists the files of a guest, and reads the newest. A listing is not atomic, and misses both of
   * two files if one replaces the other meanwhile. So a record counts as missing or as old only if
   * a second listing agrees.
   */
  Reading read(SealedFiles files, UUID guest, boolean withArchive) throws IOException {
    for (int listings = 1; listings <= MAX_LISTINGS; listings++) {
      Optional<Reading> found = read(files, guest, Optional.empty(), withArchive);
      if (found.isPresent() && (listings > 1 || isConclusive(found.get()))) {
        return found.get();
      }
    }
    throw new IOException(
        "the files of %s vanish before they can be read"
            .formatted(directory.describe(RecordName.PREFIX + guest)));
  }

  /** Reads the newest record by an earlier listing, unless that listing turns out to be old. */
  Reading read(SealedFiles files, UUID guest, Names listed) throws IOException {
    Optional<Reading> found =
        read(files, guest, Optional.of(listed), false).filter(RecordReader::isConclusive);
    return found.isPresent() ? found.get() : read(files, guest, false);
  }

  /** Reads the announced destinations of the migrations since the guest's newest record. */
  List<Run> arrivals(SealedFiles files, UUID guest) throws IOException {
    Names names = new Names(namesWithEpoch(guest));
    List<Run> arrivals = new ArrayList<>();
    for (RecordName name : names.of(Role.ARRIVAL)) {
      try {
        Optional<byte[]> head =
            name.epoch() < names.epoch() ? Optional.empty() : files.head(name.text());
        if (head.isPresent()) {
          arrivals.add(RecordFormat.arrivalIn(head.get()));
        }
      } catch (DamagedRecordException e) {
        // Without the announcement, a guest that is lost in its migration waits for a person.
      }
    }
    return arrivals;
  }

  private static boolean isConclusive(Reading found) {
    return found.newest().isPresent() || (found.refusal().isPresent() && !found.isUnmarkedReplay());
  }

  /** Returns nothing if a listed file has been removed. */
  private Optional<Reading> read(
      SealedFiles files, UUID guest, Optional<Names> listed, boolean withArchive)
      throws IOException {
    // This comes first, or else a write during this call would make its result look like a replay.
    SerialMemory.Seen seen = memory.seenOf(files, guest);
    Names names = listed.isPresent() ? listed.get() : list(guest);
    if (names.decisive().isEmpty()) {
      return Optional.of(new Reading(names, seen, Optional.empty(), Optional.empty(), false));
    }
    try {
      Optional<Newest> newest = newestOf(files, names, withArchive);
      return newest.isEmpty()
          ? Optional.empty()
          : Optional.of(accept(files, names, seen, newest.get()));
    } catch (DamagedRecordException e) {
      return Optional.of(
          new Reading(
              names, seen, Optional.empty(), Optional.of(String.valueOf(e.getMessage())), false));
    }
  }

  /**
   * Returns the newest record among a guest's files; empty if a listed file has been removed. Only
   * the archives that count are read, so a damaged archive in an older file does no harm.
   */
  private static Optional<Newest> newestOf(SealedFiles files, Names names, boolean withArchive)
      throws IOException {
    List<RecordName> candidates = names.candidates();
    List<RecordName> former = names.of(Role.FORMER);
    if (former.isEmpty()) {
      return newestOf(files, candidates, withArchive);
    }
    Optional<SealedFiles.Unsealed> file = files.read(former.getFirst().text(), withArchive);
    if (file.isEmpty()) {
      return Optional.empty();
    }
    FormerRecord old = FormerRecord.of(RecordFormat.KIND.decode(file.get().head()));
    GuestArchive archive = new GuestArchive(file.get().body());
    if (candidates.isEmpty()) {
      return Optional.of(new Newest(old.record(), archive, FormerRecord.versionOf(old.serial())));
    }
    Optional<Newest> present = newestOf(files, candidates, withArchive);
    if (present.isEmpty()) {
      return present;
    }
    return old.versionAbove(present.get().record(), present.get().version())
        .map(version -> new Newest(old.record(), archive, version))
        .or(() -> present);
  }

  private static Optional<Newest> newestOf(
      SealedFiles files, List<RecordName> candidates, boolean withArchive) throws IOException {
    if (candidates.size() == 1) {
      return open(files, candidates.getFirst(), withArchive);
    }
    List<Newest> heads = new ArrayList<>();
    for (RecordName name : candidates) {
      Optional<Newest> candidate = open(files, name, false);
      if (candidate.isEmpty()) {
        return Optional.empty();
      }
      heads.add(candidate.get());
    }
    heads.sort(Comparator.comparing(Newest::version).reversed());
    Newest winner = heads.getFirst();
    Optional<Newest> whole = withArchive ? reopen(files, winner) : Optional.of(winner);
    Optional<Newest> saved =
        whole.flatMap(it -> heads.stream().filter(it::lacksFirmwareOf).findFirst());
    if (saved.isEmpty()) {
      return whole;
    }
    Optional<Newest> source =
        withArchive ? reopen(files, saved.get()).filter(whole.get()::lacksFirmwareOf) : saved;
    return source.isEmpty() ? source : Optional.of(whole.get().withFirmwareOf(source.get()));
  }

  private static Optional<Newest> reopen(SealedFiles files, Newest head) throws IOException {
    return open(files, RecordName.ofRecord(head.record().uuid(), head.version()), true);
  }

  private static Optional<Newest> open(SealedFiles files, RecordName name, boolean withArchive)
      throws IOException {
    Optional<SealedFiles.Unsealed> file = files.read(name.text(), withArchive);
    if (file.isEmpty()) {
      return Optional.empty();
    }
    Fields head = RecordFormat.KIND.decode(file.get().head());
    return Optional.of(
        new Newest(
            RecordFormat.parse(head), new GuestArchive(file.get().body()), RecordVersion.in(head)));
  }

  /** Refuses a record if a newer one was seen, and otherwise remembers it. */
  private Reading accept(SealedFiles files, Names names, SerialMemory.Seen seen, Newest newest)
      throws IOException {
    RecordVersion marked = heedsOtherHosts ? highestMark(files, names) : RecordVersion.NONE;
    RecordVersion highest = Collections.max(List.of(seen.version(), marked, newest.version()));
    if (highest.isAfter(newest.version())) {
      String refusal =
          ("%s has seen a newer record of guest %s, so an old one was put back (a start by hand"
                  + " replaces it; after a restore from a backup, see \"leasehold setup"
                  + " --recover\")")
              .formatted(
                  highest.equals(seen.version()) ? "this host" : "another host",
                  newest.record().guest().name());
      return new Reading(
          names, seen, Optional.empty(), Optional.of(refusal), highest.isAfter(marked));
    }
    memory.remember(files, newest.record(), newest.version());
    boolean isWithdrawn =
        !names.of(Role.WITHDRAWAL).isEmpty()
            || (newest.isFormer() && !names.of(Role.FORMER_WITHDRAWAL).isEmpty());
    Newest counted =
        isWithdrawn ? newest.with(newest.record().withdrawn(), newest.archive()) : newest;
    return new Reading(names, seen, Optional.of(counted), Optional.empty(), false);
  }

  /** Returns the highest version that any host has marked as seen. */
  private static RecordVersion highestMark(SealedFiles files, Names names) throws IOException {
    RecordVersion highest = RecordVersion.NONE;
    for (RecordName name : names.of(Role.SEEN)) {
      try {
        Optional<byte[]> head =
            name.epoch() < names.epoch() ? Optional.empty() : files.head(name.text());
        if (head.isPresent()) {
          highest =
              Collections.max(List.of(highest, RecordVersion.in(SEEN_KIND.decode(head.get()))));
        }
      } catch (DamagedRecordException e) {
        // A damaged mark counts as missing, so the host that has seen more writes another one.
      }
    }
    return highest;
  }
}
