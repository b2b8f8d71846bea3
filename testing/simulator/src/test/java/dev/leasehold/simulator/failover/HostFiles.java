// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.ha.ports.FirmwareChoice;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.FirmwareFiles.Copy;
import dev.leasehold.ha.ports.FirmwareNotes;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Namesake;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.simulator.kernel.Invariant;
import java.io.IOException;
import java.time.Instant;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;

/**
 * libvirt's files on the own disk of a simulated host: definitions, UEFI variables and TPM states.
 */
final class HostFiles implements LocalDefinitions, FirmwareNotes {
  /** The value of a firmware file that an administrator has placed. No guest counts so far. */
  static final int PLACED = 1_000_000;

  private final World world;
  private final FailoverHost host;
  private final Map<UUID, Defined> definitions = new TreeMap<>();
  private final Map<UUID, Map<FirmwareKind, FirmwareFile>> firmware = new TreeMap<>();
  private final Map<UUID, Choice> choices = new TreeMap<>();
  private final Map<UUID, List<FirmwareKind>> inUse = new TreeMap<>();

  /** When each leftover was written, by its path. */
  private final Map<String, Instant> leftovers = new TreeMap<>();

  private long version;

  /** A persistent definition. */
  record Defined(SimDefinition definition, Instant written, boolean hasAutostart) {}

  /**
   * @param value what the guest has written; 0 in a file that libvirt has just made
   */
  record FirmwareFile(int value, Instant written) {}

  HostFiles(World world, FailoverHost host) {
    this.world = world;
    this.host = host;
  }

  // ---- what libvirt and the administrator do ----

  Optional<Defined> defined(UUID guest) {
    return Optional.ofNullable(definitions.get(guest));
  }

  List<Defined> allDefined() {
    return List.copyOf(definitions.values());
  }

  /** Returns the guest that is defined under a name, unless it has this UUID. */
  Optional<Vm> otherCalled(String name, UUID guest) {
    return definitions.values().stream()
        .map(Defined::definition)
        .filter(it -> it.name().equals(name) && !it.guest().uuid().equals(guest))
        .map(SimDefinition::guest)
        .findFirst();
  }

  void define(SimDefinition definition) {
    UUID guest = definition.guest().uuid();
    definitions.put(
        guest,
        new Defined(
            definition, host.now(), defined(guest).filter(Defined::hasAutostart).isPresent()));
    version++;
  }

  void setAutostart(UUID guest) {
    definitions.computeIfPresent(
        guest, (_, it) -> new Defined(it.definition(), it.written(), true));
    version++;
  }

  void undefine(UUID guest) {
    definitions.remove(guest);
    version++;
  }

  Map<FirmwareKind, FirmwareFile> firmwareOf(UUID guest) {
    return firmware.computeIfAbsent(guest, _ -> new EnumMap<>(FirmwareKind.class));
  }

  void writeFirmware(UUID guest, FirmwareKind kind, int value) {
    firmwareOf(guest).put(kind, new FirmwareFile(value, host.now()));
  }

  /** Removes the firmware state of a guest, as libvirt does together with its last definition. */
  void removeFirmware(Vm guest) {
    guest.losesFirmwareOn(host);
    firmware.remove(guest.uuid());
  }

  private record Choice(FirmwareChoice state, Instant at) {}

  // ---- the port ----

  @Override
  public long version() {
    return version;
  }

  @Override
  public Optional<Definition.Local> find(UUID guest, String name) {
    return defined(guest)
        .map(it ->
            new Definition.Local(
                it.definition().name(),
                it.definition().xml(),
                it.definition().guest().diskNames(),
                it.written(),
                it.hasAutostart()));
  }

  @Override
  public Map<UUID, String> names() {
    Map<UUID, String> names = new TreeMap<>();
    definitions.forEach((guest, it) -> names.put(guest, it.definition().name()));
    return names;
  }

  @Override
  public Optional<Namesake> namesakeOf(GuestRecord guest) {
    String name = guest.guest().name();
    return otherCalled(name, guest.uuid())
        .map(other ->
            new Namesake(
                guest,
                other.uuid(),
                find(other.uuid(), name).orElseThrow(),
                other.diskNames(),
                host.daemon().filter(it -> it.libvirt().hasProcess(other.uuid(), name)).isPresent(),
                false));
  }

