// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.ports.RecordProblem;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.FirmwareVersion;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.Leftovers;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.ha.rules.Action;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.Departure;
import dev.leasehold.ha.rules.RecordedLeases;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Writes the record of a guest's process on this host ({@link Action#RECORD_RUN}). If the record
 * cannot be updated, as on a host without the right cluster key, the guest runs all the same, and
 * its record is withdrawn from failover. Thread-safe; blocks on storage.
 */
public final class RunRecorder {
  /** How often a write that has failed is tried again while nothing changes. */
  private static final Duration RETRY_DELAY = Duration.ofSeconds(20);

  /** How often an update begins anew because another host has changed the record meanwhile. */
  private static final int MAX_UPDATES = 5;

  private final Ports ports;
  private final GuestLedger ledger;
  private final ClusterReader cluster;
  private final PackingSlots slots;
  private final HeldFirmware heldFirmware;
  private final PackingPause pause = new PackingPause();

  private volatile Optional<CheckedStart> checkedStart = Optional.empty();
  private volatile Optional<GuestRecord> written = Optional.empty();
  private volatile Optional<Packing> packing = Optional.empty();
  private volatile Optional<Compared> compared = Optional.empty();
  private volatile Optional<RecordProblem> fault = Optional.empty();

  /** A process whose start this daemon has checked, and the symbolic links that it started with. */
  private record CheckedStart(int pid, List<PathLinks> links) {}

  /** The facts about a guest that a safe failover needs. Each change is recorded at once. */
  record Outline(
      Object ofProcess,
      List<RecordedLease> leases,
      boolean hasWatchdog,
      Optional<Halt> halt,
      Optional<String> parking,
      Optional<Wish> wish) {

    Outline with(Optional<Wish> next) {
      return new Outline(ofProcess, leases, hasWatchdog, halt, parking, next);
    }
  }

  /** The facts that go into the guest's record besides the {@link Outline}. */
  record Details(Object ofProcess, Optional<ClusterReader.RecordSettings> settings) {}

  /** A value that changes whenever the guest's archive may change. */
  record ArchiveVersion(
      Object outline, Object details, boolean withFirmware, Optional<String> parking) {}

  /** The result of packing the guest's files, without the archive itself. */
  private record Packing(
      ArchiveVersion version,
      Instant at,
      long digest,
      Map<FirmwareKind, Instant> firmware,
      Optional<String> fault,
      List<String> leftOut,
      Optional<UnfitReason> unfit) {

    Optional<RecordProblem> problemOf(Guest guest) {
      String cause = String.join("; ", leftOut);
      return Optional.of(new RecordProblem(RecordProblem.Kind.INCOMPLETE, guest.name(), cause))
          .filter(_ -> !leftOut.isEmpty());
    }
  }

  /**
   * The process when it was last compared with its record.
   *
   * @param record the record after that comparison
   * @param isStale whether the storage may have a record with another outline that is not withdrawn
   * @param hasFailed whether the record could not be read or written
   */
  private record Compared(
      Outline outline,
      Details details,
      Optional<GuestRecord> record,
      boolean isStale,
      boolean hasFailed,
      long at) {}

  /** Creates the recorder of a ledger's guest. */
  public RunRecorder(Ports ports, GuestLedger ledger, ClusterReader cluster, PackingSlots slots) {
    this.ports = ports;
    this.ledger = ledger;
    this.cluster = cluster;
    this.slots = slots;
    this.heldFirmware = new HeldFirmware(ports);
  }

  /**
   * Returns the open files with the UEFI variables and the TPM state of the guest's last recorded
   * process. They can be read even after libvirt has deleted them.
   */
  public HeldFirmware heldFirmware() {
    return heldFirmware;
  }

  /** Notes that this daemon has checked the start of a process. */
  public void markStartChecked(int pid, List<PathLinks> links) {
    checkedStart = Optional.of(new CheckedStart(pid, links));
  }

  private boolean wasStartCheckedHere(int pid) {
    return checkedStart.filter(it -> it.pid() == pid).isPresent();
  }

  /** Returns the last record that this daemon has written of any process of the guest. */
  public Optional<GuestRecord> written() {
    return written;
  }

  /** Returns the last record that this daemon has written of a process. */
  public Optional<GuestRecord> written(int pid) {
    return written.filter(it -> it.run().pid() == pid);
  }

