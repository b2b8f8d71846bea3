// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.ha.ports.FirmwareChoice;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.GuestStarts;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FirmwareVersion;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.ha.recorder.ClusterReader;
import dev.leasehold.ha.recorder.GuestLedger;
import dev.leasehold.ha.recorder.RunRecorder;
import dev.leasehold.ha.recorder.StopRecorder;
import dev.leasehold.ha.rules.AutostartRules;
import dev.leasehold.ha.rules.Examination;
import dev.leasehold.ha.rules.FirmwareRules;
import dev.leasehold.ha.rules.RecordedLeases;
import dev.leasehold.ha.rules.StartPurpose;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;

/**
 * Checks each start of one guest on this host while libvirt waits for the guest's leases, whoever
 * has asked for that start. libvirt's calls arrive in the order of the methods. A {@link
 * LeaseFailure} refuses the start.
 *
 * <p>A record names a lease before the guest is granted that lease, so no guest writes to a disk
 * that its record does not list. Thread-safe; blocks on storage.
 */
public final class ProcessGate {
  /** How long a start waits for another host to record the guest's newest firmware state. */
  private static final Duration FIRMWARE_WAIT = Duration.ofSeconds(10);

  /** On slow storage, a start waits for so many further reads and writes of that host. */
  private static final int FIRMWARE_TRANSFERS = 20;

  private static final Duration FIRMWARE_POLL = Duration.ofMillis(250);

  private final Ports ports;
  private final Driver controller;
  private final Restarter restarter;
  private final LeftoverRemoval leftover;
  private final GuestLedger ledger;
  private final RunRecorder runs;
  private final ClusterReader cluster;
  private final DiskOwners owners;
  private final AtomicReference<Optional<String>> refusal = new AtomicReference<>(Optional.empty());

  /** What the gate needs of the guest's controller. No method blocks on shared storage. */
  public interface Driver {

    /** Says why Leasehold is starting the guest now; empty if it is not. */
    Optional<StartPurpose> startPurpose();

    /** Whether a person has asked this host to stop the guest. */
    boolean isStopOrdered();

    /** Returns the MiB that this host has left for the guest. */
    long room();

    /** Notes the end of the guest's last process now, if the scheduler has not seen it yet. */
    void catchUpBefore(Guest next);

    /** Notes that a process is the destination of a migration, so that the arrival is reported. */
    void expectArrival(Guest guest);
  }

  /** Creates the gate of a ledger's guest. */
  public ProcessGate(
      Ports ports,
      Driver controller,
      Restarter restarter,
      LeftoverRemoval leftover,
      GuestLedger ledger,
      RunRecorder runs,
      ClusterReader cluster) {
    this.ports = ports;
    this.controller = controller;
    this.restarter = restarter;
    this.leftover = leftover;
    this.ledger = ledger;
    this.runs = runs;
    this.cluster = cluster;
    this.owners = new DiskOwners(ports, cluster);
  }

  // ---- a new process ----

  /**
   * Refuses a process of libvirt's autostart, and admits any other. libvirt answers nobody until
   * its autostart has ended, so it must not wait for the store: the controller starts the guest
   * instead. A start that arrives before libvirt's first answer is an autostart.
   */
  public void admit(Guest guest) throws LeaseFailure {
    leftover.admit(guest);
    controller.catchUpBefore(guest);
    if (!ports.starts().hasLibvirtAnswered()) {
      AutostartRules.refuseLibvirtsStart(guest, ledger.note());
    } else if (!startsFor(StartPurpose.AUTOSTART)) {
      // A person or a failover has taken charge of the guest.
      ledger.change(it -> it.withAutostart(Optional.empty()));
    }
  }

  /** Whether no person has asked for this start. */
  private boolean isUnattended() {
    return ledger.note().restart().isPresent()
        || ledger.note().autostart().isPresent()
        || startsFor(StartPurpose.AFTER_OUTAGE);
  }

  private boolean startsFor(StartPurpose purpose) {
    return controller.startPurpose().equals(Optional.of(purpose));
  }

  /** Refuses a start by Leasehold that a stop has overtaken, before the guest can write. */
  private void requireNoStop(Guest guest) throws LeaseFailure {
    if (controller.startPurpose().isPresent() && controller.isStopOrdered()) {
      throw noted(
          LeaseFailure.unavailable(
              "guest %s is being stopped by \"leasehold stop\"".formatted(guest.name())));
    }
  }