  @Override
  public Map<UUID, GuestNote.Autostart> autostarts() {
    Map<UUID, GuestNote.Autostart> due = new TreeMap<>();
    definitions.forEach((guest, it) -> {
      if (it.hasAutostart()) {
        due.put(guest, new GuestNote.Autostart(it.definition().name(), false, true));
      }
    });
    return due;
  }

  @Override
  public Optional<List<String>> disksDefinedIn(GuestArchive archive) {
    return SimArchive.of(archive, world).defined().map(it -> it.guest().diskNames());
  }

  @Override
  public Optional<RecordWithArchive> withDefinition(
      RecordWithArchive kept, Definition.Local edited) {
    SimArchive archive = SimArchive.of(kept.archive(), world);
    return defined(kept.record().uuid())
        .map(it ->
            new RecordWithArchive(
                kept.record().hasRun() ? kept.record() : described(kept.record(), it.definition()),
                new SimArchive(archive.running(), Optional.of(it.definition()), archive.firmware())
                    .packed()));
  }

  private GuestRecord described(GuestRecord unrun, SimDefinition defined) {
    GuestRecord.Traits guest =
        GuestRecord.Traits.of(
            unrun.uuid(), defined.name(), defined.memory(), defined.guest().diskNames());
    String bound = firmwareOf(unrun.uuid()).isEmpty() ? "" : "firmware state that is not recorded";
    return unrun
        .with(
            guest
                .defined(defined.name(), unrun.guest().definition())
                .examined(guest.memory(), guest.identities(), bound))
        .withoutHa();
  }

  @Override
  public GuestRecord afterPivot(GuestRecord record) {
    return record;
  }

  @Override
  public FirmwareFiles firmware(RecordWithArchive recorded) {
    return firmware(
        SimArchive.of(recorded.archive(), world).running().orElseThrow(), Optional.of(recorded));
  }

  /** Returns the files with which a definition would be started. */
  FirmwareFiles firmware(SimDefinition started, Optional<RecordWithArchive> recorded) {
    return new FirmwareOfGuest(
        started,
        SimArchive.of(recorded.map(RecordWithArchive::archive).orElse(GuestArchive.EMPTY), world));
  }

  /**
   * Keeps a reference to the guest's files, which {@link #removeFirmware} does not empty. That is
   * how the simulator plays a file that is deleted while it is open.
   */
  @Override
  public OpenFirmware openFirmware(GuestArchive packed) {
    Vm guest = SimArchive.of(packed, world).running().orElseThrow().guest();
    boolean isReadable = !guest.has(Vm.Trait.UNREADABLE_FIRMWARE);
    Map<FirmwareKind, FirmwareFile> files = isReadable ? firmwareOf(guest.uuid()) : Map.of();
    inUse.put(guest.uuid(), List.copyOf(guest.firmwareKinds()));
    if (isReadable) {
      guest.opensFirmwareOn(host);
    }
    return new OpenFirmware() {
      @Override
      public GuestArchive save(GuestArchive archive, Set<FirmwareKind> kinds) {
        return withFiles(archive, files, kinds);
      }

      @Override
      public boolean holdsCurrentVariables() {
        FirmwareFile held = files.get(FirmwareKind.UEFI_VARIABLES);
        return held != null
            && held.equals(firmwareOf(guest.uuid()).get(FirmwareKind.UEFI_VARIABLES))
            && !guest.has(Vm.Trait.UNREADABLE_FIRMWARE);
      }

      @Override
      public void close() {}
    };
  }

  private GuestArchive withFiles(
      GuestArchive archive, Map<FirmwareKind, FirmwareFile> files, Set<FirmwareKind> kinds) {
    SimArchive content = SimArchive.of(archive, world);
    kinds.forEach(kind ->
        Optional.ofNullable(files.get(kind))
            .ifPresent(it -> content.firmware().put(kind, it.value())));
    return content.packed();
  }

  @Override
  public FirmwareNotes firmwareNotes() {
    return this;
  }

  private static String pathOf(Vm guest, FirmwareKind kind) {
    return "/%s/%s".formatted(kind.part(), guest);
  }

  @Override
  public void noteUse(Guest process, List<Copy> files) {
    inUse.put(process.uuid(), files.stream().map(Copy::kind).toList());
  }