  /**
   * Says why the guest's record cannot be written or lacks its firmware state, and what the record
   * of a guest with HA lacks of its hardware and its snapshots.
   */
  public Stream<RecordProblem> problemsOf(Guest guest) {
    Optional<RecordProblem> incomplete =
        packing
            .filter(_ -> written.filter(GuestRecord::wantsFailover).isPresent())
            .flatMap(it -> it.problemOf(guest));
    return Stream.concat(fault.stream(), incomplete.stream());
  }

  /** Forgets what was known of a process that has exited. */
  public void forgetProcess(int pid) {
    if (wasStartCheckedHere(pid)) {
      checkedStart = Optional.empty();
    }
    fault = Optional.empty();
  }

  /** Compares a process with its record, and writes the record if anything has changed. */
  public void follow(GuestProcess process, List<RecordedLease> held) {
    Guest guest = process.guest();
    Optional<Departure> departure = ledger.departure(process.id());
    Outline outline =
        new Outline(
            process.outline(),
            held,
            ports.daemon().hasWatchdog(),
            haltOf(guest),
            departure.flatMap(Departure::parking),
            departure.map(Departure::wish));
    Details details = new Details(process.details(), cluster.settingsOf(guest.uuid()));
    recordWishAlone(outline);
    long now = ports.nanos();
    Optional<Compared> alike = compared.filter(it -> it.outline().equals(outline));
    boolean isSameRecord = alike.filter(it -> it.record().equals(ledger.record())).isPresent();
    boolean isSettled =
        alike
            .filter(it -> it.details().equals(details))
            .filter(it -> !it.hasFailed() || now - it.at() < RETRY_DELAY.toNanos())
            .isPresent();
    if (isSameRecord && (isSettled || pause.isPaused(now))) {
      return;
    }
    boolean isStale = alike.map(Compared::isStale).orElse(true);
    boolean hasFailed = true;
    List<Object> recorded = new ArrayList<>();
    Optional<GuestRecord> record;
    try {
      record = keep(guest, Optional.empty(), it -> recorded.add(it.outline()));
      isStale = false;
      hasFailed = false;
    } catch (ClusterKeyException e) {
      // The status reports the fault of the key. A guest without leases may run on another host, so
      // its record is not withdrawn.
      isStale = isStale && (held.isEmpty() || !withdraw(guest));
      record = ledger.record();
    } catch (IOException | RuntimeException e) {
      if (e instanceof RuntimeException bug) {
        ports.reportBug("the record of guest " + guest.name(), bug);
      }
      fail(guest, e);
      record = ledger.record();
    }
    // A process that has changed meanwhile may change back, and must then be recorded again.
    compared =
        recorded.stream().allMatch(outline.ofProcess()::equals)
            ? Optional.of(new Compared(outline, details, record, isStale, hasFailed, now))
            : Optional.empty();
  }

  /**
   * Amends a record that lacks nothing but a change of the wish. A full update looks at the guest's
   * disks, which may hang, and may be the very reason for a stop.
   */
  private void recordWishAlone(Outline outline) {
    Optional<Compared> last =
        compared.filter(it ->
            !it.hasFailed()
                && !it.outline().equals(outline)
                && it.outline().with(outline.wish()).equals(outline));
    if (last.isEmpty() || written.isEmpty() || !written.equals(last.get().record())) {
      return;
    }
    Optional<GuestRecord> next = Optional.of(written.get().with(outline.wish()));
    try {
      if (ledger.replace(written.get(), next.get())) {
        written = next;
        compared =
            Optional.of(
                new Compared(outline, last.get().details(), next, false, false, last.get().at()));
      }
    } catch (IOException e) {
      // The full update follows, and reports the fault.
    }
  }

  /**
   * Brings the record of a process up to date, and returns the guest's record after that.
   *
   * @param newDisk see {@link GuestProcess.History#newDisk}
   */
  public Optional<GuestRecord> keep(Guest guest, Optional<String> newDisk) throws IOException {
    return keep(guest, newDisk, _ -> {});
  }

