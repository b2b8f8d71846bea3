// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.Problem.Field;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.ProblemText;
import dev.leasehold.daemon.DaemonContext;
import dev.leasehold.daemon.events.EventName;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.domain.DomainStatus;
import dev.leasehold.guests.domain.Hardware;
import dev.leasehold.guests.failover.Definition;
import dev.leasehold.guests.failover.DiskIdentities;
import dev.leasehold.guests.failover.DiskIdentity;
import dev.leasehold.guests.failover.FirmwareState;
import dev.leasehold.guests.failover.GuestArchive;
import dev.leasehold.guests.failover.GuestFiles;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.guests.failover.GuestRecord.Run;
import dev.leasehold.guests.failover.GuestRecord.Traits;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.guests.failover.OfflineEdit;
import dev.leasehold.guests.failover.PathLinks;
import dev.leasehold.guests.failover.QemuUser;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.guests.failover.StoreLives;
import dev.leasehold.guests.failover.ThisMachine;
import dev.leasehold.guests.leases.DiskLeases;
import dev.leasehold.guests.leases.Guest;
import dev.leasehold.guests.libvirt.Halt;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Keeps the records of this host's guests up to date, and refuses a start by a definition that is
 * older than the record. A record names a lease before the guest is granted that lease, so no guest
 * writes to a disk that its record does not list. If the record cannot be updated, as on a host
 * without the right cluster key, the guest runs all the same, and its record is withdrawn from
 * failover. Thread-safe; blocks on storage.
 */
final class GuestKeeper implements DiskLeases.Witness {
  /** How often a record is read back, because a late write of another host may have replaced it. */
  private static final Duration CHECK = Duration.ofSeconds(20);

  /**
   * How often the record of a guest that has just arrived is read back. The source of a migration
   * records the end of the guest's run at the very moment at which this host records the new run,
   * and the later write wins.
   */
  private static final Duration CHECK_AFTER_ARRIVAL = Duration.ofSeconds(1);

  /** No guest goes longer without a comparison, which also finds a change of its snapshots. */
  private static final Duration COMPARE_ALL = Duration.ofSeconds(10);

  /**
   * How often the leases are searched for one that a guest has got without libvirt, as when it is
   * adopted. A lease that libvirt asks for is recorded at once.
   */
  private static final Duration READ_LVERS = Duration.ofSeconds(3);

  private final DaemonContext context;
  private final LeaseholdConfig config;
  private final GuestStore store;
  private final ThisMachine machine;
  private final LocalGuests local;
  private final HaChoice ha;
  private final StoreLives lives;
  private final Autostarts autostarts;
  private final BegunRestarts begun;
  private final AttemptMarks attempts;
  private final Tasks.Signal recordsDue;
  private final Map<UUID, Object> locks = new ConcurrentHashMap<>();

  /** Whether each guest had HA when this daemon last wrote its record. */
  private final Map<UUID, Boolean> wasWanted = new ConcurrentHashMap<>();

  /**
   * The symbolic links in the paths with which each QEMU process was started, for as long as that
   * process lives.
   */
  private final Map<Guest, List<PathLinks>> startedWith = new ConcurrentHashMap<>();

  /** Why the record of a guest could not be written. */
  private final Map<UUID, Problem> faults = new ConcurrentHashMap<>();

  /** The last record that this daemon has written for each guest that runs here. */
  private final Map<UUID, GuestRecord> written = new ConcurrentHashMap<>();

  /** The result of the last time that the files of each guest were packed into an archive. */
  private final Map<UUID, Packing> packings = new ConcurrentHashMap<>();

  private final PackingPauses pauses = new PackingPauses();

  /** Only the thread that calls {@link #follow} uses this cache. */
  private final Outlines outlines = new Outlines();

  /**
   * Limits how many archives are packed at once, because each takes some MiB of the heap, and many
   * guests may start together.
   */
  private final Semaphore archives = new Semaphore(2, true);

  /**
   * The result of packing the files of a guest, without the archive itself.
   *
   * @param version see {@link GuestFiles#version}
   * @param fault see {@link GuestFiles.Packed#fault}
   * @param leftOut see {@link GuestFiles.Packed#leftOut}
   * @param unfit see {@link GuestFiles.Packed#unfit}
   */
  private record Packing(
      List<Object> version,
      long digest,
      Optional<String> fault,
      List<String> leftOut,
      Optional<String> unfit) {}

  /**
   * The last comparison of each guest. Only the thread that calls {@link #follow} uses this map.
   */
  private final Map<UUID, Followed> followed = new HashMap<>();

  /** The guests at the last poll. Only the thread that calls {@link #follow} uses this field. */
  private Listed listed = Listed.of(List.of());

  private record Listed(List<GuestFiles> guests, Set<UUID> uuids, Set<Integer> pids) {
    static Listed of(List<GuestFiles> guests) {
      return new Listed(
          guests,
          guests.stream().map(GuestFiles::uuid).collect(Collectors.toSet()),
          guests.stream().map(GuestFiles::pid).collect(Collectors.toSet()));
    }
  }

  // The following fields belong to dueForComparison(), which only the polling thread calls.
  private List<Object> hostState = List.of();
  private long hostChangedAt;
  private long comparedAllAt;
  private List<Long> lvers = List.of();
  private long lversReadAt;
  private List<GuestFiles> withFirmwareState = List.of();

  /**
   * The records of guests whose QEMU has exited, for as long as libvirt has not said why. Only the
   * thread that calls {@link #follow} uses this set.
   */
  private final Set<GuestRecord> unexplained = new HashSet<>();

  /** The records and the version of the outlines with which {@link #recordEdits} last finished. */
  private List<Object> comparedAllEdits = List.of();

  /** The versions of the record and the definition that {@link #recordEdits} has compared last. */
  private final Map<UUID, List<Object>> comparedEdits = new HashMap<>();

