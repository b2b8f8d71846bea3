// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import dev.leasehold.cluster.MembershipView;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.GuestEvent;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.FirmwareVersion;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.ha.rules.Action;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.Departure;
import dev.leasehold.ha.rules.FirmwareRules;
import dev.leasehold.ha.rules.RecordedLeases;
import dev.leasehold.ha.rules.StartAdvice;
import dev.leasehold.libvirt.domain.Hardware;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/**
 * Brings the record of a guest up to date that has no process on this host ({@link
 * Action#RECORD_STOP}). If this host is the guest's last one, the record gets how the run has
 * ended, the firmware state that it has left, and each later change of its definition, its
 * snapshots or its firmware state. The leases never wait for this. {@link #record} blocks on
 * storage, and only one task at a time may call it.
 */
public final class StopRecorder {
  /** GlusterFS caches names for a second. */
  private static final Duration CACHED_LISTING = Duration.ofSeconds(2);

  private final Ports ports;
  private final GuestLedger ledger;
  private final ClusterReader cluster;
  private final RunRecorder runs;
  private final PackingSlots slots;

  private Optional<Compared> compared = Optional.empty();
  private Optional<RunId> warnedOfRun = Optional.empty();

  /** The process that has migrated, although no destination was found to be announced. */
  private Optional<RunId> unannounced = Optional.empty();

  private long secondLookAt;

  /** The facts that decide whether the guest's record is updated, except its firmware files. */
  record Inputs(
      GuestRecord record,
      boolean isOver,
      Optional<GuestNote.Ending> ending,
      Optional<DefinitionVersion> definition) {}

  /** A value that changes with the guest's definition and its snapshots on this host. */
  record DefinitionVersion(
      String name, Instant written, boolean hasAutostart, Optional<Instant> snapshotsChanged) {
    static DefinitionVersion of(Definition.Local defined, Ports ports) {
      return new DefinitionVersion(
          defined.name(),
          defined.written(),
          defined.hasAutostart(),
          ports.definitions().snapshotsChanged(defined.name()));
    }
  }

  /** What the last call has found, so that the next one need not read the storage. */
  private record Compared(
      Inputs inputs, Optional<FirmwareFiles> firmware, List<FirmwareFiles.Copy> copies) {}

  /** Creates the recorder of a ledger's guest. */
  public StopRecorder(
      Ports ports,
      GuestLedger ledger,
      ClusterReader cluster,
      RunRecorder runs,
      PackingSlots slots) {
    this.ports = ports;
    this.ledger = ledger;
    this.cluster = cluster;
    this.runs = runs;
    this.slots = slots;
  }

  /** Whether this host may have something to add to a record. */
  public boolean isConcernedWith(GuestRecord record) {
    if (!record.hasRun()) {
      return false;
    }
    return isOwnRun(record)
        || hasLeftItsDefinitionHere(record)
        || hasOwnFirmware(record)
        || ((record.firmware().isPresent() || record.isDeleted())
            && isOver(record, hosts())
            && ledger.note().ending().isPresent());
  }

  /** Whether this host has the files of the newest firmware state, and so must watch them. */
  boolean hasOwnFirmware(GuestRecord record) {
    return record
        .firmware()
        .filter(it -> it.machine().equals(ports.settings().machine()))
        .isPresent();
  }

  private boolean isOwnRun(GuestRecord record) {
    return record.run().machine().equals(ports.settings().machine());
  }

  /**
   * Whether a guest has left this host without its definition, as after a plain {@code virsh
   * migrate}, and was stopped elsewhere. Its last host has then written all that it is going to.
   */
  private boolean hasLeftItsDefinitionHere(GuestRecord record) {
    return !isOwnRun(record)
        && record.guest().definition().definedOn().equals(ports.settings().machine())
        && record.guest().definition().presence() == Definition.Presence.TRANSIENT
        && record.run().end() == End.ON_PURPOSE
        && record.firmware().map(FirmwareVersion::isFinal).orElse(true);
  }

