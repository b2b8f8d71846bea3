// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.QemuUid;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.Domain.Feature;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.SnapshotList;
import dev.leasehold.libvirt.domain.TrustedDefinitions;
import dev.leasehold.libvirt.domain.TrustedDefinitions.Vetted;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.linux.ProcFile;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * A guest with a process on this host, as libvirt's files describe it (docs/spec/libvirt-lockd.md
 * 7.4, 7.6).
 *
 * @param name the guest's name, which is also that of its files
 */
public record GuestFiles(String name, DomainStatus status, RunId id) {

  /** Where libvirt keeps definitions. */
  public static final Path DEFINITIONS = ConfigFiles.LIBVIRT.resolve("qemu");

  /** The directory that has a link for each guest with autostart enabled. */
  public static final Path AUTOSTART = DEFINITIONS.resolve("autostart");

  /**
   * A guest with a longer status file gets no record, because the vetting of that file needs many
   * times its size.
   */
  private static final int MAX_DEFINITION_BYTES = 1 << 20;

  /** A definition with more paths gets no record, because each of them is searched for links. */
  private static final int MAX_PATHS = 2000;

  private static final String XML = ".xml";

  private static final DiskFacts FACTS = new DiskFacts();

  /** The directories in which libvirt keeps the files of {@code <nvram>} and {@code <varstore>}. */
  static final List<Path> VARIABLES =
      List.of(Path.of("/var/lib/libvirt/qemu/nvram"), Path.of("/var/lib/libvirt/qemu/varstore"));

  /** Describes the process of a status file, and asks the kernel for its start time. */
  public GuestFiles(String name, DomainStatus status) {
    this(name, status, idOf(status.pid()));
  }

  static RunId idOf(int pid) {
    return new RunId(pid, ProcFile.startTicks(pid).orElse(0));
  }

  /** Returns the guest with this name, if it has a process. */
  public static Optional<GuestFiles> of(String name) {
    return DomainStatus.read(ConfigFiles.RUNNING_GUESTS, name)
        .map(status -> new GuestFiles(name, status))
        .filter(GuestFiles::isAlive);
  }

  /** Returns a guest if it still has this very process. */
  static Optional<GuestFiles> ofProcess(Guest guest) {
    return of(guest.name()).filter(it -> it.uuid().equals(guest.uuid()) && it.pid() == guest.pid());
  }

  /** The guest's UUID. */
  public UUID uuid() {
    return domain().uuid();
  }

  /** The process id of the guest's QEMU. */
  public int pid() {
    return status.pid();
  }

  /** The definition that the guest runs with. */
  public Domain domain() {
    return status.domain();
  }

  /** Parses a definition from a {@link GuestArchive}; empty if it is no definition of a guest. */
  public static Optional<Domain> parse(byte[] xml) {
    return Domain.parse(new String(xml, StandardCharsets.UTF_8), DEFINITIONS);
  }

  /** Returns the path of a guest's definition, whether the file exists or not. */
  public static Path defined(String name) {
    return DEFINITIONS.resolve(name + XML);
  }

  /** The UUID of the guest that is defined under a name. */
  public static Optional<UUID> uuidOf(String name) {
    return definitionOf(name).map(Domain::uuid);
  }

  /** Whether this host defines a guest, under whichever name. Parses all definitions. */
  public static boolean isDefined(UUID guest) {
    return LibvirtFiles.names(DEFINITIONS).stream()
        .anyMatch(name -> uuidOf(name).equals(Optional.of(guest)));
  }

  /** Returns the definition of the named guest, if there is one that this user may read. */
  public static Optional<Domain> definitionOf(String name) {
    return Domain.read(DEFINITIONS, name);
  }

  /** Returns the exclusive disks of the named guest, according to its definition on this host. */
  public static List<String> definedDisks(String name) {
    return definitionOf(name)
        .or(() -> Domain.read(ConfigFiles.RUNNING_GUESTS, name))
        .map(GuestDisks::exclusive)
        .orElse(List.of());
  }

  /** Returns when libvirt last wrote the status file of the named guest. */
  public static Optional<Instant> noted(String name) {
    return LibvirtFiles.written(ConfigFiles.RUNNING_GUESTS, name);
  }

  /** When a file was changed last, if it is there. */
  public static Optional<Instant> changed(Path file) {
    return Optional.ofNullable(file.getParent())
        .flatMap(directory -> LibvirtFiles.changed(directory, String.valueOf(file.getFileName())));
  }