  @Override
  public void noteEndOfUse(UUID guest) {
    if (!inUse.containsKey(guest)
        || host.daemon().filter(it -> it.libvirt().hasProcess(guest)).isPresent()) {
      return;
    }
    for (FirmwareKind kind : inUse.remove(guest)) {
      Optional.ofNullable(firmwareOf(guest).get(kind))
          .ifPresent(it -> leftovers.put(pathOf(world.guest(guest), kind), it.written()));
    }
  }

  @Override
  public void noteLeftovers(List<Copy> files) {
    files.forEach(file -> file.written().ifPresent(it -> leftovers.put(file.path(), it)));
  }

  @Override
  public boolean isLeftover(UUID guest, Copy file) {
    return inUse.getOrDefault(guest, List.of()).contains(file.kind())
        || file.written().equals(Optional.ofNullable(leftovers.get(file.path())));
  }

  @Override
  public Optional<String> keepCopy(UUID guest, Copy file) {
    return Optional.of("/replaced" + file.path());
  }

  @Override
  public void chooseFirmware(UUID guest, FirmwareChoice choice) {
    choices.put(guest, new Choice(choice, host.now()));
  }

  @Override
  public Optional<FirmwareChoice> firmwareChoice(UUID guest, Instant lastStart) {
    return Optional.ofNullable(choices.get(guest))
        .filter(it -> !it.at().isBefore(lastStart))
        .map(Choice::state);
  }

  @Override
  public void forgetFirmwareChoice(UUID guest) {
    choices.remove(guest);
  }

  private final class FirmwareOfGuest implements FirmwareFiles {
    private final SimDefinition started;
    private final SimArchive recorded;

    FirmwareOfGuest(SimDefinition started, SimArchive recorded) {
      this.started = started;
      this.recorded = recorded;
    }

    private Map<FirmwareKind, FirmwareFile> files() {
      return firmwareOf(started.guest().uuid());
    }

    @Override
    public List<Copy> copies() {
      return started.guest().firmwareKinds().stream()
          .map(kind ->
              new Copy(
                  kind,
                  pathOf(started.guest(), kind),
                  Optional.ofNullable(files().get(kind)).map(FirmwareFile::written),
                  true,
                  false,
                  recorded(kind)))
          .toList();
    }

    @Override
    public boolean hasUnknownContent(FirmwareKind kind) {
      int value = files().get(kind).value();
      boolean isUnknown = value != 0 && value != recorded.firmware().getOrDefault(kind, 0);
      // This is asked only of files that are no leftovers.
      if (isUnknown && value < PLACED) {
        world
            .scheduler()
            .fail(
                Invariant.NEEDLESS_QUESTION,
                "%s on %s counts as placed".formatted(pathOf(started.guest(), kind), host));
      }
      return isUnknown;
    }

    private Recorded recorded(FirmwareKind kind) {
      if (!recorded.firmware().containsKey(kind)) {
        return recorded.running().isPresent() ? Recorded.MISSING : Recorded.UNUSED;
      }
      boolean fits =
          recorded.running().filter(it -> it.loader().equals(started.loader())).isPresent();
      return fits || kind == FirmwareKind.TPM_STATE ? Recorded.PRESENT : Recorded.MISFIT;
    }

    @Override
    public GuestArchive save(GuestArchive archive, Set<FirmwareKind> kinds) throws IOException {
      if (started.guest().has(Vm.Trait.UNREADABLE_FIRMWARE)) {
        throw new IOException("UEFI variables that cannot be copied");
      }
      return withFiles(archive, files(), kinds);
    }

    @Override
    public void restore(GuestArchive archive, Set<FirmwareKind> kinds) {
      for (FirmwareKind kind : kinds) {
        int value = SimArchive.of(archive, world).firmware().get(kind);
        if (!files().containsKey(kind) || files().get(kind).value() != value) {
          writeFirmware(started.guest().uuid(), kind, value);
        }
      }
    }
  }

  @Override
  public boolean lacksStorage(String name) {
    return allDefined().stream()
        .map(Defined::definition)
        .anyMatch(it -> it.name().equals(name) && it.guest().has(Vm.Trait.UNMOUNTED_DISK));
  }
}