  private Optional<MembershipView> hosts() {
    return cluster.snapshot().map(ClusterSnapshot::hosts);
  }

  /** Whether the recorded run has ended, and no live host is restarting the guest. */
  private static boolean isOver(GuestRecord record, Optional<MembershipView> hosts) {
    return (record.run().end() != End.NONE
            || hosts.filter(it -> RecordedLeases.liveness(record, it).isGone()).isPresent())
        && record
            .starter()
            .filter(starter -> hosts.filter(it -> it.liveness(starter).isGone()).isEmpty())
            .isEmpty();
  }

  /**
   * Whether a guest is defined and shut off on this host, and no host restarts it. The leases are
   * read too, because the destination of a migration may be late with its record.
   */
  boolean isShutOffHere(GuestRecord record) throws IOException {
    Optional<MembershipView> hosts = hosts();
    return isOwnRun(record)
        && isOver(record, hosts)
        && !record.wantsFailover()
        && record.run().end() != End.MIGRATED
        && ports.definitions().find(ledger.uuid(), record.guest().name()).isPresent()
        && hosts.isPresent()
        && !EvidenceReader.read(record, hosts.get(), ports.cluster()).inUse();
  }

  /**
   * Records what has changed.
   *
   * @return false if something is left that has to be tried again in a moment
   */
  public boolean record() throws IOException {
    Optional<GuestRecord> known = ledger.record();
    if (known.isEmpty()) {
      return true;
    }
    if (isStillPresent(known.get())) {
      return false;
    }
    noteUnseenEnd(known.get());
    Optional<Definition.Local> defined =
        ports.definitions().find(ledger.uuid(), known.get().guest().name());
    // This is taken before the snapshots are read, so that a later change is noticed.
    Optional<DefinitionVersion> read = defined.map(it -> DefinitionVersion.of(it, ports));
    if (compared
        .filter(it -> it.inputs().equals(inputs(known.get(), read)))
        .filter(
            it -> it.copies().equals(it.firmware().map(FirmwareFiles::copies).orElse(List.of())))
        .isPresent()) {
      return true;
    }
    return ledger.exclusively(() -> slots.run(() -> update(known.get(), defined, read)));
  }

  private Inputs inputs(GuestRecord record, Optional<DefinitionVersion> definition) {
    return new Inputs(record, isOver(record, hosts()), ledger.note().ending(), definition);
  }

  /**
   * Whether the guest still has a process here. The kernel is asked too, because QEMU's user can
   * remove the status file of a process.
   */
  private boolean isStillPresent(GuestRecord record) {
    UUID guest = ledger.uuid();
    FirmwareVersion version = record.firmwareVersion();
    return (isOwnRun(record)
            && record.run().end() == End.NONE
            && ports.processes().isAlive(guest, record.run().pid()))
        || (hasOwnFirmware(record)
            && !version.isFinal()
            && ports.processes().isAlive(guest, version.run().pid()))
        || ports.processes().hasProcess(guest, record.guest().name());
  }

  /**
   * Notes the end of a process that no daemon has seen end. It is the guest's own end if the delta
   * lease under which the guest ran is still valid, and if the guest has lost no lease in another
   * lockspace. That is why the delta lease is checked after the process.
   */
  private void noteUnseenEnd(GuestRecord record) {
    Run run = record.run();
    if (isOwnRun(record)
        && run.end() == End.NONE
        && ports.cluster().member().equals(Optional.of(run.member()))
        && ports.daemon().losses().stream().noneMatch(loss -> loss.pids().contains(run.pid()))) {
      GuestNote.Cause cause =
          ports.processes().isHostShuttingDown()
              ? GuestNote.Cause.HOST_SHUTDOWN
              : GuestNote.Cause.OPEN;
      GuestNote.Ending unseen = GuestNote.Ending.unseen(record.guest().name(), run.id(), cause);
      ledger.change(it -> it.withEnding(it.endingOf(run.id()).or(() -> Optional.of(unseen))));
    }
  }