  /** Whether the guest's process still exists. */
  public boolean isAlive() {
    return Files.exists(ProcFile.of(pid()));
  }

  /** Whether the guest has autostart enabled. */
  public boolean autostart() {
    return hasAutostart(name);
  }

  /** Whether the named guest, which need not be running, has autostart enabled. */
  public static boolean hasAutostart(String name) {
    return Files.exists(AUTOSTART.resolve(name + XML), LinkOption.NOFOLLOW_LINKS);
  }

  /** The disks that the guest alone writes to, without the targets of block jobs. */
  public List<String> disks() {
    return GuestDisks.exclusive(domain());
  }

  /** Whether a path is the external data file of one of the guest's disks. */
  public boolean isDataFile(String path) {
    return domain().disks().stream().anyMatch(disk -> disk.dataFiles().contains(path));
  }

  /** The backing files of the {@link #disks}. */
  public List<String> backingImages() {
    return GuestDisks.belowExclusive(domain());
  }

  /**
   * Returns the guest's memory in MiB, or 0 if it uses huge pages. Those are reserved in advance,
   * and libvirt refuses a guest for which there are too few.
   */
  public long memory() {
    return memoryOf(domain());
  }

  static long memoryOf(Domain domain) {
    return domain.has(Feature.HUGE_PAGES) ? 0 : domain.memoryKiB() / 1024;
  }

  /**
   * Names what binds the guest to this host, such as a local disk; empty if nothing does. libvirt
   * would not always refuse such a guest elsewhere, where the same path or address may be something
   * else. Blocks for as long as the disks' storage does.
   */
  public String hostBinding(LeaseholdConfig config) {
    return hostBinding(domain(), config);
  }

  /** Like {@link #hostBinding(LeaseholdConfig)}, for any definition. */
  static String hostBinding(Domain domain, LeaseholdConfig config) {
    if (domain.has(Feature.HOST_DEVICE)) {
      return "a device of the host";
    }
    if (domain.has(Feature.HOST_TPM)) {
      return "a TPM of the host";
    }
    if (domain.has(Feature.EXTERNAL_VIRTIOFS)) {
      return "a directory from a virtiofsd that libvirt does not run";
    }
    Optional<String> servedHere =
        Stream.concat(
                GuestDisks.exclusive(domain).stream().filter(NetworkDisks::isLocalExport),
                domain.unidentifiedDisks().stream().filter(config.localDisks()::declares))
            .findFirst();
    if (servedHere.isPresent()) {
      return "the local disk " + servedHere.get();
    }
    boolean isCluster =
        isDevice(config.diskLeaseDir()) || Sharing.ofFile(config.diskLeaseDir()) != Sharing.LOCAL;
    Optional<String> variables = domain.nvram().map(Path::toString);
    for (String disk : DiskIdentities.dataOf(domain)) {
      if (variables.equals(Optional.of(disk))) {
        continue;
      }
      if (config.localDisks().isLocal(disk)
          || (isDevice(disk)
              ? FACTS.key(disk).isEmpty()
              : isCluster && Sharing.ofFile(disk) == Sharing.LOCAL)) {
        return (domain.directories().contains(disk) ? "the local directory " : "the local disk ")
            + disk;
      }
    }
    return uncopiedVariables(domain).map(it -> "UEFI variables in the local file " + it).orElse("");
  }

  /**
   * Says why the guest's definition might not name the images with its current data; empty if it
   * does name them.
   */
  public Optional<UnfitReason> unfit() {
    if (domain().has(Feature.MIRROR)) {
      return Optional.of(UnfitReason.IN_BLOCK_JOB);
    }
    return Optional.of(UnfitReason.ofDisk("it has a transient disk"))
        .filter(_ -> domain().has(Feature.TRANSIENT_DISK));
  }

  /**
   * Whether the guest is the transient helper of a program, such as the appliance of libguestfs.
   * Such a guest is of no use without that program, so it gets no record and no failover.
   */
  public boolean isHelper() {
    return domain().has(Feature.ONE_SHOT) && !Files.exists(defined(name));
  }

  private static boolean isDevice(String disk) {
    try {
      return Files.readAttributes(Path.of(disk), BasicFileAttributes.class).isOther();
    } catch (IOException e) {
      return false;
    }
  }

  /** The file with the UEFI variables of a definition, if it is in libvirt's own directory. */
  public static Optional<Path> variables(Domain domain) {
    return domain
        .nvram()
        .filter(path -> VARIABLES.stream().anyMatch(it -> it.equals(path.getParent())));
  }