  /**
   * @param beforeUpdate is given the process as it goes into the record
   */
  private Optional<GuestRecord> keep(
      Guest guest, Optional<String> newDisk, Consumer<GuestProcess> beforeUpdate)
      throws IOException {
    return ledger.exclusively(() -> {
      for (int updates = 0; updates < MAX_UPDATES; updates++) {
        // The record is read before the leases are checked. A process that has lost them thus
        // cannot build on its successor's record, and never gets a higher epoch than that.
        Optional<GuestRecord> stored = ledger.read();
        Optional<GuestProcess> process = ports.processes().find(guest);
        Optional<Member> me = ports.cluster().member();
        if (process.isEmpty() || me.isEmpty() || detectCopy(guest, process.get(), stored)) {
          return stored;
        }
        beforeUpdate.accept(process.get());
        Update update = new Update(guest, process.get(), me.get(), stored, newDisk);
        Optional<GuestRecord> after = update.make();
        if (!update.isOvertaken) {
          return after;
        }
      }
      throw new IOException("somebody else changes its record all the time");
    });
  }

  /**
   * Notes and returns whether a process is another guest with the UUID of the recorded one, such as
   * a copy that was restored from a backup. It has none of the recorded images, and either has
   * another name or runs beside the recorded run. A copy gets no record, and is reported once.
   */
  public boolean detectCopy(Guest guest, GuestProcess process, Optional<GuestRecord> stored)
      throws IOException {
    Optional<GuestRecord> original =
        stored.filter(
            it -> it.isListed() && it.hasRun() && !it.isOf(ports.machine(), process.id()));
    boolean wasCopy = ledger.note().isCopy(guest.pid());
    boolean isCopy =
        original.isPresent()
            && (wasCopy || (written(guest.pid()).isEmpty() && differs(process, original.get())));
    ledger.change(it -> it.withCopy(Optional.of(guest.pid()).filter(_ -> isCopy)));
    if (isCopy) {
      String name = original.get().guest().name();
      String cause =
          ("it has the UUID of guest %s on host %s, but other disks, so it has no HA; give it a"
                  + " UUID of its own. If it is to replace that guest, whose definition and disks"
                  + " the cluster then forgets, shut that guest down and run: leasehold guests %s"
                  + " --forget")
              .formatted(name, original.get().run().host(), guest.uuid());
      RecordProblem problem = new RecordProblem(RecordProblem.Kind.COPY, guest.name(), cause);
      fault = Optional.of(problem);
      if (!wasCopy) {
        ports.daemon().reportProblem(problem);
      }
    }
    return isCopy;
  }

  private boolean differs(GuestProcess process, GuestRecord original) throws IOException {
    Traits known = original.guest();
    boolean isRelated =
        known.disks().isEmpty()
            || process.copiesStorage()
            || Stream.of(known.disks(), known.backingImages(), known.formerDisks())
                .anyMatch(it -> !Collections.disjoint(it, process.disks()))
            || !Collections.disjoint(known.disks(), process.backingImages());
    if (isRelated || !process.guest().name().equals(known.name())) {
      return !isRelated;
    }
    Optional<MembershipView> hosts = cluster.snapshot().map(ClusterSnapshot::hosts);
    return original.run().end() == End.NONE
        && hosts.isPresent()
        && EvidenceReader.read(original, hosts.get(), ports.cluster()).inUse();
  }

  /** One update of the record. */
  private final class Update {
    private final Guest guest;
    private final GuestProcess process;
    private final Member me;
    private final Optional<GuestRecord> stored;
    private final Optional<String> newDisk;

    /** If the record was removed or refused, this daemon still knows the history of the process. */
    private final Optional<GuestRecord> before;

    private final Optional<GuestRecord> own;
    private final List<RecordedLease> leases;
    private final boolean hasAllLeases;
    private final Optional<Departure> departure;
    private final Instant now = ports.now();

    /** Whether nothing was written, because another host has changed the record meanwhile. */
    private boolean isOvertaken;

    Update(
        Guest guest,
        GuestProcess process,
        Member me,
        Optional<GuestRecord> stored,
        Optional<String> newDisk) {
      this.guest = guest;
      this.process = process;
      this.me = me;
      this.stored = stored;
      this.newDisk = newDisk;
      this.departure = ledger.departure(process.id());
      this.before = stored.filter(GuestRecord::hasRun).or(() -> written(guest.pid()));
      this.own =
          before.filter(it -> it.isOf(ports.machine(), process.id()) && !it.run().isArrival());
      List<RecordedLease> held = process.neededForRestart(ports.leasesOf(guest.pid()));
      this.leases =
          own.map(it -> RecordedLeases.withoutLeftImages(it, held, this::usesOrGets)).orElse(held);
      this.hasAllLeases =
          !leases.isEmpty()
              && leases.stream().map(RecordedLease::disk).toList().containsAll(process.disks());
    }