  /**
   * Refuses a migration by Leasehold for which this host has no room. Its source has planned by
   * this host's offer, and other hosts may have planned by the same offer.
   */
  private void requireRoom(Guest guest, GuestProcess process, Optional<GuestRecord> last)
      throws LeaseFailure {
    if (last.flatMap(GuestRecord::wish).orElse(null) instanceof Wish.Migrate wish
        && !wish.mayOvercommit()
        && wish.host().equalsIgnoreCase(ports.hostName())) {
      refuseFor(
          new MemoryCapacity(controller.room(), List.of())
              .lacks(process.memory(), Optional.empty())
              .map(it ->
                  "host %s has no room for guest %s: %s"
                      .formatted(ports.hostName(), guest.name(), it.cause())));
    }
  }

  /**
   * Notes that a process is the destination of a migration. Call this after {@link #continues},
   * which reads the record that names the source. Does not block on shared storage.
   */
  public void arrives(Guest guest) {
    controller.expectArrival(guest);
    ports.definitions().forgetFirmwareChoice(guest.uuid());
  }

  /**
   * Announces the destination of a migration in the lease store, before its QEMU is executed. If it
   * ends before it has recorded the guest, every host then knows that the guest should run.
   */
  public void beforeArrival(Guest guest) throws LeaseFailure {
    admitArrivingFirmware(guest);
    RunId process = ports.processes().idOf(guest);
    ledger.change(it -> it.withRescue(Optional.of(process)));
    Instant now = ports.now();
    try {
      Member me =
          ports.cluster().member().orElseThrow(() -> new IOException("this host has not joined"));
      GuestRecord.Run arrival =
          new GuestRecord.Run(
              ports.machine(),
              ports.hostName(),
              me,
              ports.daemon().hasWatchdog(),
              ports.daemon().fireTimeout(),
              process,
              now,
              now,
              false,
              GuestRecord.End.NONE,
              Optional.empty(),
              true);
      ports.store().announceArrival(guest.uuid(), arrival);
    } catch (ClusterKeyException e) {
      // This host lacks the key, and its status says so.
    } catch (IOException e) {
      if (ledger.record().filter(GuestRecord::wantsFailover).isPresent()) {
        throw LeaseFailure.unavailable(
            "the migration of guest %s cannot be recorded for the other hosts in %s: %s; check the storage"
                .formatted(guest.name(), ports.settings().store(), Reason.of(e)));
      }
    }
  }

  /**
   * Returns the refusal of a process whose status file cannot be read. Whoever can write an image
   * can make that file invalid XML, by the name of a backing file. Does not block.
   */
  public LeaseFailure refuseUnchecked(Guest guest) {
    return noted(unreadableStatus(guest));
  }

  /** Returns the refusal of a process whose status file cannot be read. */
  public static LeaseFailure unreadableStatus(Guest guest) {
    return LeaseFailure.unavailable(
        "libvirt's status file of guest %s cannot be read, so its images cannot be checked%s"
            .formatted(guest.name(), GuestStarts.BEWARE_OF_HEADERS));
  }

  private LeaseFailure noted(LeaseFailure failure) {
    refusal.set(Optional.of(failure.message()));
    return failure;
  }

  /**
   * Returns and forgets why a start was last refused for its images or its definition. libvirt
   * sometimes drops that reason from its error.
   */
  Optional<String> takeRefusal() {
    return refusal.getAndSet(Optional.empty());
  }

  // ---- before it has leases ----

  /**
   * Refuses a boot or a restore that would open a file of this host or the disk of another guest,
   * and one by a definition that is older than the guest's record.
   */
  public void starts(Guest guest, GuestProcess process) throws LeaseFailure {
    try {
      checkStart(guest, process);
    } catch (LeaseFailure e) {
      throw noted(e);
    }
  }

