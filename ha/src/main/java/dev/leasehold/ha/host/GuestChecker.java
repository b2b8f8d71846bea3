// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.util.Objects.requireNonNull;

import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.ha.record.Verdicts.StartVerdict;
import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Keeps this host's {@link Verdicts} on all guests of the cluster up to date, at a small and steady
 * cost. Not thread-safe.
 *
 * <p>The file of a guest is read once for each version of its record. The guest's storage is
 * examined then, again when this host's mounts or pools change, and otherwise in turn with the
 * other guests. What was found is compared with the host's inventory every few seconds.
 */
public final class GuestChecker {
  /** A round ends after this time, so that its verdicts are published and new guests come first. */
  private static final Duration ROUND = Duration.ofSeconds(1);

  /** The pause after routine work is this many times as long as the work took. */
  private static final int PAUSE_FACTOR = 300;

  private static final Duration MIN_PAUSE = Duration.ofSeconds(2);
  private static final Duration MAX_PAUSE = Duration.ofSeconds(20);

  /** The pause between two comparisons with the inventory is at least this long for each guest. */
  private static final Duration PAUSE_PER_GUEST = Duration.ofMillis(5);

  /** A guest without an obstacle is examined again after this time, at the earliest. */
  private static final Duration RECHECK_INTERVAL = Duration.ofSeconds(30);

  /** The port through which the checker reaches the clock, the storage and the host. */
  public interface CheckPort {
    /** Returns the time of a clock that never jumps, in nanoseconds. */
    long nanos();

    /** Reads the record and the archive of a guest. */
    Optional<RecordWithArchive> kept(UUID guest) throws IOException;

    /** Examines the storage of a guest, within a time limit. */
    Examination examine(RecordWithArchive guest);

    /** Returns a new inventory of this host. */
    HostInventory inventory();

    /** Returns a value that changes when all guests are to be examined again. */
    Object storageVersion();
  }

  /** What was found on the storage of a guest. */
  @FunctionalInterface
  public interface Examination {
    /** Returns the verdict, given what the host has now. */
    StartVerdict verdict(HostInventory host);
  }

  /**
   * A guest that was examined.
   *
   * @param kept its record, and an archive that has only the definitions
   * @param storage see {@link CheckPort#storageVersion}
   */
  private record Checked(
      RecordWithArchive kept,
      Examination examination,
      StartVerdict verdict,
      Object storage,
      long at) {
    Checked with(StartVerdict next) {
      return new Checked(kept, examination, next, storage, at);
    }
  }

  private final CheckPort port;
  private final Map<UUID, Checked> checked = new LinkedHashMap<>();
  private Verdicts verdicts = Verdicts.NONE;
  private Object storage = List.of();

  /**
   * The records of the last round; empty if a guest is to be examined urgently, or has a new
   * verdict.
   */
  private Optional<List<GuestRecord>> settled = Optional.empty();

  private long inventoryDue;
  private long routineDue;

  /**
   * Whether the next routine examination goes to a guest with an obstacle. Such guests get every
   * second examination, because the obstacle may have been removed.
   */
  private boolean isTurnOfObstacle;

  /** Creates a checker that has checked no guest yet. */
  public GuestChecker(CheckPort port) {
    this.port = port;
    this.inventoryDue = port.nanos();
    this.routineDue = inventoryDue;
  }

  /**
   * Does the work that is due. Call this about once a second.
   *
   * @return the same object as before if no verdict has changed
   */
  public Verdicts round(List<GuestRecord> records) throws IOException {
    if (settled.equals(Optional.of(records))
        && port.nanos() - inventoryDue < 0
        && port.nanos() - routineDue < 0) {
      return verdicts;
    }
    HostInventory host = port.inventory().with(records);
    if (!records.isEmpty() && port.nanos() - inventoryDue >= 0) {
      evaluateAll(host);
    }
    if (settled.equals(Optional.of(records))) {
      if (port.nanos() - routineDue >= 0 && examineOldest(host)) {
        collectVerdicts();
      }
      return verdicts;
    }
    settled = Optional.empty();
    Map<UUID, GuestRecord> guests = new LinkedHashMap<>();
    records.stream()
        .filter(it -> it.run().end() != GuestRecord.End.ON_PURPOSE)
        .forEach(guest -> guests.put(guest.uuid(), guest));
    checked.values().removeIf(it -> !isCurrent(it, guests.get(it.kept().record().uuid())));
    List<GuestRecord> urgent =
        Stream.concat(
                guests.values().stream().filter(guest -> !checked.containsKey(guest.uuid())),
                checked.values().stream()
                    .filter(guest -> !guest.storage().equals(storage))
                    .map(guest -> guest.kept().record()))
            .toList();
    long end = port.nanos() + ROUND.toNanos();
    for (int i = 0; i < urgent.size() && port.nanos() - end < 0; i++) {
      examine(urgent.get(i), host);
    }
    if (urgent.isEmpty() && port.nanos() - routineDue >= 0) {
      boolean _ = examineOldest(host);
    }
    collectVerdicts();
    settled = Optional.of(List.copyOf(records)).filter(_ -> urgent.isEmpty());
    return verdicts;
  }

