// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.ha.ports.FirmwareChoice;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.FirmwareNotes;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Namesake;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.DirectoryChanges;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.SnapshotList;
import dev.leasehold.linux.Threads;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** The persistent definitions of this host's libvirt, which only root can write. Thread-safe. */
public final class DefinitionFiles implements LocalDefinitions {
  /** libvirt creates a file of this name among its status files when it begins its autostart. */
  private static final String MARKER = "autostarted";

  private static final String ALWAYS = ".xml";
  private static final String ONCE = ".xml.once";

  /**
   * How long storage counts as missing after it has appeared. Its pool is started within that time.
   */
  private static final Duration POOL_START = Duration.ofSeconds(15);

  private final LeaseholdConfig config;
  private final LocalDisks disks;
  private final Map<String, Long> lackedStorageAt = new ConcurrentHashMap<>();
  private final Path leases;
  private final HeldGuests held;
  private final FirmwareChoices choices;
  private final FirmwareLeftovers leftovers;
  private final Clock clock;
  private final Consumer<String> log;

  /** Finds namesakes, and the name under which a UUID is defined. Guarded by itself. */
  private final HostInventory inventory = new HostInventory();

  /**
   * Reads nothing yet.
   *
   * @param state this host's state directory
   * @param log is told of each file of a guest's firmware state that is replaced, or that cannot be
   *     watched
   */
  public DefinitionFiles(LeaseholdConfig config, Path state, Clock clock, Consumer<String> log) {
    this.leases = Path.of(config.diskLeaseDir());
    this.config = config;
    this.disks = config.localDisks();
    this.held = new HeldGuests(state);
    this.choices = new FirmwareChoices(state);
    this.leftovers =
        new FirmwareLeftovers(state, task -> Threads.start("leasehold-firmware", task), log);
    this.clock = clock;
    this.log = log;
  }

  /**
   * Opens the notes that say which firmware files on this host are leftovers. The host's own daemon
   * calls this once, in a cluster.
   */
  public void openFirmwareNotes() {
    leftovers.open(GuestFiles.VARIABLES, Domain.TPM_STATES);
  }

  @Override
  public FirmwareNotes firmwareNotes() {
    return leftovers;
  }

  @Override
  public long version() {
    return DirectoryChanges.versionOf(GuestFiles.DEFINITIONS)
        + DirectoryChanges.versionOf(GuestFiles.AUTOSTART);
  }

  @Override
  public Optional<Definition.Local> find(UUID guest, String name) {
    return read(guest, name).or(() -> definedName(guest).flatMap(other -> read(guest, other)));
  }

  @Override
  public Map<UUID, String> names() {
    synchronized (inventory) {
      return inventory.next().definedNames();
    }
  }

  @Override
  public Optional<Instant> snapshotsChanged(String name) {
    return GuestFiles.changed(SnapshotList.directoryOf(name));
  }

  private Optional<String> definedName(UUID guest) {
    synchronized (inventory) {
      return inventory.next().definedName(guest);
    }
  }

  /** Reads the definition of the named guest; empty if it is missing, or has another UUID. */
  public static Optional<Definition.Local> read(UUID guest, String name) {
    return readIn(GuestFiles.DEFINITIONS, name)
        .filter(it -> it.domain().uuid().equals(guest))
        .map(ParsedDefinition::file);
  }

  /** The file of a definition, and what it says. */
  record ParsedDefinition(Domain domain, Definition.Local file) {}

  /** Reads the definition with a name, whichever UUID it has. */
  static Optional<ParsedDefinition> readIn(Path directory, String name) {
    Optional<Instant> written = LibvirtFiles.written(directory, name);
    Optional<String> xml = written.flatMap(_ -> LibvirtFiles.read(directory, name));
    return xml.flatMap(it -> Domain.parse(it, directory))
        .map(it ->
            new ParsedDefinition(
                it,
                new Definition.Local(
                    name,
                    xml.orElseThrow(),
                    GuestDisks.exclusive(it),
                    written.orElseThrow(),
                    GuestFiles.hasAutostart(name))));
  }

  @Override
  public Optional<Namesake> namesakeOf(GuestRecord guest) {
    synchronized (inventory) {
      return inventory.next().namesakeOf(guest);
    }
  }