  /**
   * The state of a guest when {@link #follow} last compared it with its record.
   *
   * @param outline {@link GuestFiles#outline}, the guest's leases, whether this host has a
   *     watchdog, and why the guest is halted
   * @param version {@link GuestFiles#versionWithinOutline}, the ids of this host's keys, and the
   *     guest's HA setting
   * @param record empty if the record could not be read or written
   * @param isStale whether the storage may have a record with another outline that is not withdrawn
   * @param at the boot-time clock, in nanoseconds
   */
  private record Followed(
      List<Object> outline,
      List<Object> version,
      Optional<GuestRecord> record,
      boolean isStale,
      long at) {}

  GuestKeeper(
      DaemonContext context,
      LeaseholdConfig config,
      GuestStore store,
      ThisMachine machine,
      LocalGuests local,
      StoreLives lives,
      HaChoice ha,
      Autostarts autostarts,
      BegunRestarts begun) {
    this.context = context;
    this.config = config;
    this.store = store;
    this.machine = machine;
    this.local = local;
    this.ha = ha;
    this.lives = lives;
    this.autostarts = autostarts;
    this.begun = begun;
    this.recordsDue = context.tasks().newSignal();
    this.attempts =
        new AttemptMarks(context.environment().stateDirectory().resolve("guests/attempts"));
  }

  // ---- while libvirt waits for a lease ----

  @Override
  public boolean admits(Guest guest) throws LeaseFailure {
    return autostarts.admits(guest);
  }