  /** The file with the UEFI variables, if it is local but outside libvirt's directory. */
  static Optional<Path> uncopiedVariables(Domain domain) {
    return domain
        .nvram()
        .filter(
            it -> variables(domain).isEmpty() && Sharing.ofFile(it.toString()) == Sharing.LOCAL);
  }

  /**
   * Whether a migration would keep all snapshots of the guest, if its record carried their list.
   */
  public boolean canParkSnapshots() {
    RecordedSnapshots all = RecordedSnapshots.of(SnapshotList.directoryOf(name), it -> it);
    return all.leftOut().isEmpty() && !all.kept().reachesIntoVariables();
  }

  /**
   * Puts this guest's definitions, its snapshots and its {@link FirmwareState} into an archive. The
   * definitions are vetted by {@link TrustedDefinitions} first.
   *
   * @param recorded the archive in the guest's sealed record; empty if it has none
   * @param withFirmware see {@link GuestProcess#pack}
   * @param parkingRequest see {@link GuestProcess#pack}
   */
  public GuestProcess.Packed pack(
      GuestArchive recorded, boolean withFirmware, Optional<String> parkingRequest)
      throws IOException {
    Optional<Persistent> persistent = persistent();
    TrustedDefinitions trusted =
        new TrustedDefinitions(
            persistent.flatMap(it -> it.xml),
            recorded.xml(GuestArchive.RUNNING).flatMap(DomainXml::parse));
    // libvirt 9.0 keeps the directory of status files for root, but not that of the snapshots.
    Vetted running =
        QemuUid.owning(ConfigFiles.RUNNING_GUESTS).isPresent()
            ? trusted.vet(runningXml())
            : new Vetted(runningXml(), Optional.empty());
    boolean areForgeable = QemuUid.ofThisHost().isPresent();
    Optional<String> parking = recorded.parking();
    RecordedSnapshots snapshots =
        parking.isPresent()
            ? new RecordedSnapshots(recorded.snapshots(), List.of())
            : RecordedSnapshots.of(
                SnapshotList.directoryOf(name),
                listed -> areForgeable ? trusted.vet(listed) : listed);
    String xml = running.xml().indentedText();
    Map<String, byte[]> parts = new HashMap<>();
    parts.put(GuestArchive.RUNNING, xml.getBytes(StandardCharsets.UTF_8));
    persistent.ifPresent(defined -> parts.put(GuestArchive.DEFINED, defined.bytes));
    if (!snapshots.kept().snapshots().isEmpty()) {
      parts.put(GuestArchive.SNAPSHOTS, snapshots.kept().toBytes());
    }
    parkingRequest
        .or(() -> parking)
        .filter(_ -> snapshots.leftOut().isEmpty())
        .ifPresent(it -> parts.put(GuestArchive.PARKED, it.getBytes(StandardCharsets.UTF_8)));
    List<String> leftOut = snapshots.leftOut().stream().map(GuestFiles::oneLine).toList();
    if (!leftOut.isEmpty()) {
      parts.put(GuestArchive.LEFT_OUT, String.join("\n", leftOut).getBytes(StandardCharsets.UTF_8));
    }
    Optional<UnfitReason> unfit = running.unfit().map(GuestFiles::oneLine).map(UnfitReason::ofDisk);
    Domain vetted =
        running.xml().interpret(ConfigFiles.RUNNING_GUESTS).orElseThrow(this::unreadable);
    List<FirmwareFile> files = withFirmware ? FirmwareFile.of(vetted) : List.of();
    try {
      FirmwareState.Saved saved =
          FirmwareState.read(files, own -> recorded.firmwareWith(together(parts, own)));
      return new GuestProcess.Packed(
          saved.archive(), saved.written(), Optional.empty(), leftOut, unfit);
    } catch (IOException e) {
      Optional<String> fault = Optional.of(String.valueOf(e.getMessage()));
      return new GuestProcess.Packed(
          recorded.firmwareWith(together(parts, Map.of())), Map.of(), fault, leftOut, unfit);
    }
  }

  private static Map<String, InputStream> together(
      Map<String, byte[]> definitions, Map<String, InputStream> firmware) {
    Map<String, InputStream> parts = new HashMap<>(firmware);
    definitions.forEach((part, xml) -> parts.put(part, new ByteArrayInputStream(xml)));
    return parts;
  }