  private boolean update(
      GuestRecord known, Optional<Definition.Local> defined, Optional<DefinitionVersion> read)
      throws IOException {
    // Other tasks change these two at any time. If another value were remembered as compared than
    // the one that was used, the record would never get it.
    Optional<GuestNote.Ending> ending = ledger.note().ending();
    Optional<MembershipView> hosts = hosts();
    Optional<RecordWithArchive> stored = ledger.readKept().filter(it -> it.record().equals(known));
    if (stored.isEmpty()) {
      return false;
    }
    ledger.noteParking(stored.get().archive());
    Optional<GuestNote.Ending> ofRun = ending.filter(it -> isNews(it, known));
    if (ofRun.filter(it -> it.cause() == GuestNote.Cause.MIGRATED).isPresent()
        && ports.store().arrivals(known.uuid()).isEmpty()) {
      // A person has sent the guest to a host that is not going to record it. A cache may hide an
      // announcement for a moment, so only the second look counts.
      if (!unannounced.equals(ofRun.map(GuestNote.Ending::run))) {
        unannounced = ofRun.map(GuestNote.Ending::run);
        secondLookAt = ports.nanos() + CACHED_LISTING.toNanos();
      }
      if (ports.nanos() - secondLookAt < 0) {
        return false;
      }
      ofRun = ofRun.map(it -> it.because(GuestNote.Cause.ON_PURPOSE));
    }
    GuestRecord base = afterFailedRestart(known, hosts);
    RecordWithArchive next =
        new RecordWithArchive(
            ofRun.isPresent() ? ended(base, ofRun.get()) : base, stored.get().archive());
    Optional<FirmwareVersion> version =
        ofRun.isPresent() || isOver(base, hosts) ? ownVersion(base, ending) : Optional.empty();
    Optional<FirmwareFiles> files =
        version.isPresent() ? Optional.of(ports.definitions().firmware(next)) : Optional.empty();
    List<FirmwareFiles.Copy> copies = files.map(FirmwareFiles::copies).orElse(List.of());
    if (files.isPresent()) {
      next = withFirmware(next, version.orElseThrow(), files.get(), copies, defined);
      // While the storage was read, the guest may have been defined anew, with new and empty files.
      if (!files.get().copies().equals(copies)
          || !ports.definitions().find(ledger.uuid(), known.guest().name()).equals(defined)) {
        return false;
      }
    }
    next = withDefinition(next, defined, hosts);
    if (!next.record().equals(known)
        || next.archive().digest() != stored.get().archive().digest()) {
      if (!ledger.amend(known, next.record(), next.archive())) {
        return false;
      }
      if (ofRun.filter(it -> it.cause() == GuestNote.Cause.CRASHED).isPresent()) {
        reportCrash(known, next.record());
      }
    }
    Inputs used = new Inputs(next.record(), isOver(next.record(), hosts), ending, read);
    compared = Optional.of(new Compared(used, files, copies));
    return true;
  }

  // ---- the end ----

  /**
   * Whether a record lacks the end of its run, or the cause which libvirt has named late. After an
   * attempt to restart the guest, an unknown end is that of the attempt.
   */
  private boolean isNews(GuestNote.Ending ending, GuestRecord record) {
    End recorded = record.run().end();
    End noted = ending.cause().end();
    return record.isOf(ports.settings().machine(), ending.run())
        && (recorded == End.NONE
            || (recorded == End.UNKNOWN
                && !record.hasRestartAttempt()
                && noted != End.NONE
                && noted != End.UNKNOWN));
  }