    private boolean usesOrGets(String image) {
      return process.disks().contains(image)
          || process.backingImages().contains(image)
          || newDisk.equals(Optional.of(image));
    }

    Optional<GuestRecord> make() throws IOException {
      if (leases.isEmpty()
          && own.isEmpty()
          && runOnThisMachine().isPresent()
          && process.isLocal()) {
        // The record is from before the guest became local, and would have it restarted.
        ports.store().remove(guest.uuid());
        return ledger.read();
      }
      // A guest that lacks some of its leases may run on another host, so its record is left alone.
      // The exception is a paused guest whose disks a snapshot has changed.
      boolean mayRunElsewhere =
          !hasAllLeases && (own.isEmpty() || withSameDisks().isPresent() || process.migrates());
      if (mayRunElsewhere || (before.isEmpty() && process.isHelper())) {
        return withHalt();
      }
      if (!process.isStarting() && !process.migrates()) {
        ledger.change(it -> it.started(process.id()));
      } else if (process.isStarting()
          && own.isEmpty()
          && stored.filter(this::isSurelyLost).isPresent()) {
        // Restarter cannot put the record back once it has given a start up, or if the storage
        // fails.
        ledger.change(it -> it.withRescue(Optional.of(process.id())));
      }
      Home home = home();
      Traits traits = describe();
      boolean isWanted =
          cluster.hasHa(guest.uuid(), traits.autostart())
              && !ports.processes().isSuspendedByUser(process);
      Function<Packing, GuestRecord> recordOf =
          packed ->
              recordOf(
                  traits.packed(isWanted, packed.fault(), packed.unfit(), packed.digest()),
                  packed,
                  home);
      Optional<Packing> result = storeIfChanged(recordOf);
      if (result.isEmpty()) {
        return stored;
      }
      Packing packed = result.get();
      packed
          .fault()
          .ifPresentOrElse(why -> fail(guest, "it has " + why), () -> fault = Optional.empty());
      written = Optional.of(recordOf.apply(packed));
      return written;
    }

    /**
     * Records that the recorded process is halted, although it lacks its leases, as the source of a
     * failed migration does. An amendment cannot hide the record of the destination.
     */
    private Optional<GuestRecord> withHalt() throws IOException {
      Optional<Halt> halt = haltOf(guest);
      if (own.isEmpty() || !own.equals(stored) || own.get().run().halt().equals(halt)) {
        return stored;
      }
      GuestRecord halted = own.get().halted(halt);
      Optional<GuestStore.RecordWithArchive> kept =
          ledger.readKept().filter(it -> it.record().equals(own.get()));
      isOvertaken = kept.isEmpty() || !ledger.amend(own.get(), halted, kept.get().archive());
      return Optional.of(halted);
    }

    /**
     * Whether the recorded run is due for a failover, and is known to have ended. If its host had
     * no watchdog, the leases that this process has got do not prove that end.
     */
    private boolean isSurelyLost(GuestRecord record) {
      return record.wantsFailover()
          && (record.run().watchdog()
              || record.run().end().isUnintended()
              || record.hasRestartAttempt());
    }

    private Optional<GuestRecord> withSameDisks() {
      return own.filter(it -> it.guest().disks().equals(process.disks()));
    }

    private Optional<Run> runOnThisMachine() {
      return before.filter(ports::ranHere).map(GuestRecord::run);
    }

    /** Returns the guest's home, which is decided once for each process. */
    private Home home() throws IOException {
      Optional<GuestRecord> decided =
          own.or(() -> written.filter(it -> it.isOf(ports.machine(), process.id())));
      if (decided.isPresent() || before.isEmpty()) {
        return decided.map(GuestRecord::home).orElse(Home.PRESENT_HOST);
      }
      // Once a restart was tried, any start completes that failover: a start by hand cannot be told
      // from a restart that libvirt carries out late.
      boolean isRestart =
          (ledger.note().restart().isPresent() && process.isStarting() && !process.migrates())
              || before.get().hasRestartAttempt();
      return cluster.homeAfter(before.get(), isRestart);
    }