  /**
   * Shortens a message and replaces its control characters, because it may quote a forged status
   * file.
   */
  static String oneLine(String clause) {
    return clause.substring(0, Math.min(clause.length(), 500)).replaceAll("\\p{Cc}", "?");
  }

  /** See {@link GuestProcess#foreignFile}. */
  Optional<String> foreignFile(
      List<byte[]> earlierRuns, List<GuestRecord> records, LeaseholdConfig config)
      throws IOException {
    List<DomainXml> ran = earlierRuns.stream().flatMap(it -> DomainXml.parse(it).stream()).toList();
    SymbolicLinks links = new SymbolicLinks(Path.of(config.diskLeaseDir()));
    return new BackingFiles(links)
        .refusal(
            runningXml(),
            persistent().flatMap(it -> it.xml),
            ran,
            records,
            mayBeForged(links, config));
  }

  /** See {@link dev.leasehold.ha.ports.GuestProcess#foreignFileBelow}. */
  Optional<String> foreignFileBelow(
      String image, List<PathLinks> recorded, List<GuestRecord> records, LeaseholdConfig config)
      throws IOException {
    if (!image.startsWith("/") || GuestDisks.images(domain()).contains(image)) {
      return Optional.empty();
    }
    DomainXml running = runningXml();
    Optional<DomainXml> defined = persistent().flatMap(it -> it.xml);
    boolean isOverlay = status.is(DomainStatus.Operation.SNAPSHOT);
    List<DomainXml.Image> chain = BackingFiles.chainOfNewImage(image, isOverlay, running, defined);
    SymbolicLinks links = new SymbolicLinks(Path.of(config.diskLeaseDir()));
    Optional<String> refusal =
        new BackingFiles(links)
            .refusalOfNewImage(chain, running, defined, records, mayBeForged(links, config));
    return refusal.isPresent()
        ? refusal
        : links.refusalOfStart(links.below(chain), recorded, QemuUid.ofThisHost());
  }

  private static Predicate<String> mayBeForged(SymbolicLinks links, LeaseholdConfig config) {
    return image -> !config.localDisks().isLocal(image) && !links.isOnOwnDisk(image);
  }

  /** Whether the guest is the appliance of a libguestfs program, such as guestfish. */
  boolean isAppliance() {
    return isHelper() && Domain.isApplianceName(name);
  }

  /** Fails for a status file whose examination would hold up the records of the other guests. */
  public void requireOrdinarySize() throws IOException {
    if (status.length() > MAX_DEFINITION_BYTES || domain().paths().size() > MAX_PATHS) {
      throw new IOException(
          "its status file has more than 1 MiB or %d paths; shorten its backing chains"
              .formatted(MAX_PATHS));
    }
  }

  private DomainXml runningXml() throws IOException {
    requireOrdinarySize();
    return DomainXml.parse(status.domainXml().getBytes(StandardCharsets.UTF_8))
        .filter(
            xml -> xml.interpret(ConfigFiles.RUNNING_GUESTS).filter(this::isThisGuest).isPresent())
        .orElseThrow(this::unreadable);
  }

  /**
   * Whether a definition equals the parsed one of this guest. A forged status file can contain two
   * definitions, so the text that is cut out of it may differ from the parsed one.
   */
  private boolean isThisGuest(Domain definition) {
    return definition.equals(domain()) && definition.name().equals(name);
  }

  private IOException unreadable() {
    return new IOException(
        "libvirt's status file of it in %s is not as libvirt writes it; find out who has changed it"
            .formatted(ConfigFiles.RUNNING_GUESTS));
  }

  /** The file of a persistent definition, which is parsed once. */
  private static final class Persistent {
    final byte[] bytes;

    /** Empty if the file is no definition. */
    final Optional<DomainXml> xml;

    Persistent(byte[] bytes) {
      this.bytes = bytes;
      this.xml = DomainXml.parse(bytes);
    }
  }

  /** Reads the persistent definition of this guest; empty if the guest is transient. */
  private Optional<Persistent> persistent() throws IOException {
    Persistent file;
    try (InputStream in = Files.newInputStream(defined(name))) {
      file = new Persistent(in.readNBytes(GuestArchive.MAX_XML_BYTES + 1));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    }
    if (file.xml
        .flatMap(it -> it.interpret(DEFINITIONS))
        .filter(it -> !it.uuid().equals(uuid()))
        .isPresent()) {
      throw unreadable();
    }
    return Optional.of(file);
  }
}