  @Override
  public void starts(Guest guest, DomainStatus status) throws LeaseFailure {
    noteLinks(guest, status.domain());
    // Take this entry first, because recording the end of the guest's last run removes it.
    Optional<GuestRecord> ranHere = Optional.ofNullable(written.get(guest.uuid()));
    Optional<GuestRecord> last;
    try {
      boolean isAway = isWithoutPrimary(guest);
      last = isAway ? store.lastRead(guest.uuid()) : store.record(guest.uuid());
      if (last.isEmpty() && !isAway && store.hasForeignKey(guest.uuid())) {
        warnUnchecked(
            guest, "the record is sealed with another cluster key; see \"leasehold key\"");
      }
    } catch (ClusterKeyException e) {
      warnUnchecked(guest, Reason.of(e));
      last = Optional.empty();
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the last definition of guest %s cannot be read in %s: %s; check the storage"
              .formatted(guest.name(), config.diskLeaseDir(), Reason.of(e)));
    }
    if (isUnattended(guest)) {
      requireKnownBackingFiles(new GuestFiles(guest.name(), status), last.isPresent());
    }
    Optional<String> older =
        last.flatMap(
            it ->
                afterLastPivot(it, ranHere)
                    .refusal(guest.name(), status.domain())
                    .or(() -> olderHardware(it, guest, status)));
    if (older.isPresent()) {
      throw LeaseFailure.unavailable(older.get());
    }
  }

  /** Whether no person has asked for this start. */
  private boolean isUnattended(Guest guest) {
    return begun.has(guest.uuid()) || autostarts.isAutostart(guest);
  }

  /**
   * Refuses an unattended start whose status file cannot be read. Whoever can write an image can
   * make that file invalid XML, by the name of a backing file.
   */
  @Override
  public void startsUnchecked(Guest guest) throws LeaseFailure {
    if (isUnattended(guest)) {
      throw LeaseFailure.unavailable(
          ("libvirt's status file of guest %s cannot be read, so its images cannot be checked; look"
                  + " at their backing files with \"qemu-img info\", and start the guest by hand")
              .formatted(guest.name()));
    }
  }

  private void requireKnownBackingFiles(GuestFiles files, boolean hasRecord) throws LeaseFailure {
    Optional<String> unknown;
    try {
      boolean isReadable = hasRecord && !lives.isPrimaryAway();
      unknown = files.unknownBackingFile(isReadable ? recordedArchive(files) : GuestArchive.EMPTY);
    } catch (IOException e) {
      unknown =
          Optional.of(
              "the backing files of guest %s cannot be checked: %s; start it by hand"
                  .formatted(files.name(), Reason.of(e)));
    }
    if (unknown.isPresent()) {
      throw LeaseFailure.unavailable(unknown.get());
    }
  }

  /**
   * Whether a guest is handled without access to the primary store. That is so if that store is
   * unavailable and the guest was last known to have all its leases in additional stores. Does not
   * touch the storage.
   */
  private boolean isWithoutPrimary(Guest guest) {
    return lives.isPrimaryAway()
        && store
            .lastRead(guest.uuid())
            .map(GuestRecord::leases)
            .filter(GuestKeeper::areAllAdditional)
            .isPresent();
  }

  private static boolean areAllAdditional(List<RecordedLease> leases) {
    return !leases.isEmpty() && leases.stream().allMatch(it -> it.additional().isPresent());
  }

  /**
   * Forbids moving leases to another store during a failover. A failover must get exactly the next
   * version of each lease, and a moved lease does not have that version.
   */
  @Override
  public boolean mayMoveLeases(Guest guest) {
    return !begun.has(guest.uuid());
  }

  /**
   * Returns why the start is refused if this host's definition has older hardware than the record.
   * There is no objection to a failover, which starts the guest as it ran, or to a process that has
   * the record's hardware, for example by {@code virsh create}.
   */
  private Optional<String> olderHardware(GuestRecord last, Guest guest, DomainStatus status) {
    return begun.has(guest.uuid())
            || Hardware.of(status.domainXml()).equals(last.guest().definition().hardware())
        ? Optional.empty()
        : last.olderHardware(guest.name());
  }

  /**
   * Notes the symbolic links in the paths of a new process, for its record. A failover has checked
   * these links before it called libvirt. They are checked again here, at the last moment before
   * libvirt changes the owners of the files.
   */
  private void noteLinks(Guest guest, Domain domain) throws LeaseFailure {
    Optional<GuestRecord> restart = begun.of(guest.uuid());
    if (restart.isEmpty()) {
      startedWith.put(guest, PathLinks.of(domain, List.of(), leaseDirectory()));
      return;
    }
    GuestRecord lost = restart.get();
    Optional<String> refusal = PathLinks.refusal(domain, lost.guest().paths(), leaseDirectory());
    if (refusal.isPresent()) {
      throw LeaseFailure.unavailable(refusal.get());
    }
    startedWith.put(guest, PathLinks.onlyKnown(domain, lost.guest().paths()));
  }

  private Path leaseDirectory() {
    return Path.of(config.diskLeaseDir());
  }

  /**
   * Warns that a guest's record cannot be read for lack of the right cluster key. Disk leases need
   * no key, so the guest starts as it would without failover.
   */
  private void warnUnchecked(Guest guest, String why) {
    context
        .log()
        .warn(
            "guest %s starts although its definition is not compared with its record: %s"
                .formatted(guest.name(), why));
  }

  /**
   * Gives a guest that is started by hand the UEFI variables and the TPM state from its last host.
   * swtpm runs already, but reads its state only when QEMU tells it to.
   */
  @Override
  public void beforeExec(Guest guest, DomainStatus status) throws LeaseFailure {
    Domain domain = status.domain();
    if (begun.has(guest.uuid()) || !FirmwareState.isUsedBy(domain)) {
      return; // A failover has restored that state before it called libvirt.
    }
    if (isWithoutPrimary(guest)
        && store
            .lastRead(guest.uuid())
            .filter(it -> it.run().machine().equals(machine.id()))
            .isPresent()) {
      return; // This host has the newest state.
    }
    try {
      // The guest of a withdrawn record has run since, perhaps on this host.
      Optional<GuestStore.Kept> last =
          store
              .kept(guest.uuid())
              .filter(it -> !it.record().run().machine().equals(machine.id()))
              .filter(it -> !it.record().equals(it.record().withdrawn()));
      if (last.isPresent()) {
        Optional<String> conflict = FirmwareState.conflict(domain);
        if (conflict.isPresent()) {
          throw LeaseFailure.unavailable(conflict.get());
        }
        FirmwareState.restore(
                last.get(), domain, false, leaseDirectory(), context.clock().wallTime())
            .forEach(replaced -> context.log().info(replaced.words()));
      }
    } catch (ClusterKeyException e) {
      // starts() has already warned that the record cannot be read.
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "guest %s does not get the state from its last host: %s; fix that, or start it with the state that this host has: leasehold guests %s --forget"
              .formatted(guest.name(), Reason.of(e), ShellWord.of(guest.name())));
    }
  }

  @Override
  public void got(Guest guest, String disk) throws LeaseFailure {
    autostarts.hasRun(guest.name());
    Optional<GuestRecord> restart =
        begun
            .of(guest.uuid())
            .filter(_ -> files(guest).filter(it -> it.status().migrates()).isEmpty());
    if (restart.isPresent()
        && !Restarter.follows(restart.get(), StoreLives.held(leases(), guest.pid()))) {
      begun.remove(guest.uuid());
      throw LeaseFailure.unavailable(
          "somebody else has had disk %s since guest %s was lost; start it by hand if it should run"
              .formatted(disk, guest.name()));
    }
    if (restart.isPresent() && isForgotten(guest)) {
      begun.remove(guest.uuid());
      throw LeaseFailure.unavailable(
          "guest %s was forgotten while it was being restarted; start it by hand if it should run"
              .formatted(guest.name()));
    }
    boolean isUnrecorded = lives.isPrimaryAway() && mayRunUnrecorded(guest, disk);
    if (!isUnrecorded) {
      record(guest, disk);
      // A delta lease may have expired meanwhile, and another host may have read the old record.
      if (member().isEmpty() && !mayRunUnrecorded(guest, disk)) {
        throw LeaseFailure.unavailable(
            "disk %s cannot be recorded for the other hosts, because this host has lost the primary store %s; try again when it has joined there"
                .formatted(disk, config.diskLeaseDir()));
      }
    }
  }

  /** Whether an administrator has run {@code leasehold guests --forget} for a guest. */
  private boolean isForgotten(Guest guest) {
    try {
      return !lives.isPrimaryAway()
          && store.record(guest.uuid()).filter(GuestRecord::isForgotten).isPresent();
    } catch (IOException e) {
      return false; // The record is read again when it is written, and that reports the failure.
    }
  }

  /**
   * Whether a guest may get a disk while the primary store is unavailable, so that its record
   * cannot be updated. A new process may, because its leases have new versions, and so the old
   * record causes no failover. A process that has a record gets no further disk, because another
   * host would restart it without that disk.
   */
  private boolean mayRunUnrecorded(Guest guest, String disk) {
    if (!areAllAdditional(StoreLives.held(leases(), guest.pid())) || attempts.has(guest.uuid())) {
      return false;
    }
    return Optional.ofNullable(written.get(guest.uuid()))
        .filter(record -> isOf(record, guest.pid()))
        .map(
            record ->
                record.leases().containsAll(StoreLives.held(leases(), guest.pid()))
                    && record.guest().disks().contains(disk))
        .orElseGet(
            () ->
                startedWith.containsKey(guest)
                    || files(guest)
                        .filter(it -> it.status().isStarting() || it.status().migrates())
                        .isPresent());
  }

  private void record(Guest guest, String disk) throws LeaseFailure {
    try {
      if (keep(guest, true).filter(record -> isOf(record, guest.pid())).isPresent()) {
        begun.remove(guest.uuid());
      }
    } catch (IOException e) {
      fault(guest, e);
      if (!withdraw(guest)) {
        throw LeaseFailure.unavailable(
            "disk %s cannot be recorded for the other hosts in %s: %s; check the storage"
                .formatted(disk, config.diskLeaseDir(), Reason.of(e)));
      }
    }
  }

  /**
   * Withdraws a guest's record. A guest may run without failover, but not with a stale record by
   * which another host would restart it.
   *
   * @return false if such a record may still be there
   */
  private boolean withdraw(Guest guest) {
    synchronized (lock(guest.uuid())) {
      try {
        store.withdraw(guest.uuid());
      } catch (IOException e) {
        if (!removeIfStale(guest)) {
          return false;
        }
      }
      written.computeIfPresent(guest.uuid(), (_, record) -> record.withdrawn());
      return true;
    }
  }

  /**
   * Removes a stale record. That works even on a full storage, where the record cannot be
   * withdrawn. The record of an earlier run may stay, because its lease versions are old, unless a
   * failover has begun with it. A record for which this host lacks the key is never removed.
   *
   * @return false if a stale record may still be there
   */
  private boolean removeIfStale(Guest guest) {
    try {
      if (store.hasForeignKey(guest.uuid())) {
        return false;
      }
      if (store.record(guest.uuid()).map(it -> isOf(it, guest.pid()) || it.tried()).orElse(true)) {
        store.remove(guest.uuid());
      }
      return true;
    } catch (IOException e) {
      return false;
    }
  }

  // ---- while guests run ----

  /**
   * Has the records written at once. If a guest ended before its record says that a block job is
   * over, nobody would know which image has its data, and its next start would be refused.
   */
  @Override
  public void gaveUpLeases() {
    recordsDue.raise();
  }

  /**
   * Returns the signal that wakes the thread which writes the records before its next poll is due.
   */
  Tasks.Signal recordsDue() {
    return recordsDue;
  }

  /**
   * Writes the records that have changed. One thread calls this about twice a second.
   *
   * @param keys the ids of this host's cluster keys; all records are checked when they change
   */
  void follow(List<String> keys) {
    List<GuestFiles> guests = local.poll();
    if (!guests.equals(listed.guests())) {
      listed = Listed.of(guests);
    }
    Set<UUID> all = listed.uuids();
    Set<Integer> pids = listed.pids();
    List<GuestRecord> gone =
        written.values().stream().filter(record -> !all.contains(record.uuid())).toList();
    startedWith
        .keySet()
        .removeIf(guest -> !pids.contains(guest.pid()) && ProcessHandle.of(guest.pid()).isEmpty());
    begun.removeOld();
    followed.keySet().retainAll(all);
    faults.keySet().retainAll(all);
    List<GuestRecord> settled = gone.stream().filter(this::isEndExplained).toList();
    packings.keySet().retainAll(all);
    pauses.retain(all);
    List<GuestFiles> due = dueForComparison(guests, keys);
    Map<Integer, List<LeaseSnapshot>> leases = due.isEmpty() ? Map.of() : leasesByPid();
    for (GuestFiles files : due) {
      Guest guest = new Guest(files.uuid(), files.name(), files.pid());
      try {
        // A guest that is starting has leases, but its start may still fail.
        if (!files.status().isStarting()) {
          List<LeaseSnapshot> own = leases.getOrDefault(guest.pid(), List.of());
          follow(guest, files, StoreLives.held(own, guest.pid()), keys);
        }
      } catch (RuntimeException e) {
        fault(guest, e); // One guest must not hold up the others.
      }
    }
    recordEnds(List.copyOf(unexplained));
    recordEnds(settled);
    // No end was recorded for a guest that is being started again already.
    settled.stream()
        .filter(
            record ->
                GuestFiles.of(record.guest().name())
                    .filter(it -> it.uuid().equals(record.uuid()))
                    .isEmpty())
        .forEach(record -> written.remove(record.uuid(), record));
  }

  /**
   * Returns the guests that this poll compares with their records. Those are all guests, unless the
   * guests, leases, keys and HA settings of this host have not changed for {@link #CHECK}. Then
   * most polls compare only the guests with UEFI variables or a TPM, because a guest changes that
   * state without libvirt.
   */
  private List<GuestFiles> dueForComparison(List<GuestFiles> guests, List<String> keys) {
    long now = context.clock().bootNanos();
    if (now - lversReadAt >= READ_LVERS.toNanos()) {
      lversReadAt = now;
      lvers = leases().stream().filter(LeaseSnapshot::granted).map(LeaseSnapshot::lver).toList();
    }
    List<Object> state =
        List.of(guests, lvers, keys, ha.version(), context.watchdog().protects(), local.halts());
    if (!state.equals(hostState)) {
      hostState = state;
      hostChangedAt = now;
      outlines.retain(guests.stream().map(GuestFiles::name).collect(Collectors.toSet()));
      withFirmwareState =
          guests.stream().filter(it -> FirmwareState.isUsedBy(it.domain())).toList();
    }
    boolean isTimeForAll = now - comparedAllAt >= COMPARE_ALL.toNanos();
    comparedAllAt = isTimeForAll ? now : comparedAllAt;
    boolean mayHaveNewOutlines = outlines.refresh();
    return isTimeForAll || mayHaveNewOutlines || now - hostChangedAt < CHECK.toNanos()
        ? guests
        : withFirmwareState;
  }

  /** Whether a guest has ended whose end {@link #follow} has yet to record. */
  boolean hasUnrecordedEnds() {
    return written.values().stream()
        .anyMatch(record -> !DomainStatus.isQemuOf(record.uuid(), record.run().pid()));
  }

  /**
   * Writes into the records of guests that have ended on this host how they ended, unless they
   * ended because the primary store was lost. Forged leases then cannot make another host start
   * such a guest.
   */
  void recordEnds(List<GuestRecord> records) {
    for (GuestRecord record : records) {
      try {
        unexplained.remove(record);
        if (record.run().end() != End.NONE || !hasEnded(record.uuid(), record.run())) {
          continue;
        }
        Optional<LocalGuests.Cause> cause = local.causeOfEnd(record);
        if (cause.isPresent()) {
          End end = cause.get().end();
          // While the primary store was unavailable, the guest may have stopped using a disk that
          // its record names.
          boolean isStale = end != End.ON_PURPOSE && local.endedWithOtherDisks(record);
          Optional<GuestRecord> ranHere = Optional.ofNullable(written.get(record.uuid()));
          GuestRecord last = end == End.ON_PURPOSE ? afterLastPivot(record, ranHere) : record;
          GuestRecord after = (isStale ? last.withdrawn() : last).ended(end);
          if (replace(record, after, FirmwareState::afterEnd)) {
            tellOfEnd(record, cause.get());
          }
        } else {
          unexplained.add(record);
        }
      } catch (IOException | RuntimeException e) {
        // The next survey of all records tries again.
        context
            .log()
            .debug("the end of " + record.guest().name() + " is not recorded: " + Reason.of(e));
      }
    }
  }

  /**
   * Records the changes that were made to guests which have ended on this host and are shut off.
   * The thread that calls {@link #follow} calls this every few seconds.
   */
  void recordEdits() throws IOException {
    List<GuestRecord> records = store.records();
    List<Object> all = List.of(records, outlines.version());
    if (all.equals(comparedAllEdits)) {
      return;
    }
    Map<UUID, List<Object>> before = Map.copyOf(comparedEdits);
    comparedEdits.clear();
    boolean isComplete = true;
    for (GuestRecord record : records) {
      if (!OfflineEdit.counts(record, machine.id())) {
        continue;
      }
      String name = record.guest().name();
      List<Object> version =
          List.of(
              record, GuestFiles.changed(GuestFiles.defined(name)), GuestFiles.hasAutostart(name));
      try {
        if (version.equals(before.get(record.uuid())) || recordEdit(record)) {
          comparedEdits.put(record.uuid(), version);
        }
      } catch (IOException | RuntimeException e) {
        // The next call tries again, and one guest must not hold up the others.
        context.log().debug("the definition of " + name + " is not recorded: " + Reason.of(e));
      }
      isComplete &= comparedEdits.containsKey(record.uuid());
    }
    comparedAllEdits = isComplete ? all : List.of();
  }

  /** Returns false if the definition could not be compared, because the guest is being started. */
  private boolean recordEdit(GuestRecord record) throws IOException {
    String name = record.guest().name();
    if (GuestFiles.of(name).isPresent()) {
      return false;
    }
    Optional<OfflineEdit> edit = OfflineEdit.read(name);
    Optional<GuestStore.Kept> kept =
        store.kept(record.uuid()).filter(it -> it.record().equals(record));
    if (edit.isEmpty() || kept.isEmpty()) {
      return true;
    }
    Optional<GuestStore.Kept> edited = edit.get().applyTo(kept.get());
    return edited.isEmpty() || replace(record, edited.get().record(), _ -> edited.get().archive());
  }

  /**
   * Removes the mark of a running block job from the record of a guest that has ended here just
   * after the job's pivot (its switch to the new image). This is done only before the end is
   * recorded: later, a definition that names the job's target may be a mistaken edit.
   *
   * @param ranHere the guest's entry in {@link #written}
   */
  private GuestRecord afterLastPivot(GuestRecord record, Optional<GuestRecord> ranHere) {
    boolean hasJustEnded = ranHere.filter(it -> isOf(record, it.run().pid())).isPresent();
    return hasJustEnded && !record.guest().unfit().isEmpty()
        ? GuestFiles.definitionOf(record.guest().name()).map(record::afterPivotTo).orElse(record)
        : record;
  }

  private void tellOfEnd(GuestRecord record, LocalGuests.Cause cause) {
    String name = record.guest().name();
    String start = "start it: virsh start " + ShellWord.of(name);
    if (cause.end() == End.CRASHED) {
      String outcome =
          record.guest().wanted()
              ? "it has HA, and is restarted"
              : "it is not restarted, because it has no HA or was suspended; " + start;
      tell(
          EventName.GUEST_CRASHED,
          record,
          "the QEMU of guest %s has crashed or was killed on host %s; %s"
              .formatted(name, machine.name(), outcome));
    } else if (!cause.isKnown() && record.guest().wanted()) {
      tell(
          EventName.GUEST_DOWN,
          record,
          ("guest %s has ended on host %s, and libvirt cannot say whether somebody has stopped it,"
                  + " so it is not restarted; if it should run, %s")
              .formatted(name, machine.name(), start));
    }
  }

  private void tell(EventName event, GuestRecord record, String words) {
    Map<String, Object> facts =
        new TreeMap<>(Map.of("guest", record.guest().name(), "uuid", record.uuid().toString()));
    context.events().add(event, FailoverService.LOCKSPACE, facts, words);
  }

  /**
   * Whether the recorded process has exited, and it is known why. A process that is not listed may
   * still be there, because QEMU's user can remove its status file.
   */
  private boolean isEndExplained(GuestRecord record) {
    return !DomainStatus.isQemuOf(record.uuid(), record.run().pid())
        && local.causeOfEnd(record).isPresent();
  }

  /**
   * Whether a person has ended or suspended a guest of this host, although its record does not say
   * so yet. An end counts as such while its cause is not known. Does not touch the storage.
   */
  boolean endedOnPurpose(GuestRecord record) {
    return record.run().end() == End.NONE
        && local.endedOnPurpose(record.uuid(), record.run().pid())
        && (DomainStatus.isQemuOf(record.uuid(), record.run().pid())
            || local.causeOfEnd(record).map(it -> it.end() == End.ON_PURPOSE).orElse(true));
  }

  /** Whether the process of a record has exited, and libvirt has yet to say why. */
  boolean awaitsCauseOfEnd(GuestRecord record) {
    return !DomainStatus.isQemuOf(record.uuid(), record.run().pid())
        && local.causeOfEnd(record).isEmpty();
  }

  /**
   * Whether a guest's process has ended on this host, for another cause than a lost primary store.
   * It is possible that no daemon saw the process end. The end then counts if the delta lease under
   * which the guest ran is still valid, and if the guest has lost no lease in another store. That
   * is why the delta lease is checked after the process.
   */
  private boolean hasEnded(UUID guest, Run run) {
    return run.machine().equals(machine.id())
        && !DomainStatus.isQemuOf(guest, run.pid())
        && local.poll().stream().noneMatch(files -> files.uuid().equals(guest))
        && (local.endedOnPurpose(guest, run.pid())
            || local.endedWithStore(guest, run.pid())
            || (member().equals(Optional.of(run.member())) && !local.hasLostLeases(run.pid())));
  }

  private Duration checkInterval(Followed last) {
    return last.record().filter(this::hasJustArrived).isPresent() ? CHECK_AFTER_ARRIVAL : CHECK;
  }

  private boolean hasJustArrived(GuestRecord record) {
    return record.run().since().isAfter(context.clock().wallTime().minus(CHECK));
  }

  /**
   * Whether the storage has this record. Unless the guest has just arrived, a match with the last
   * poll of all records is enough, which is at most some seconds old.
   */
  private boolean isStored(GuestRecord record) {
    return (!hasJustArrived(record) && store.lastRead(record.uuid()).equals(Optional.of(record)))
        || store.isListed(record);
  }

  private void follow(Guest guest, GuestFiles files, List<RecordedLease> held, List<String> keys) {
    List<Boolean> haByAutostart =
        List.of(ha.isOn(guest.uuid(), false), ha.isOn(guest.uuid(), true));
    List<Object> outline =
        List.of(outlines.of(files), held, context.watchdog().protects(), haltOf(guest));
    List<Object> version = List.of(files.versionWithinOutline(), keys, haByAutostart);
    long now = context.clock().bootNanos();
    Optional<Followed> alike =
        Optional.ofNullable(followed.get(guest.uuid())).filter(it -> it.outline().equals(outline));
    Optional<Followed> same = alike.filter(it -> it.version().equals(version));
    if ((alike.isPresent() && pauses.isPaused(guest.uuid(), now))
        || same.filter(it -> now - it.at() < checkInterval(it).toNanos()).isPresent()) {
      return;
    }
    Optional<GuestRecord> record = Optional.empty();
    boolean isStale = alike.map(Followed::isStale).orElse(true);
    try {
      Optional<GuestRecord> unchanged = same.flatMap(Followed::record).filter(this::isStored);
      record = unchanged.isPresent() ? unchanged : keep(guest, false);
      isStale = false;
    } catch (ClusterKeyException e) {
      // The status reports the fault of the key. A guest without leases may run on another host, so
      // its record is not withdrawn.
      isStale = isStale && (held.isEmpty() || !withdraw(guest));
    } catch (IOException | RuntimeException e) {
      fault(guest, e);
    }
    followed.put(guest.uuid(), new Followed(outline, version, record, isStale, now));
  }

  /**
   * Saves on this host's own disk why guests have exited, because libvirt forgets that when it
   * restarts. Does not touch the storage, which may keep {@link #follow} from recording them.
   */
  void noteEnds() {
    for (GuestRecord record : written.values()) {
      boolean _ = !local.isListed(record) && isEndExplained(record);
    }
  }

  /**
   * While this host's leases are lost, kills the guests that other hosts are going to restart, but
   * that the loss does not stop because they hold no lease any more. Does not touch the storage.
   */
  void endLeftOvers() {
    List<GuestFiles> guests = local.poll();
    for (LossReport loss : context.restart().losses()) {
      if (loss.over().isEmpty()) {
        endLeftOvers(guests, loss);
      }
    }
  }

  private void endLeftOvers(List<GuestFiles> guests, LossReport loss) {
    List<LeaseSnapshot> leases = leases();
    for (GuestFiles guest : guests) {
      boolean wasTold =
          loss.holders().stream().anyMatch(holder -> holder.process().pid() == guest.pid());
      // The guest has given up its last leased disk, and the other hosts have not learned of it.
      boolean runsOn =
          Optional.ofNullable(written.get(guest.uuid()))
              .filter(record -> isOf(record, guest.pid()) && record.isWhole())
              .filter(
                  record ->
                      record.leases().stream()
                          .anyMatch(
                              lease ->
                                  lease.lockspace().equals(loss.lockspace())
                                      && loss.member().equals(Optional.of(record.ownerOf(lease)))))
              .filter(record -> record.guest().unfit().isEmpty())
              .isPresent();
      if (failsOver(guest.uuid(), guest.name())
          && runsOn
          && !wasTold
          && !guest.status().isSuspended()
          && StoreLives.held(leases, guest.pid()).isEmpty()) {
        local.kill(guest);
      }
    }
  }

  /**
   * Brings the record of a guest up to date, and returns the record that it has afterwards.
   *
   * @param hasNewLease whether libvirt is giving the guest a disk, which may be a new file at a
   *     path that the record knows
   */
  private Optional<GuestRecord> keep(Guest guest, boolean hasNewLease) throws IOException {
    synchronized (lock(guest.uuid())) {
      Optional<GuestRecord> stored = store.record(guest.uuid());
      // If the record was removed or replaced, this daemon still knows the history of the guest.
      Optional<GuestRecord> before =
          stored.or(() -> Optional.ofNullable(written.get(guest.uuid())));
      Optional<GuestFiles> found = files(guest);
      Optional<Member> me = member();
      if (found.isEmpty() || me.isEmpty()) {
        return stored;
      }
      GuestFiles files = found.get();
      if (before.isEmpty() && files.isHelper()) {
        return stored;
      }
      // A backup changes no disk, so a failover does not need the leases of its files.
      // The lease of a data file follows that of its image, and is no sign of a new disk.
      List<RecordedLease> leases =
          StoreLives.held(leases(), guest.pid()).stream()
              .filter(lease -> !files.status().backupFiles().contains(lease.disk()))
              .filter(lease -> !files.isDataFile(lease.disk()))
              .toList();
      boolean hasAll =
          !leases.isEmpty()
              && leases.stream().map(RecordedLease::disk).toList().containsAll(files.disks());
      Optional<GuestRecord> own = before.filter(record -> isOf(record, guest.pid()));
      Optional<GuestRecord> sameDisks = own.filter(it -> it.guest().disks().equals(files.disks()));
      // A guest that lacks some of its leases may run on another host, so its record is left alone.
      // The exception is a paused guest whose disks a snapshot has changed.
      if (!hasAll && (own.isEmpty() || sameDisks.isPresent() || files.status().migrates())) {
        return stored;
      }
      files.requireOrdinarySize();
      boolean isKnownRun =
          hasNewLease
              || startedWith.containsKey(guest)
              || own.filter(it -> it.run().end() == End.NONE).isPresent();
      if (!isKnownRun && !files.isGenuine(recordedArchive(files))) {
        fault(
            guest,
            "its process has none of the disks of its persistent definition open; if the guest is"
                + " transient, give it such a definition with \"virsh define\"");
        return stored;
      }
      ha.requireRead();
      Instant now = context.clock().wallTime();
      List<PathLinks> paths = pathsOf(guest, files.domain(), before);
      // The known identity of a CD is kept: a CD has no lease, and libvirt must not wait for a CD
      // whose storage hangs.
      List<DiskIdentity> known =
          own.map(it -> it.guest().identities()).orElse(List.of()).stream()
              .filter(it -> !hasNewLease || files.domain().media().contains(it.path()))
              .toList();
      List<DiskIdentity> identities =
          new DiskIdentities(leaseDirectory()).of(files.domain(), known);
      Function<Packing, GuestRecord> recordOf =
          packing ->
              new GuestRecord(
                  traits(files, before, paths, identities, packing),
                  new Run(
                      machine.id(),
                      machine.name(),
                      hasAll ? me.get() : own.orElseThrow().run().member(),
                      context.watchdog().protects(),
                      context.options().watchdogFireTimeout(),
                      guest.pid(),
                      before
                          .map(GuestRecord::run)
                          .filter(run -> run.machine().equals(machine.id()))
                          .map(Run::since)
                          .orElse(now),
                      sameDisks.map(it -> it.run().noted()).orElse(now),
                      files.status().isPaused(),
                      End.NONE,
                      haltOf(guest)),
                  hasAll ? leases : own.orElseThrow().leases(),
                  before.map(GuestRecord::restarts).orElse(List.of()),
                  false,
                  Optional.empty());
      Packing packing = storeIfChanged(files, stored, recordOf, hasAll);
      packing
          .fault()
          .ifPresentOrElse(
              fault -> fault(guest, "it has " + fault), () -> faults.remove(guest.uuid()));
      GuestRecord record = recordOf.apply(packing);
      attempts.clear(guest.uuid());
      written.put(guest.uuid(), record);
      wasWanted.put(guest.uuid(), record.guest().wanted());
      return Optional.of(record);
    }
  }

  /**
   * Writes the record of a guest, unless the storage has it already. The files are packed only if
   * that is needed, because a start calls this once for each disk.
   */
  private Packing storeIfChanged(
      GuestFiles files,
      Optional<GuestRecord> stored,
      Function<Packing, GuestRecord> recordOf,
      boolean hasAllLeases)
      throws IOException {
    List<Object> version = files.version();
    Packing last = packings.get(files.uuid());
    if (last != null
        && last.version().equals(version)
        && last.fault().isEmpty()
        && stored.equals(Optional.of(recordOf.apply(last)))) {
      return last;
    }
    archives.acquireUninterruptibly();
    long begunAt = context.clock().bootNanos();
    try {
      GuestFiles.Packed packed = files.pack(recordedArchive(files));
      Packing packing =
          new Packing(
              version, packed.archive().digest(), packed.fault(), packed.leftOut(), packed.unfit());
      if (!packing.leftOut().isEmpty()
          && (last == null || !last.leftOut().equals(packing.leftOut()))) {
        context.log().warn(ProblemText.sentence(incomplete(files.name(), packing)));
      }
      GuestRecord record = recordOf.apply(packing);
      if (!stored.equals(Optional.of(record))) {
        if (hasAllLeases) {
          local.runs(files);
        }
        store.keep(record, packed.archive());
      }
      packings.put(files.uuid(), packing);
      return packing;
    } finally {
      pauses.packed(files.uuid(), begunAt, context.clock().bootNanos());
      archives.release();
    }
  }

  private Optional<Halt> haltOf(Guest guest) {
    return Optional.ofNullable(local.halts().get(guest));
  }

  private GuestArchive recordedArchive(GuestFiles files) throws IOException {
    return store.kept(files.uuid()).map(GuestStore.Kept::archive).orElse(GuestArchive.EMPTY);
  }

  /**
   * Returns the symbolic links for the next record of a guest. The links of a path are resolved
   * only if the path is known to be new in this process, because an administrator has then just
   * given it to libvirt.
   */
  private List<PathLinks> pathsOf(Guest guest, Domain domain, Optional<GuestRecord> before)
      throws IOException {
    Optional<List<PathLinks>> atStart = Optional.ofNullable(startedWith.get(guest));
    Optional<List<PathLinks>> own =
        before.filter(record -> isOf(record, guest.pid())).map(record -> record.guest().paths());
    if (atStart.isEmpty() && own.isEmpty()) {
      // The guest has migrated here, or it is older than this daemon.
      return PathLinks.onlyKnown(domain, before.map(it -> it.guest().paths()).orElse(List.of()));
    }
    List<PathLinks> known =
        Stream.concat(atStart.stream(), own.stream()).flatMap(List::stream).toList();
    return PathLinks.ofRunning(
        domain, known, leaseDirectory(), QemuUser.owning(ConfigFiles.RUNNING_GUESTS));
  }

  private Traits traits(
      GuestFiles files,
      Optional<GuestRecord> before,
      List<PathLinks> paths,
      List<DiskIdentity> identities,
      Packing packing) {
    Optional<Definition.Local> defined = Definition.Local.of(files.name());
    Definition definition =
        before
            .map(record -> record.guest().definition())
            .orElse(Definition.UNKNOWN)
            .next(
                defined,
                files.autostart(),
                before.filter(it -> it.run().machine().equals(machine.id())).isPresent(),
                before.map(it -> it.run().since()).orElse(Instant.EPOCH))
            .afterUnplugging(
                before.map(it -> it.guest().disks()).orElse(List.of()),
                defined,
                files.status().domainXml());
    return new Traits(
        files.uuid(),
        files.name(),
        ha.isOn(files.uuid(), definition.autostart()) && !local.isSuspended(files),
        definition,
        files.memory(),
        files.disks(),
        files.domain().networkDisks(),
        files.below(),
        before.map(record -> record.leftFor(files.disks())).orElse(List.of()),
        identities,
        paths,
        packing.fault().orElseGet(() -> files.bound(config)),
        files.unfit().isEmpty() ? packing.unfit().orElse("") : files.unfit(),
        packing.digest());
  }

  /** See {@link Restarter.Site#replace}. */
  boolean replace(GuestRecord before, GuestRecord after) throws IOException {
    return replace(before, after, UnaryOperator.identity());
  }

  private boolean replace(GuestRecord before, GuestRecord after, UnaryOperator<GuestArchive> change)
      throws IOException {
    synchronized (lock(before.uuid())) {
      Optional<GuestStore.Kept> kept = store.kept(before.uuid());
      if (kept.isEmpty() && store.record(before.uuid()).isPresent()) {
        throw new IOException("its saved definition is damaged; start it by hand");
      }
      if (kept.filter(it -> it.record().equals(before)).isEmpty()) {
        return false;
      }
      GuestArchive archive = change.apply(kept.get().archive());
      // Packing takes time, in which the guest's next host may have written its record.
      if (!store.record(before.uuid()).equals(Optional.of(before))) {
        return false;
      }
      if (after.starter().isPresent()) {
        attempts.set(after.uuid());
      }
      store.keep(after, archive);
      if (after.starter().isEmpty()) {
        attempts.clear(after.uuid());
      }
      return true;
    }
  }

  /** Puts a record back that was replaced for a start which has failed after all. */
  void putBack(GuestStore.Kept lost) throws IOException {
    GuestRecord record = lost.record();
    synchronized (lock(record.uuid())) {
      if (GuestFiles.of(record.guest().name()).isEmpty()
          && store
              .record(record.uuid())
              .filter(
                  now -> !now.tried() && record.starter().equals(Optional.of(now.run().member())))
              .filter(now -> !now.isForgotten() && Restarter.follows(record, now.leases()))
              .isPresent()) {
        attempts.set(record.uuid());
        store.keep(record, lost.archive());
      }
    }
  }

  /** Whether failover takes care of a guest of this host. Does not touch the storage. */
  boolean failsOver(UUID guest, String name) {
    return Optional.ofNullable(wasWanted.get(guest))
        .orElseGet(() -> ha.isOn(guest, GuestFiles.hasAutostart(name)));
  }

  /**
   * The guests that had autostart enabled on their last host, and for which libvirt has not yet
   * enabled it on this host.
   */
  List<GuestRecord> unmarked() {
    return written.values().stream()
        .filter(it -> it.guest().autostart() && !it.guest().definition().hasAutostartThere())
        .filter(it -> Files.exists(GuestFiles.defined(it.guest().name())))
        .toList();
  }

  /**
   * One problem for each guest that has no failover because its record cannot be written, and one
   * for each guest with HA whose record lacks something.
   */
  List<Problem> problems() {
    Stream<Problem> incomplete =
        written.values().stream()
            .filter(GuestRecord::wantsFailover)
            .flatMap(
                record ->
                    Stream.ofNullable(packings.get(record.uuid()))
                        .filter(packing -> !packing.leftOut().isEmpty())
                        .map(packing -> incomplete(record.guest().name(), packing)));
    return Stream.concat(faults.values().stream(), incomplete)
        .sorted(Comparator.comparing(it -> it.get(Field.GUEST)))
        .toList();
  }

  private static Problem incomplete(String guest, Packing packing) {
    return ProblemKind.RECORD_INCOMPLETE
        .problem()
        .with(Field.GUEST, guest)
        .because(String.join("; ", packing.leftOut()));
  }

  private void fault(Guest guest, Exception why) {
    if (!(why instanceof ClusterKeyException)) { // A fault of the key is reported only once.
      fault(guest, Reason.of(why));
    }
  }

  private void fault(Guest guest, String why) {
    Problem problem =
        ProblemKind.DEFINITION_NOT_KEPT
            .problem()
            .with(Field.GUEST, guest.name())
            .with(Field.STORE, config.diskLeaseDir())
            .because(why);
    if (!problem.equals(faults.put(guest.uuid(), problem))) {
      context.log().warn(ProblemText.sentence(problem));
    }
  }

  private Object lock(UUID guest) {
    return locks.computeIfAbsent(guest, _ -> new Object());
  }

  private static Optional<GuestFiles> files(Guest guest) {
    return GuestFiles.of(guest.name())
        .filter(files -> files.uuid().equals(guest.uuid()) && files.pid() == guest.pid());
  }

  private boolean isOf(GuestRecord record, int pid) {
    return record.run().machine().equals(machine.id()) && record.run().pid() == pid;
  }

  /** The host id and generation of this host; empty unless its delta lease is valid. */
  Optional<Member> member() {
    return lives.primary().member();
  }

  private Map<Integer, List<LeaseSnapshot>> leasesByPid() {
    Map<Integer, List<LeaseSnapshot>> byPid = new HashMap<>();
    for (LeaseSnapshot lease : leases()) {
      lease.holders().stream()
          .map(LeaseSnapshot.Share::pid)
          .distinct()
          .forEach(pid -> byPid.computeIfAbsent(pid, _ -> new ArrayList<>()).add(lease));
    }
    return byPid;
  }

  private List<LeaseSnapshot> leases() {
    return context.manager().leases().snapshot().leases();
  }
}