    private Traits describe() throws IOException {
      Optional<Definition.Local> defined = ports.definitions().find(guest.uuid(), guest.name());
      Leftovers leftovers = stored.map(GuestRecord::leftovers).orElse(Leftovers.NONE);
      Definition last =
          before.map(it -> it.guest().definition()).orElse(Definition.UNKNOWN.with(leftovers));
      Instant arrived = before.map(it -> it.run().since()).orElse(Instant.EPOCH);
      Definition definition =
          last.next(defined, ports.machine(), runOnThisMachine().isPresent(), arrived);
      Optional<List<PathLinks>> links =
          checkedStart.filter(it -> it.pid() == guest.pid()).map(CheckedStart::links);
      return process.describe(
          new GuestProcess.History(before, own.isPresent(), links, newDisk, definition, defined));
    }

    private GuestRecord recordOf(Traits traits, Packing packed, Home home) {
      Run run =
          new Run(
              ports.machine(),
              ports.hostName(),
              hasAllLeases ? me : own.orElseThrow().run().member(),
              ports.daemon().hasWatchdog(),
              ports.daemon().fireTimeout(),
              process.id(),
              runOnThisMachine().map(Run::since).orElse(now),
              withSameDisks().map(it -> it.run().disksSince()).orElse(now),
              process.isPaused(),
              End.NONE,
              haltOf(guest),
              false);
      return new GuestRecord(
          traits,
          run,
          hasAllLeases ? leases : own.orElseThrow().leases(),
          before.map(GuestRecord::restarts).orElse(List.of()),
          false,
          Optional.empty(),
          firmwareVersion(packed),
          home,
          wish());
    }

    /**
     * Returns the wish of the process's order. A start that a person is waiting for keeps its wish
     * until the guest runs, because that start may still fail.
     */
    private Optional<Wish> wish() {
      boolean isWishedStart =
          process.isStarting()
              && !process.migrates()
              && stored
                  .filter(it ->
                      it.run().end() == End.DRAINED || it.wish().orElse(null) instanceof Wish.Run)
                  .isPresent();
      return isWishedStart
          ? Optional.of(new Wish.Run(ports.hostName()))
          : departure.map(Departure::wish);
    }

    /**
     * Whether this host's files have the guest's firmware state. QEMU writes those of a guest that
     * arrives by a migration only when its CPUs start, and until then the files may be stale.
     */
    private boolean ownsFirmware() {
      return wasStartCheckedHere(guest.pid())
          || ownVersion().isPresent()
          || (!process.isArriving() && (process.isRunning() || before.isEmpty()));
    }

    private Optional<FirmwareVersion> ownVersion() {
      return before
          .map(GuestRecord::firmwareVersion)
          .filter(it -> it.isOf(ports.machine(), process.id()) && !it.isFinal());
    }

    private Optional<FirmwareVersion> firmwareVersion(Packing packed) {
      if (!process.hasFirmware() && before.flatMap(GuestRecord::firmware).isEmpty()) {
        return Optional.empty();
      }
      if (!ownsFirmware()) {
        return before.map(GuestRecord::firmwareVersion);
      }
      boolean isUnchanged =
          own.filter(it -> it.firmware().isPresent() && it.guest().digest() == packed.digest())
              .isPresent();
      return ownVersion()
          .filter(_ -> isUnchanged)
          .or(() ->
              Optional.of(
                  new FirmwareVersion(
                      ports.machine(),
                      ports.hostName(),
                      me,
                      process.id(),
                      ownVersion().map(FirmwareVersion::since).orElse(packed.at()),
                      packed.at(),
                      packed.firmware(),
                      false)));
    }

    /**
     * Writes the record, unless the storage has it already. The files are packed only if that is
     * needed, because a start calls this once for each disk.
     *
     * @return empty if nothing is written, because the process has exited or the record has changed
     */
    private Optional<Packing> storeIfChanged(Function<Packing, GuestRecord> recordOf)
        throws IOException {
      boolean withFirmware = ownsFirmware();
      Optional<String> parking = departure.flatMap(Departure::parking);
      ArchiveVersion version =
          new ArchiveVersion(process.outline(), process.details(), withFirmware, parking);
      Optional<Packing> current =
          packing
              .filter(it -> it.version().equals(version) && it.fault().isEmpty())
              .filter(it -> stored.equals(Optional.of(recordOf.apply(it))));
      return current.isPresent() ? current : slots.run(() -> store(version, recordOf));
    }

    /**
     * Returns the archive that the next one builds on. If a person has started the guest here, its
     * last host is going to undefine it. So its snapshots are parked, which brings them here,
     * unless this host has a list of its own.
     */
    private GuestArchive recordedArchive() throws IOException {
      boolean takesOver =
          stored.filter(it -> it.isDefinedElsewhere(ports.machine())).isPresent()
              && !process.migrates()
              && ports.definitions().find(guest.uuid(), guest.name()).isPresent()
              && ports.definitions().snapshotsChanged(guest.name()).isEmpty()
              && wasStartCheckedHere(guest.pid());
      return takesOver ? ledger.archive().withParking("start") : ledger.archive();
    }