  @Override
  public Map<UUID, GuestNote.Autostart> autostarts() throws IOException {
    Map<UUID, GuestNote.Autostart> due = new HashMap<>();
    if (LibvirtFiles.changed(ConfigFiles.RUNNING_GUESTS, MARKER).isPresent()) {
      return due;
    }
    try (Stream<Path> links = Files.list(GuestFiles.AUTOSTART)) {
      for (String link : links.map(it -> String.valueOf(it.getFileName())).sorted().toList()) {
        boolean isOnce = link.endsWith(ONCE);
        if (isOnce || link.endsWith(ALWAYS)) {
          String name = link.substring(0, link.length() - (isOnce ? ONCE : ALWAYS).length());
          Optional<Domain> guest = GuestFiles.definitionOf(name);
          if (guest.isPresent()) {
            boolean needsLeases = !GuestDisks.leased(guest.get()).isEmpty();
            due.put(guest.get().uuid(), new GuestNote.Autostart(name, isOnce, needsLeases));
          }
        }
      }
    } catch (NoSuchFileException e) {
      // No guest has ever had autostart on this host.
    }
    return due;
  }

  @Override
  public Optional<List<String>> disksDefinedIn(GuestArchive archive) throws IOException {
    return archive.xml(GuestArchive.DEFINED).flatMap(GuestFiles::parse).map(GuestDisks::exclusive);
  }

  @Override
  public Optional<RecordWithArchive> withDefinition(RecordWithArchive kept, Definition.Local edited)
      throws IOException {
    GuestRecord record = kept.record();
    return !record.hasRun() && held.has(record.uuid())
        ? Optional.empty()
        : new StoppedDefinition(config, SnapshotList.directoryOf(edited.name()))
            .putInto(kept, edited);
  }

  @Override
  public GuestRecord afterPivot(GuestRecord record) {
    return GuestFiles.definitionOf(record.guest().name())
        .map(new DiskSuccession(record)::afterPivotTo)
        .orElse(record);
  }

  @Override
  public FirmwareFiles firmware(RecordWithArchive recorded) throws IOException {
    return new FirmwareState(ranIn(recorded.archive()), Optional.of(recorded), leases, log);
  }

  @Override
  public OpenFirmware openFirmware(GuestArchive packed) throws IOException {
    // The paths come from the archive, whose definition has been checked. QEMU's user can forge
    // libvirt's status file, and could name the firmware files of another guest there.
    Domain running = ranIn(packed);
    // The gate has not seen every process: one may be older than the notes, or follow a revert.
    leftovers.noteUse(running);
    return new OpenFirmwareFiles(FirmwareFile.of(running), log);
  }

  static Domain ranIn(GuestArchive archive) throws IOException {
    return archive
        .xml(GuestArchive.RUNNING)
        .flatMap(GuestFiles::parse)
        .orElseThrow(() -> new IOException(GuestArchive.DAMAGED));
  }

  @Override
  public void chooseFirmware(UUID guest, FirmwareChoice choice) throws IOException {
    choices.choose(guest, choice, clock.wallTime());
  }

  @Override
  public Optional<FirmwareChoice> firmwareChoice(UUID guest, Instant lastStart) {
    return choices.of(guest, lastStart, clock.wallTime());
  }

  @Override
  public void forgetFirmwareChoice(UUID guest) {
    try {
      choices.forget(guest);
    } catch (IOException e) {
      log.accept(
          "the choice of firmware state for guest %s stays until it expires: %s"
              .formatted(guest, Reason.of(e)));
    }
  }

  @Override
  public boolean lacksStorage(String name) {
    long now = clock.bootNanos();
    if (GuestFiles.definitionOf(name).stream()
        .flatMap(it -> GuestDisks.images(it).stream())
        .anyMatch(
            it -> it.startsWith("/dev/") ? Files.notExists(Path.of(it)) : disks.lacksMount(it))) {
      lackedStorageAt.put(name, now);
    }
    lackedStorageAt.values().removeIf(at -> now - at > POOL_START.toNanos());
    return lackedStorageAt.containsKey(name);
  }

  @Override
  public void noteStart(UUID guest) {
    try {
      held.release(guest);
    } catch (IOException e) {
      log.accept("the autostart of guest %s stays held back: %s".formatted(guest, Reason.of(e)));
    }
  }
}