  /** Returns the record with the end of its run. Forged leases then cannot restart the guest. */
  private GuestRecord ended(GuestRecord record, GuestNote.Ending ending) throws IOException {
    Optional<Wish> wish = standingWish(record);
    boolean isStop =
        wish.orElse(null) instanceof Wish.Stop
            && ending.cause() != GuestNote.Cause.MIGRATED
            && ending.cause() != GuestNote.Cause.OPEN;
    End end = isStop ? End.ON_PURPOSE : ending.cause().end();
    if (end == End.NONE) {
      return record;
    }
    // If a person destroys a guest during a cold move, the guest stays off. Any other exit counts
    // as the shutdown that the move has asked for, so another host starts the guest.
    boolean isColdMove =
        wish.orElse(null) instanceof Wish.MoveCold
            && record.destination().isPresent()
            && end != End.MIGRATED
            && ending.cause() != GuestNote.Cause.DESTROYED;

    if (end == End.ON_PURPOSE || end == End.UNKNOWN) {
      GuestRecord ended = afterPivot(record, runs, ports).ended(isColdMove ? End.DRAINED : end);
      return ending.cause() == GuestNote.Cause.START_FAILED
          ? ended.with(record.wish().filter(Wish.Run.class::isInstance))
          : ended;
    }
    // While the lease store was unavailable, the guest may have stopped using a recorded disk.
    boolean isStale = ending.disks().filter(it -> !it.equals(record.guest().disks())).isPresent();
    GuestRecord ended =
        (isStale ? record.withdrawn() : record).ended(isColdMove ? End.DRAINED : end);
    return record.wish().orElse(null) instanceof Wish.Run && end == End.CRASHED
        ? ended.with(record.wish())
        : ended;
  }

  /**
   * Returns the wish for a run of this host. The record may have a wish that was withdrawn since,
   * or lack a new one. Only after a boot does this host not know better.
   */
  private Optional<Wish> standingWish(GuestRecord record) {
    Optional<Wish> ofOrder = ledger.departure(record.run().id()).map(Departure::wish);
    return ofOrder.isPresent()
            || ports.cluster().member().equals(Optional.of(record.run().member()))
        ? ofOrder
        : record.wish();
  }

  /**
   * Applies {@link LocalDefinitions#afterPivot} to a run whose end is not recorded yet. Later, a
   * definition that names the block job's target may be a mistaken edit.
   */
  public static GuestRecord afterPivot(GuestRecord record, RunRecorder runs, Ports ports) {
    boolean hasJustEnded =
        record.run().end() == End.NONE && runs.written().filter(record::isSameRun).isPresent();
    return hasJustEnded && (record.guest().unfitReason().isPresent() || !record.isConsistent())
        ? ports.definitions().afterPivot(record)
        : record;
  }

  private void reportCrash(GuestRecord running, GuestRecord ended) {
    String name = running.guest().name();
    String outcome;
    if (ended.run().end() == End.ON_PURPOSE && standingWish(running).isPresent()) {
      outcome = "it stays off, because it was being stopped";
    } else if (ended.run().end() == End.DRAINED) {
      outcome = "it was being shut down for a cold move, which continues";
    } else if (running.guest().wantsRestart()) {
      outcome = "it has HA, and is restarted";
    } else {
      outcome =
          "it is not restarted, because it has no HA or was suspended; "
              + StartAdvice.afterEnd(running);
    }
    String message =
        "the QEMU of guest %s has crashed or was killed on host %s; %s"
            .formatted(name, ports.hostName(), outcome);
    ports.daemon().report(GuestEvent.of(GuestEvent.Kind.CRASHED, running.uuid(), name, message));
  }

  // ---- the firmware state ----

  /**
   * Keeps a restart that has failed at the last moment from counting as a later run. It has made
   * itself the last writer of the disks, but its files are only a copy of what was recorded then,
   * and the guest's former host may have newer state. A restart that has run would have replaced or
   * withdrawn the record.
   */
  private GuestRecord afterFailedRestart(GuestRecord record, Optional<MembershipView> hosts)
      throws IOException {
    if (!record.hasRestartAttempt()
        || record.firmware().filter(it -> record.isOf(it.machine(), it.run())).isEmpty()
        || record.guest().unfitReason().isPresent()
        || hasOwnFirmware(record)
        || FirmwareRules.mayHaveMovedOn(record)
        || !isOver(record, hosts)) {
      return record;
    }
    FirmwareVersion recorded = record.firmwareVersion();
    Optional<LastWriter> writer =
        ledger.lastWriter(record.leases()).filter(it -> FirmwareRules.isLater(it, recorded, false));
    if (writer.isEmpty()) {
      return record;
    }
    MembershipView known = hosts.orElseThrow(() -> new IOException("the hosts have not been read"));
    return EvidenceReader.read(record, known, ports.cluster()).coversAll(record)
        ? record.with(recorded.newestAt(writer.get().since()))
        : record;
  }