    private Optional<Packing> store(ArchiveVersion version, Function<Packing, GuestRecord> recordOf)
        throws IOException {
      long begunAt = ports.nanos();
      Optional<LocalDefinitions.OpenFirmware> opened = Optional.empty();
      try {
        GuestProcess.Packed files =
            process.pack(recordedArchive(), version.withFirmware(), version.parking());
        ledger.noteParking(files.archive());
        Packing next =
            new Packing(
                version,
                ports.now(),
                files.archive().digest(),
                files.firmware(),
                files.fault(),
                files.leftOut(),
                files.unfit());
        if (process.hasFirmware() && version.withFirmware()) {
          opened = Optional.of(ports.definitions().openFirmware(files.archive()));
        }
        // The files may already be the empty ones that libvirt has made for the guest's next start.
        if (process.hasFirmware() && ports.processes().find(guest).isEmpty()) {
          opened.ifPresent(LocalDefinitions.OpenFirmware::close);
          opened = Optional.empty();
          return Optional.empty();
        }
        if (!packing.map(Packing::leftOut).equals(Optional.of(next.leftOut()))) {
          next.problemOf(guest).ifPresent(ports.daemon()::reportProblem);
        }
        GuestRecord record = recordOf.apply(next);
        if (!stored.equals(Optional.of(record))) {
          if (hasAllLeases) {
            ports.processes().watch(process);
            // The new record makes the end of the guest's earlier process obsolete.
            ledger.change(it -> it.withEnding(Optional.empty()));
          }
          isOvertaken = !ledger.recordRun(stored, record, files.archive());
          if (isOvertaken) {
            return Optional.empty();
          }
        }
        // This closes the firmware files of the guest's previous process, so it comes after the
        // write. If the write fails, those files may have the only copy of the guest's last state.
        opened.ifPresent(it -> heldFirmware.hold(process.id(), it));
        opened = Optional.empty();
        packing = Optional.of(next);
        return packing;
      } finally {
        opened.ifPresent(it -> heldFirmware.holdUnlessBusy(process.id(), it, stored));
        pause.packed(begunAt, ports.nanos());
      }
    }
  }

  /**
   * Withdraws the guest's record. A guest may run without failover, but not with a stale record by
   * which another host would restart it.
   *
   * @return false if such a record may still be there
   */
  public boolean withdraw(Guest guest) {
    try {
      return ledger.note().isCopy(guest.pid()) || ledger.exclusively(() -> withdrawOrRemove(guest));
    } catch (IOException e) {
      return false;
    }
  }

  private boolean withdrawOrRemove(Guest guest) throws IOException {
    GuestRecords store = ports.store();
    try {
      store.withdraw(guest.uuid());
    } catch (IOException e) {
      // A removal works even on a full storage. The record of an earlier run may stay, because its
      // lease versions are old, unless a failover has begun with it.
      // A restart is refused instead, because no host would repeat it or miss a guest without a
      // record.
      if (store.hasForeignKey(guest.uuid()) || ledger.note().restart().isPresent()) {
        return false;
      }
      if (ledger
          .read()
          .map(it ->
              it.isOf(ports.machine(), ports.processes().idOf(guest)) || it.hasRestartAttempt())
          .orElse(true)) {
        store.remove(guest.uuid());
      }
    }
    written = written.map(GuestRecord::withdrawn);
    return true;
  }

  /** Reports that the record cannot be written. The status reports a fault of the key only once. */
  public void fail(Guest guest, Exception why) {
    if (!(why instanceof ClusterKeyException)) {
      fail(guest, Reason.of(why));
    }
  }

  private void fail(Guest guest, String why) {
    RecordProblem problem = new RecordProblem(RecordProblem.Kind.NOT_KEPT, guest.name(), why);
    if (!fault.equals(Optional.of(problem))) {
      fault = Optional.of(problem);
      ports.daemon().reportProblem(problem);
    }
  }

  /** Says why libvirt has halted a process; empty if it has not. */
  public Optional<Halt> haltOf(Guest guest) {
    return Optional.ofNullable(ports.processes().halts().get(guest));
  }
}
