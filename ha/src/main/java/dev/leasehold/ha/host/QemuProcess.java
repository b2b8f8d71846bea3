// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.GuestProcess.History;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.QemuUid;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.Domain.Feature;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.Hardware;
import dev.leasehold.libvirt.domain.SnapshotList;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * A QEMU process of this host, as libvirt's files describe it.
 *
 * @param log is told of each file of the firmware state that is replaced
 */
record QemuProcess(GuestFiles files, LeaseholdConfig config, Consumer<String> log)
    implements GuestProcess {

  private DomainStatus status() {
    return files.status();
  }

  private Path leaseDirectory() {
    return Path.of(config.diskLeaseDir());
  }

  @Override
  public Guest guest() {
    return new Guest(files.uuid(), files.name(), files.pid());
  }

  @Override
  public RunId id() {
    return files.id();
  }

  @Override
  public boolean isStarting() {
    return status().isStarting();
  }

  @Override
  public boolean migrates() {
    return status().migrates();
  }

  @Override
  public boolean isArriving() {
    return status().is(DomainStatus.Operation.MIGRATION_IN);
  }

  @Override
  public boolean copiesStorage() {
    return status().job().copiesStorage();
  }

  @Override
  public boolean isRunning() {
    return status().isRunning();
  }

  @Override
  public boolean isPaused() {
    return status().isPaused();
  }

  @Override
  public boolean isSuspended() {
    return status().isSuspended();
  }

  @Override
  public boolean hasConnectedAgent() {
    return files.domain().has(Feature.CONNECTED_AGENT);
  }

  @Override
  public boolean hasFixedPort() {
    return files.domain().has(Feature.FIXED_PORT);
  }

  @Override
  public long memory() {
    return files.memory();
  }

  @Override
  public boolean hasFirmware() {
    return FirmwareState.isUsedBy(files.domain());
  }

  @Override
  public List<String> disks() {
    return files.disks();
  }

  @Override
  public List<String> backingImages() {
    return files.backingImages();
  }

  @Override
  public Hardware hardware() {
    return Hardware.of(status().domainXml());
  }

  /**
   * Leaves out the files of a backup and of the firmware, which are no disks of the guest, and the
   * external data files of qcow2 images, for which the leases of those images stand.
   */
  @Override
  public List<RecordedLease> neededForRestart(List<RecordedLease> held) {
    return held.stream()
        .filter(it -> !status().backupFiles().contains(it.disk()) && !files.isDataFile(it.disk()))
        .filter(it -> !status().sharedFirmware().contains(it.disk()))
        .toList();
  }

  @Override
  public boolean isHelper() {
    return files.isHelper();
  }

  /** The facts whose changes must be recorded at once ({@link GuestProcess#outline}). */
  record Outline(
      int pid,
      List<DomainDisk> disks,
      List<String> unidentifiedDisks,
      List<String> directories,
      List<String> backupFiles,
      List<Feature> features,
      boolean isSuspended,
      boolean autostart,
      Optional<Instant> definitionChanged) {}

  @Override
  public Object outline() {
    Domain domain = files.domain();
    return new Outline(
        files.pid(),
        domain.disks(),
        domain.unidentifiedDisks(),
        domain.directories(),
        status().backupFiles(),
        // The guest itself can open and close the channel of its agent.
        domain.features().stream().filter(it -> it != Feature.CONNECTED_AGENT).sorted().toList(),
        isSuspended(),
        files.autostart(),
        GuestFiles.changed(GuestFiles.defined(files.name())));
  }

  /** The facts whose changes may reach the guest's record later ({@link GuestProcess#details}). */
  record Details(
      GuestFiles files,
      List<FirmwareState.FileVersion> firmware,
      Optional<Instant> snapshotsChanged) {}

  /** Returns the guest's {@link Details} from the metadata of its files, without reading them. */
  @Override
  public Object details() {
    List<FirmwareState.FileVersion> firmware = FirmwareState.version(files.domain());
    return new Details(files, firmware, GuestFiles.changed(SnapshotList.directoryOf(files.name())));
  }

  @Override
  public Traits describe(History history) throws IOException {
    files.requireOrdinarySize();
    Optional<GuestRecord> before = history.before();
    // Only a disk that is being attached can be a new file. QEMU still has the old file of any
    // other path open, and libvirt must not wait for a CD whose storage hangs.
    List<DiskIdentity> known =
        before.filter(_ -> history.isSameProcess()).stream()
            .flatMap(it -> it.guest().identities().stream())
            .filter(it -> !history.newDisk().equals(Optional.of(it.path())))
            .toList();
    List<String> had = before.map(it -> it.guest().disks()).orElse(List.of());
    Definition definition =
        history
            .defined()
            .map(it -> afterUnplugging(history.definition(), had, it.xml(), status().domainXml()))
            .orElse(history.definition());
    List<DiskIdentity> leftOutMedia = before.map(this::leftOutMedia).orElse(List.of());
    List<String> leftOut = leftOutMedia.stream().map(DiskIdentity::path).toList();
    Stream<PathLinks> leftOutLinks =
        before.stream()
            .flatMap(it -> it.guest().paths().stream())
            .filter(it -> leftOut.contains(it.path()));
    List<DiskIdentity> identities = new DiskIdentities(leaseDirectory()).of(files.domain(), known);
    return new Traits(
        files.uuid(),
        files.name(),
        false,
        definition,
        files.memory(),
        disks(),
        GuestDisks.unprotected(files.domain(), config.localDisks()::declares),
        backingImages(),
        before.map(record -> record.leftFor(disks())).orElse(List.of()),
        Stream.concat(identities.stream(), leftOutMedia.stream()).toList(),
        Stream.concat(pathsOf(history).stream(), leftOutLinks).toList(),
        files.hostBinding(config),
        files.unfit(),
        0);
  }

  /**
   * Returns the media of the last record that this run may lack only because Leasehold has left
   * them out. The next record keeps them, so that a later failover can put them back.
   */
  private List<DiskIdentity> leftOutMedia(GuestRecord before) {
    List<DiskIdentity> gone =
        before.guest().identities().stream()
            .filter(it -> it.type().equals(DiskIdentity.MEDIUM))
            .filter(it -> !files.domain().paths().contains(it.path()))
            .toList();
    if (gone.isEmpty()) {
      return gone;
    }
    Optional<DomainXml> running =
        DomainXml.parse(status().domainXml().getBytes(StandardCharsets.UTF_8));
    return running.filter(DomainXml::hasLeftOutMedia).isPresent() ? gone : List.of();
  }

  /**
   * Returns a definition with the disks that are {@linkplain Definition#unplugged unplugged} from
   * now on. A snapshot or a block job puts another image into the drive of a disk, whereas a detach
   * removes the drive.
   *
   * @param had the disks of the guest's last record
   */
  static Definition afterUnplugging(
      Definition before, List<String> had, String definedXml, String runningXml) {
    Map<String, String> live = drivesIn(runningXml);
    List<String> unplugged = new ArrayList<>();
    for (Map.Entry<String, String> drive : drivesIn(definedXml).entrySet()) {
      String disk = drive.getValue();
      boolean hasLostDrive = had.contains(disk) && !live.containsKey(drive.getKey());
      if ((hasLostDrive || before.unplugged().contains(disk)) && !live.containsValue(disk)) {
        unplugged.add(disk);
      }
    }
    return before.withUnplugged(unplugged);
  }

  private static Map<String, String> drivesIn(String xml) {
    return DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8))
        .map(it -> it.pathsByDrive(ConfigFiles.RUNNING_GUESTS))
        .orElse(Map.of());
  }

  /**
   * Returns the symbolic links for the guest's next record. The links of a path are resolved only
   * if the path is known to be new in this process, because an administrator has then just given it
   * to libvirt.
   */
  private List<PathLinks> pathsOf(History history) throws IOException {
    List<PathLinks> recorded = history.before().map(it -> it.guest().paths()).orElse(List.of());
    if (history.linksAtStart().isEmpty() && !history.isSameProcess()) {
      // The guest has migrated here, or it is older than this daemon.
      return SymbolicLinks.onlyKnown(files.domain(), recorded);
    }
    List<PathLinks> known =
        Stream.concat(
                history.linksAtStart().orElse(List.of()).stream(),
                recorded.stream().filter(_ -> history.isSameProcess()))
            .toList();
    return new SymbolicLinks(leaseDirectory())
        .ofRunning(files.domain(), known, QemuUid.ofThisHost());
  }

  @Override
  public Packed pack(GuestArchive recorded, boolean withFirmware, Optional<String> parking)
      throws IOException {
    return files.pack(recorded, withFirmware, parking);
  }

  @Override
  public String images(String earlier) {
    return BackingFiles.lastRun(status()).orElse(earlier);
  }

  @Override
  public List<PathLinks> links(Optional<GuestRecord> last) throws LeaseFailure {
    SymbolicLinks finder = new SymbolicLinks(leaseDirectory());
    List<PathLinks> found = finder.of(files.domain(), List.of());
    List<PathLinks> recorded = last.map(it -> it.guest().paths()).orElse(List.of());
    Optional<String> refusal;
    try {
      refusal = finder.refusalOfStart(found, recorded, QemuUid.ofThisHost());
    } catch (IOException e) {
      refusal =
          Optional.of(
              "QEMU's user is not known: "
                  + Reason.of(e)
                  + "; the links in the guest's paths cannot be checked without it");
    }
    if (refusal.isPresent()) {
      throw LeaseFailure.unavailable(refusal.get());
    }
    // A recorded link may be missing on this host, and still be right on the guest's former host.
    Stream<PathLinks> present = found.stream().filter(it -> !it.links().isEmpty());
    return SymbolicLinks.onlyKnown(
        files.domain(), Stream.concat(present, recorded.stream()).toList());
  }

  @Override
  public Optional<String> foreignFile(List<byte[]> earlierRuns, List<GuestRecord> records)
      throws IOException {
    return files.foreignFile(earlierRuns, records, config);
  }

  @Override
  public Optional<String> foreignFileBelow(
      String image, List<PathLinks> recorded, List<GuestRecord> records) throws IOException {
    return files.foreignFileBelow(image, recorded, records, config);
  }

  @Override
  public boolean isAppliance() {
    return files.isAppliance();
  }

  @Override
  public List<GuestRecord> usersOf(String image, List<GuestRecord> records) {
    return new DiskAliases(leaseDirectory()).usersOf(image, records);
  }

  @Override
  public Optional<String> olderDisks(GuestRecord record) {
    return new DiskSuccession(record)
        .refusal(files.name(), files.domain())
        .or(() -> new DiskIdentities(leaseDirectory()).replacedBackingFile(record, files.domain()));
  }

  @Override
  public Optional<String> diskUnderAnotherPath(List<GuestRecord> records) {
    return new DiskAliases(leaseDirectory()).refusal(files.name(), files.domain(), records);
  }

  @Override
  public FirmwareFiles firmware(Optional<RecordWithArchive> recorded) throws IOException {
    return new FirmwareState(files.domain(), recorded, leaseDirectory(), log);
  }

  @Override
  public boolean isLocal() {
    return !disks().isEmpty() && GuestDisks.isLocal(files.domain(), config.localDisks());
  }
}