  /** Compares all guests with the inventory, and notices a change of this host's storage. */
  private void evaluateAll(HostInventory host) {
    long begun = port.nanos();
    Object now = port.storageVersion();
    if (!now.equals(storage)) {
      storage = now;
      settled = Optional.empty();
    }
    for (Map.Entry<UUID, Checked> guest : checked.entrySet()) {
      StartVerdict verdict = guest.getValue().examination().verdict(host);
      if (!verdict.equals(guest.getValue().verdict())) {
        guest.setValue(guest.getValue().with(verdict));
        settled = Optional.empty();
      }
    }
    inventoryDue = pauseEndAfter(begun, PAUSE_PER_GUEST.toNanos() * checked.size());
  }

  private void collectVerdicts() {
    Verdicts next = Verdicts.of(checked.values().stream().map(Checked::verdict).toList());
    verdicts = next.equals(verdicts) ? verdicts : next;
  }

  private static boolean isCurrent(Checked guest, @Nullable GuestRecord record) {
    return record != null && guest.verdict().fingerprint() == Verdicts.fingerprintOf(record);
  }

  /** Returns the end of the pause that follows the work since {@code begun}, in nanoseconds. */
  private long pauseEndAfter(long begun, long minNanos) {
    long now = port.nanos();
    long rest = Math.max(minNanos, (now - begun) * PAUSE_FACTOR);
    return now + Math.clamp(rest, MIN_PAUSE.toNanos(), MAX_PAUSE.toNanos());
  }

  /** Examines the guest whose turn it is, and returns whether its verdict has changed. */
  private boolean examineOldest(HostInventory host) throws IOException {
    long begun = port.nanos();
    isTurnOfObstacle = !isTurnOfObstacle;
    Optional<Checked> oldest = nextInTurn(begun);
    boolean hasChanged = false;
    if (oldest.isPresent()) {
      GuestRecord record = oldest.get().kept().record();
      examine(record, host);
      hasChanged =
          !requireNonNull(checked.get(record.uuid())).verdict().equals(oldest.get().verdict());
    }
    routineDue = pauseEndAfter(begun, 0);
    return hasChanged;
  }

  private Optional<Checked> nextInTurn(long now) {
    Checked oldest = null;
    Checked oldestWithObstacle = null;
    for (Checked guest : checked.values()) {
      if (oldest == null || guest.at() - oldest.at() < 0) {
        oldest = guest;
      }
      if (isTurnOfObstacle
          && guest.verdict().obstacle().isPresent()
          && (oldestWithObstacle == null || guest.at() - oldestWithObstacle.at() < 0)) {
        oldestWithObstacle = guest;
      }
    }
    return oldestWithObstacle != null
        ? Optional.of(oldestWithObstacle)
        : Optional.ofNullable(oldest).filter(it -> now - it.at() >= RECHECK_INTERVAL.toNanos());
  }

  private void examine(GuestRecord record, HostInventory host) throws IOException {
    Checked before = checked.get(record.uuid());
    GuestArchive definitions = before == null ? GuestArchive.EMPTY : before.kept().archive();
    if (definitions.bytes().length == 0) {
      Optional<RecordWithArchive> file = port.kept(record.uuid());
      long fingerprint = Verdicts.fingerprintOf(record);
      if (file.filter(it -> Verdicts.fingerprintOf(it.record()) != fingerprint).isPresent()) {
        return; // The next round has the newer record.
      }
      definitions = file.map(GuestChecker::definitionsOf).orElse(GuestArchive.EMPTY);
    }
    RecordWithArchive kept = new RecordWithArchive(record, definitions);
    Examination found = port.examine(kept);
    checked.put(
        record.uuid(), new Checked(kept, found, found.verdict(host), storage, port.nanos()));
  }

  private static GuestArchive definitionsOf(RecordWithArchive file) {
    try {
      return file.archive().definitionsOnly();
    } catch (IOException e) {
      return GuestArchive.EMPTY; // The examination then says that the definition is damaged.
    }
  }
}