  private void checkStart(Guest guest, GuestProcess process) throws LeaseFailure {
    Optional<GuestRecord> last;
    boolean isCopy;
    try {
      last = lastRecord(guest, process);
      refuseFor(process.diskUnderAnotherPath(withOtherGuests(last, guest)));
      // A guest of the same name is compared first, because its definition may just be outdated.
      isCopy =
          last.filter(it -> !it.guest().name().equals(guest.name())).isPresent()
              && runs.detectCopy(guest, process, last);
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the last definition of guest %s cannot be read in %s: %s; check the storage"
              .formatted(guest.name(), ports.settings().store(), Reason.of(e)));
    }
    runs.markStartChecked(guest.pid(), checkFiles(guest, process, last));
    owners.checkStart(process, last);
    if (last.isPresent() && !isCopy) {
      refuseFor(process.olderDisks(StopRecorder.afterPivot(last.get(), runs, ports)));
      refuseFor(olderHardware(last.get(), guest, process));
    }
  }

  /**
   * Refuses the destination of a migration, or the process of a revert to a snapshot, that would
   * open a file of this host. Also refuses a migration that would copy a disk onto that of another
   * guest.
   */
  public void continues(Guest guest, GuestProcess process) throws LeaseFailure {
    Optional<GuestRecord> last = ledger.record();
    // A revert keeps the leases of its guest, so it need not wait for a store that is away.
    if (!ports.cluster().isUnavailable()) {
      try {
        last = ledger.read();
      } catch (IOException e) {
        // An older record, or none, only allows fewer files.
      }
    }
    List<PathLinks> links = checkFiles(guest, process, last.filter(GuestRecord::hasRun));
    if (!process.migrates()) {
      // Like a boot, a revert uses this host's firmware files at once, even if it stays paused.
      runs.markStartChecked(guest.pid(), links);
    }
    if (process.isArriving()) {
      requireRoom(guest, process, last);
    }
    if (process.copiesStorage()) {
      owners.checkStart(process, last);
    }
  }

  private static void refuseFor(Optional<String> obstacle) throws LeaseFailure {
    if (obstacle.isPresent()) {
      throw LeaseFailure.unavailable(obstacle.get());
    }
  }

  /** Returns a guest's record, and the records of the other guests as they were last listed. */
  private List<GuestRecord> withOtherGuests(Optional<GuestRecord> own, Guest guest) {
    Stream<GuestRecord> others =
        cluster.last().stream()
            .flatMap(it -> it.facts().records().stream())
            .filter(it -> !it.uuid().equals(guest.uuid()));
    return Stream.concat(own.stream(), others).toList();
  }

  /**
   * Reads the guest's record. Disk leases need no key, so without one the guest starts unchecked.
   */
  private Optional<GuestRecord> lastRecord(Guest guest, GuestProcess process) throws IOException {
    String cause;
    try {
      Optional<GuestRecord> last = ledger.read();
      if (last.isPresent() || !ports.store().hasForeignKey(guest.uuid())) {
        return last.filter(GuestRecord::hasRun);
      }
      cause = "the record is sealed with another cluster key; see \"leasehold key\"";
    } catch (ClusterKeyException e) {
      cause = Reason.of(e);
    }
    String firmware =
        process.hasFirmware()
            ? ", and its UEFI variables or TPM state on this host may be old or empty"
            : "";
    ports.warn(
        "guest %s starts although its definition is not compared with its record%s: %s"
            .formatted(guest.name(), firmware, cause));
    return Optional.empty();
  }

  /**
   * Refuses a process that would get a file of this host through a planted link or a forged header.
   * libvirt has not given any file to QEMU's user yet.
   *
   * @return the symbolic links in the paths of the process
   */
  private List<PathLinks> checkFiles(Guest guest, GuestProcess process, Optional<GuestRecord> last)
      throws LeaseFailure {

    refuseForeignFiles(process, earlierRuns(last), withOtherGuests(last, guest));
    return process.links(ledger.note().restart().or(() -> last));
  }

  /** See {@link GuestProcess#foreignFile}. */
  public static void refuseForeignFiles(
      GuestProcess process, List<byte[]> earlierRuns, List<GuestRecord> records)
      throws LeaseFailure {
    try {
      refuseFor(process.foreignFile(earlierRuns, records));
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the backing files of guest %s cannot be checked: %s"
              .formatted(process.guest().name(), Reason.of(e)));
    }
  }

  /** Returns the definitions with which the guest is known to have run, as XML. */
  private List<byte[]> earlierRuns(Optional<GuestRecord> last) {
    List<byte[]> known = new ArrayList<>();
    ledger.note().outage().ifPresent(it -> known.add(it.images().getBytes(StandardCharsets.UTF_8)));
    if (last.isPresent() && !ports.cluster().isUnavailable()) {
      try {
        ledger.archive().xml(GuestArchive.RUNNING).ifPresent(known::add);
      } catch (IOException e) {
        // Without the archive the guest may only have fewer files.
      }
    }
    return known;
  }

  /**
   * Says why the start is refused if this host's definition has older hardware than the record.
   * There is no objection to a failover, which starts the guest as it ran, or to a process that has
   * the record's hardware, for example by {@code virsh create}.
   */
  private Optional<String> olderHardware(GuestRecord last, Guest guest, GuestProcess process) {
    Definition newest = last.guest().definition();
    if (ledger.note().restart().isPresent() || process.hardware().equals(newest.hardware())) {
      return Optional.empty();
    }
    return ports.definitions().find(guest.uuid(), guest.name()).flatMap(last::olderHardware);
  }

  // ---- with its leases, before QEMU is executed ----

  /**
   * Gives the guest its newest UEFI variables and TPM state, or refuses the start. swtpm runs
   * already, but reads its state only when QEMU tells it to.
   */
  public void beforeExec(Guest guest, GuestProcess process) throws LeaseFailure {
    requireNoStop(guest);
    if (ledger.note().restart().isPresent()) {
      requireNextVersions(guest);
    }
    // A restart installs the state before it calls libvirt. Once that restart is given up, the
    // files may be removed, and the record may get newer state.
    boolean isInstalled = ledger.note().restart().isPresent() && restarter.awaitsRestart();
    if (process.hasFirmware() && !isInstalled) {
      try {
        installFirmware(guest, process);
      } catch (IOException e) {
        throw LeaseFailure.unavailable(
            ("guest %s does not get its newest UEFI variables or TPM state: %s; fix that. To"
                 + " discard that state, and start it with what this host has, which may be older"
                 + " or empty, first run: leasehold guests %s --firmware local")
                .formatted(guest.name(), Reason.of(e), ShellWord.of(guest.name())));
      }
    }
    if (process.hasFirmware()) {
      noteFirmwareUse(process);
    }
  }

  private void noteFirmwareUse(GuestProcess process) {
    try {
      List<FirmwareFiles.Copy> files = process.firmware(Optional.empty()).copies();
      ports.definitions().firmwareNotes().noteUse(process.guest(), files);
    } catch (IOException e) {
      // The use is noted again when the guest is recorded.
    }
  }

  /** Refuses a migration that would overwrite UEFI variables which somebody has placed here. */
  private void admitArrivingFirmware(Guest guest) throws LeaseFailure {
    Optional<GuestProcess> process =
        ports.processes().find(guest).filter(GuestProcess::hasFirmware);
    if (process.isEmpty()) {
      return;
    }
    try {
      PlacedFirmware placed =
          PlacedFirmware.among(process.get().firmware(Optional.empty()), guest.uuid(), ports);
      if (placed.obstacleToArrival(guest.name(), ports.hostName()).isPresent()) {
        // Only now is the record read. It may have that content, or show that the file is shared.
        FirmwareFiles files = process.get().firmware(ports.store().kept(guest.uuid()));
        placed = PlacedFirmware.among(files, guest.uuid(), ports);
      }
      Optional<String> obstacle = placed.obstacleToArrival(guest.name(), ports.hostName());
      if (obstacle.isPresent()) {
        throw LeaseFailure.unavailable(obstacle.get() + placed.keepBeforeRefusal());
      }
      placed.keepBeforeArrival(guest.name(), ports.now()).ifPresent(ports::warn);
    } catch (ClusterKeyException e) {
      // A host without the key does not watch over firmware state, and its status says so.
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the firmware state of guest %s on host %s cannot be compared with its record: %s; check the storage"
              .formatted(guest.name(), ports.hostName(), Reason.of(e)));
    }
    noteFirmwareUse(process.get());
  }

  private void installFirmware(Guest guest, GuestProcess process) throws IOException, LeaseFailure {
    Optional<LastWriter> writer = ledger.lastWriter(ports.leasesOf(guest.pid()));
    // Nobody has chosen to discard the state of a run that began after the choice.
    Optional<FirmwareChoice> choice =
        ports
            .definitions()
            .firmwareChoice(guest.uuid(), writer.map(LastWriter::since).orElse(Instant.EPOCH))
            .filter(_ -> !isUnattended());
    if (choice.equals(Optional.of(FirmwareChoice.LOCAL))) {
      ports.warn(
          "guest %s starts with this host's UEFI variables and TPM state, as an administrator has chosen"
              .formatted(guest.name()));
      return;
    }
    long begun = ports.nanos();
    while (true) {
      // This host's own save of the state may still be under way.
      Optional<RecordWithArchive> stored;
      Examination.RecordFile file;
      try {
        stored = ledger.exclusively(() -> ports.store().kept(guest.uuid()));
        file = ledger.fileOf(stored.map(RecordWithArchive::record));
      } catch (ClusterKeyException e) {
        stored = Optional.empty();
        file = Examination.RecordFile.LOCKED;
      }
      if (file == Examination.RecordFile.LOCKED) {
        requireOwnFirmware(guest, process, writer);
        return;
      }
      Optional<RecordWithArchive> kept = stored.filter(it -> it.record().hasRun());
      Optional<GuestRecord> record = kept.map(RecordWithArchive::record);
      if (runs.detectCopy(guest, process, record)) {
        return;
      }
      FirmwareFiles files = process.firmware(kept);
      PlacedFirmware placed = PlacedFirmware.among(files, guest.uuid(), ports);
      switch (rules(guest, record, file == Examination.RecordFile.REFUSED, writer, placed, choice)
          .evaluate()) {
        case FirmwareRules.Start start -> {
          // If the guest has only just ended on this host, its last firmware state may be only in
          // the files that are held open. "--firmware recorded" asks for the record's state.
          GuestArchive newest =
              kept.isPresent() && !choice.equals(Optional.of(FirmwareChoice.RECORDED))
                  ? runs.heldFirmware().save(kept.get(), start.fromRecord())
                  : kept.map(RecordWithArchive::archive).orElse(GuestArchive.EMPTY);
          files.restore(newest, start.fromRecord());
          return;
        }
        case FirmwareRules.Refusal refusal -> {
          Duration limit = ports.cluster().extended(FIRMWARE_WAIT, FIRMWARE_TRANSFERS);
          if (!refusal.mayPass() || ports.nanos() - begun >= limit.toNanos()) {
            throw noted(LeaseFailure.unavailable(refusal.message() + placed.keepBeforeRefusal()));
          }
          ports.tasks().sleep(FIRMWARE_POLL);
        }
      }
    }
  }

  private void requireOwnFirmware(Guest guest, GuestProcess process, Optional<LastWriter> writer)
      throws IOException, LeaseFailure {
    List<FirmwareFiles.Copy> copies = process.firmware(Optional.empty()).copies();
    if (FirmwareRules.withoutKey(guest.name(), ports.hostName(), writer, copies)
        instanceof FirmwareRules.Refusal refused) {
      throw noted(LeaseFailure.unavailable(refused.message()));
    }
  }

  private FirmwareRules rules(
      Guest guest,
      Optional<GuestRecord> record,
      boolean isUnreadable,
      Optional<LastWriter> writer,
      PlacedFirmware placed,
      Optional<FirmwareChoice> choice) {
    Optional<GuestNote.Ending> ending = ledger.note().ending();
    Optional<FirmwareVersion> version =
        record
            .map(GuestRecord::firmwareVersion)
            .map(it ->
                it.machine().equals(ports.machine()) ? StopRecorder.untilExit(it, ending) : it);
    boolean mayBeRecorded =
        record
            .flatMap(it -> cluster.snapshot().map(hosts -> hosts.mayRecordFirmware(it)))
            .orElse(true);
    Optional<Instant> defined =
        ports.definitions().find(guest.uuid(), guest.name()).map(Definition.Local::written);
    return new FirmwareRules(
        guest.name(),
        ports.settings(),
        version,
        record.filter(FirmwareRules::mayHaveMovedOn).isPresent(),
        isUnreadable,
        mayBeRecorded,
        writer,
        placed.files().copies(),
        placed.kinds(),
        defined,
        ports.booted(),
        choice);
  }

  /** Refuses a restart if the guest may have run since it was found lost. */
  private void requireNextVersions(Guest guest) throws LeaseFailure {
    List<RecordedLease> held = ports.leasesOf(guest.pid());
    if (ledger.note().restart().filter(it -> !RecordedLeases.follow(it, held)).isPresent()) {
      throw refuseRestart(
          "somebody else has had a disk of guest %s since it was lost".formatted(guest.name()));
    }
  }

  private LeaseFailure refuseRestart(String cause) {
    ledger.change(it -> it.withRestart(Optional.empty()));
    return LeaseFailure.unavailable(
        cause + "; if it should run, \"leasehold why\" says how to start it");
  }

  // ---- before its CPUs run, and at each new disk ----

  /**
   * Writes a new exclusive disk into the guest's record. Refuses the disk if that fails, if the
   * disk belongs to another guest, or if its header names a file of this host.
   */
  public void onAcquired(Guest guest, String disk) throws LeaseFailure {
    if (NetworkDisks.isStandIn(disk)) {
      return; // Records list only real disks.
    }
    if (ledger.note().restart().isPresent()
        && ports.processes().find(guest).filter(GuestProcess::migrates).isEmpty()) {
      requireNextVersions(guest);
      requireStillLost(guest);
    }
    Optional<GuestProcess> process = ports.processes().find(guest);
    if (process.isPresent() && !process.get().migrates()) {
      checkNewImage(guest, process.get(), disk);
      owners.checkAcquired(process.get(), disk, ledger.record());
    }
    record(guest, disk);
    // A delta lease may have expired meanwhile, and another host may have read the old record.
    if (ports.cluster().member().isEmpty()) {
      throw LeaseFailure.unavailable(
          "disk %s cannot be recorded for the other hosts, because this host has lost the lease store %s; try again when it has joined there"
              .formatted(disk, ports.settings().store()));
    }
    ledger.change(GuestNote::running);
    ports.definitions().forgetFirmwareChoice(guest.uuid());
  }

  private void checkNewImage(Guest guest, GuestProcess process, String disk) throws LeaseFailure {
    Optional<GuestRecord> own = ledger.record();
    List<PathLinks> links = own.map(it -> it.guest().paths()).orElse(List.of());
    try {
      refuseFor(process.foreignFileBelow(disk, links, withOtherGuests(own, guest)));
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the backing files of disk %s cannot be checked: %s; check its storage"
              .formatted(disk, Reason.of(e)));
    }
  }

  /**
   * Refuses a restart that the guest's record no longer calls for. On slow storage a restart takes
   * so long that the guest's former host can come back meanwhile, and record how the run has ended.
   */
  private void requireStillLost(Guest guest) throws LeaseFailure {
    Optional<GuestRecord> stored;
    try {
      stored = ports.cluster().isUnavailable() ? Optional.empty() : ledger.read();
    } catch (IOException e) {
      return; // The record is read again when it is written, and that reports the failure.
    }
    if (stored.filter(GuestRecord::isForgotten).isPresent()) {
      throw refuseRestart(
          "guest %s was forgotten while it was being restarted".formatted(guest.name()));
    }
    if (stored
        .flatMap(now -> ledger.note().restart().filter(it -> isOutdatedBy(it, now)))
        .isPresent()) {
      throw refuseRestart(
          "the former host of guest %s has recorded its stop or newer firmware state during the restart"
              .formatted(guest.name()));
    }
  }

  private boolean isOutdatedBy(GuestRecord begun, GuestRecord now) {
    GuestRecord.End end = now.run().end();
    boolean hasEnded = end != begun.run().end();
    // A host that has lost its lease records the guest's last firmware state, but no end.
    boolean isOfOtherHost =
        now.firmware().filter(it -> !it.machine().equals(ports.machine())).isPresent();
    boolean hasNewFirmware =
        !now.firmwareVersion().written().equals(begun.firmwareVersion().written());
    return now.isOf(begun.run().machine(), begun.run().id())
        && ((hasEnded && (end == GuestRecord.End.ON_PURPOSE || end == GuestRecord.End.UNKNOWN))
            || (hasNewFirmware && (hasEnded || isOfOtherHost)));
  }

  private void record(Guest guest, String disk) throws LeaseFailure {
    try {
      if (runs.keep(guest, Optional.of(disk))
          .filter(it -> it.isOf(ports.machine(), ports.processes().idOf(guest)))
          .isPresent()) {
        ledger.change(it -> it.withRestart(Optional.empty()));
      }
    } catch (IOException e) {
      runs.fail(guest, e);
      if (!runs.withdraw(guest)) {
        throw LeaseFailure.unavailable(
            "disk %s cannot be recorded for the other hosts in %s: %s; check the storage"
                .formatted(disk, ports.settings().store(), Reason.of(e)));
      }
    }
  }
}