  /**
   * Returns the version of the guest's newest firmware state, if this host has its files. That is
   * the recorded version, unless the last process of this host has run after it without recording
   * its own, as when the lease store was away.
   */
  private Optional<FirmwareVersion> ownVersion(
      GuestRecord record, Optional<GuestNote.Ending> ending) throws IOException {
    if (record.firmware().isEmpty()) {
      return Optional.empty();
    }
    Ports.Settings host = ports.settings();
    FirmwareVersion recorded = record.firmware().get();
    Optional<FirmwareVersion> version = Optional.of(recorded);
    Optional<LastWriter> later =
        ending.filter(it -> !recorded.isOf(host.machine(), it.run())).isPresent()
            ? ledger
                .lastWriter(record.leases())
                .filter(
                    it -> FirmwareRules.isLater(it, recorded, FirmwareRules.mayHaveMovedOn(record)))
            : Optional.empty();
    if (later.isPresent()) {
      version =
          later
              .filter(it -> ending.orElseThrow().run().isWriter(host.name(), it))
              .map(it ->
                  new FirmwareVersion(
                      host.machine(),
                      host.name(),
                      ports.cluster().member().orElse(recorded.member()),
                      RunId.of(it),
                      it.since(),
                      it.since(),
                      Map.of(),
                      false));
    }
    return version
        .filter(it -> it.machine().equals(host.machine()))
        .map(it -> untilExit(it, ending));
  }

  /**
   * Extends {@link FirmwareVersion#until} of a version of this host to the exit of its process,
   * because that process could write the files until then.
   */
  public static FirmwareVersion untilExit(
      FirmwareVersion version, Optional<GuestNote.Ending> ending) {
    return ending
        .filter(it -> it.run().matches(version.run()) && !version.isFinal())
        .flatMap(GuestNote.Ending::at)
        .map(version::lastingUntil)
        .orElse(version);
  }

  private RecordWithArchive withFirmware(
      RecordWithArchive kept,
      FirmwareVersion version,
      FirmwareFiles files,
      List<FirmwareFiles.Copy> copies,
      Optional<Definition.Local> defined) {
    Optional<Instant> definedAt = defined.map(Definition.Local::written);
    List<FirmwareFiles.Copy> own =
        FirmwareRules.ownCopies(copies, version, definedAt, ports.booted());
    boolean isUnrecordedRun =
        !kept.record().isOf(version.machine(), version.run())
            && !kept.record().firmwareVersion().isOf(version.machine(), version.run());
    if (isUnrecordedRun && own.size() < copies.size()) {
      return kept; // The files of that run are gone, and the archive must not pass for their state.
    }
    Map<FirmwareKind, Instant> changed = new EnumMap<>(FirmwareKind.class);
    for (FirmwareFiles.Copy copy : own) {
      Instant written = copy.written().orElseThrow();
      // A file can change twice within one tick of its clock, so the first save after the end of a
      // run copies it whatever its time is.
      if (!version.isFinal() || !written.equals(version.written().get(copy.kind()))) {
        changed.put(copy.kind(), written);
      }
    }
    // libvirt has deleted each file that is no longer the run's own, and may have made an empty one
    // in its place. The last state of such a file is read from the descriptor that is still open.
    Set<FirmwareKind> byDescriptor = EnumSet.allOf(FirmwareKind.class);
    own.forEach(copy -> byDescriptor.remove(copy.kind()));
    Set<FirmwareKind> byPath = EnumSet.noneOf(FirmwareKind.class);
    byPath.addAll(changed.keySet());
    // The UEFI variables are read from their open descriptor, too. libvirt may have given their
    // file to root, and the daemon opens that file only with the rights of QEMU's user.
    if (runs.heldFirmware().holdsCurrentVariables(kept.record())
        && byPath.remove(FirmwareKind.UEFI_VARIABLES)) {
      byDescriptor.add(FirmwareKind.UEFI_VARIABLES);
    }
    try {
      GuestArchive withHeld = runs.heldFirmware().save(kept, byDescriptor);
      GuestArchive archive = byPath.isEmpty() ? withHeld : files.save(withHeld, byPath);
      ports.definitions().firmwareNotes().noteLeftovers(own);
      // Files that have outlived an edit of the definition were not removed with that definition.
      Instant until = definedAt.filter(_ -> own.size() == copies.size()).orElse(version.until());
      return new RecordWithArchive(
          kept.record().with(version.savedAfterEnd(changed).lastingUntil(until)), archive);
    } catch (IOException e) {
      if (!warnedOfRun.equals(Optional.of(version.run()))) {
        warnedOfRun = Optional.of(version.run());
        ports.warn(
            "guest %s has %s, so other hosts lack its newest state; start it on this host"
                .formatted(kept.record().guest().name(), Reason.of(e)));
      }
      return kept;
    }
  }

  // ---- the definition ----

  /**
   * Returns the record with the definition that this host has now. The definitions on other hosts
   * are ignored, because they may be stale.
   */
  private RecordWithArchive withDefinition(
      RecordWithArchive kept, Optional<Definition.Local> defined, Optional<MembershipView> hosts)
      throws IOException {
    GuestRecord record = kept.record();
    Traits guest = record.guest();
    if (hasLeftItsDefinitionHere(record)) {
      Definition known = guest.definition();
      return new RecordWithArchive(
          record.with(
              guest.defined(
                  guest.name(), defined.isEmpty() ? deleted(known, known) : known.present(false))),
          kept.archive());
    }
    if (!isOwnRun(record)
        || record.wantsFailover()
        || !isOver(record, hosts)
        || record.run().end() == End.MIGRATED) {
      return kept;
    }
    Definition next =
        guest.definition().next(defined, ports.settings().machine(), true, record.run().since());
    if (defined.isEmpty()) {
      // A transient guest stays listed if it has failed, because nobody has taken note of that yet.
      // If another host has had its definition, that host says whether the guest is deleted.
      boolean isOnlyTransient =
          record.run().end() == End.ON_PURPOSE && next.hardware().equals(Hardware.UNKNOWN);
      if (next.presence() != Definition.Presence.UNDEFINED && !isOnlyTransient) {
        return kept;
      }
      Definition deleted = deleted(next, guest.definition());

      return new RecordWithArchive(
          record.with(guest.defined(guest.name(), deleted)).ended(End.ON_PURPOSE), kept.archive());
    }
    boolean counts =
        (record.run().end() == End.ON_PURPOSE || record.isConsistent())
            && guest.unfitReason().isEmpty()
            && !guest.definition().isOlder(defined.get());
    Optional<RecordWithArchive> edited =
        counts ? ports.definitions().withDefinition(kept, defined.get()) : Optional.empty();
    if (edited.isEmpty()) {
      return new RecordWithArchive(
          record.with(guest.defined(guest.name(), guest.definition().present(true))),
          kept.archive());
    }
    Traits withDisks = edited.get().record().guest();
    Traits renamed =
        withDisks.defined(
            defined.get().name(), next.withUnplugged(withDisks.definition().unplugged()));
    GuestRecord followed = edited.get().record().with(renamed);
    // A guest without HA may be down after a crash or a reboot. Whoever gives it other disks has
    // taken note of that, and its record must not look like an unfinished change of its disks.
    return new RecordWithArchive(
        withDisks.disks().equals(guest.disks()) ? followed : followed.ended(End.ON_PURPOSE),
        edited.get().archive());
  }

  /** Marks a definition as deleted. The time of an earlier deletion in the record is kept. */
  private Definition deleted(Definition next, Definition recorded) {
    return next.deletedSince(recorded.deleted().orElseGet(ports.clock()::wallTime));
  }
}
