// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.SnapshotList;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Gives this host's guests the definitions and the firmware state that match their restored disks,
 * as {@link RestoredGuest} decides. What it replaces is kept. No guest with a shared disk may run
 * here, and the daemon must not have joined.
 *
 * @param store the restored records, of which this host refuses the outdated ones; empty without a
 *     key or a lockspace
 * @param unchecked the same records, read without this host's memory of newer ones
 * @param leases the path of the lease store
 */
public record GuestRecovery(
    LeaseholdConfig config,
    Path state,
    String machine,
    Path leases,
    Optional<GuestStore> store,
    Optional<GuestStore> unchecked) {
  /**
   * Examines all guests that have a record, or a definition with a shared disk on this host.
   *
   * @param restored the leases of the restored store
   * @param isFinished whether the other hosts have finished the recovery while this host was off
   * @param hasOtherBackup whether this host has the definitions of another backup, from a recovery
   *     that was not finished
   */
  public List<RestoredGuest> examine(
      List<RestoredLease> restored, boolean isFinished, boolean hasOtherBackup) throws IOException {
    Map<UUID, GuestRecord> records = new HashMap<>();
    Map<UUID, List<DomainDisk>> chains = new HashMap<>();
    Map<UUID, String> names = new HashMap<>();
    for (GuestRecord record :
        unchecked.isEmpty() ? List.<GuestRecord>of() : unchecked.get().records()) {
      if (!record.hasRun()) {
        continue; // Such a record does not say which definition matches the guest's disks.
      }
      Optional<GuestStore.RecordWithArchive> kept = unchecked.orElseThrow().kept(record.uuid());
      if (kept.isEmpty()) {
        continue; // Its archive is damaged, so no host starts the guest by it.
      }
      records.put(record.uuid(), record);
      chains.put(record.uuid(), chainsIn(kept.get().archive()));
      if (record.isListed() && (!isFinished || record.run().machine().equals(machine))) {
        names.put(record.uuid(), record.guest().name());
      }
    }
    for (String name : LibvirtFiles.names(GuestFiles.DEFINITIONS)) {
      GuestFiles.definitionOf(name)
          .filter(it -> names.containsKey(it.uuid()) || !isLocal(name))
          .ifPresent(it -> names.put(it.uuid(), name));
    }
    Map<UUID, List<String>> lastSeen = store.isPresent() ? store.get().lastSeenDisks() : Map.of();
    List<RestoredGuest> guests = new ArrayList<>();
    for (Map.Entry<UUID, String> guest : names.entrySet()) {
      UUID uuid = guest.getKey();
      String name = guest.getValue();
      Optional<GuestRecord> record = Optional.ofNullable(records.get(uuid));
      Optional<Definition.Local> defined = DefinitionFiles.read(uuid, name);
      boolean isCurrent =
          !isFinished
              && !hasOtherBackup
              && store.isPresent()
              && store.get().record(uuid).isPresent();
      boolean isLocal = defined.isPresent() && isLocal(name);
      List<DomainDisk> ownChains = new ArrayList<>(chains.getOrDefault(uuid, List.of()));
      if (defined.isPresent()) {
        GuestFiles.definitionOf(name).ifPresent(it -> ownChains.addAll(it.disks()));
      }
      // What this host has seen says nothing about a guest that has since run on another host.
      boolean hasMovedOn =
          isFinished && record.filter(it -> it.run().machine().equals(machine)).isEmpty();
      Map<UUID, List<String>> seen = hasMovedOn ? Map.of() : lastSeen;
      RestoredGuest.Evidence evidence =
          new RestoredGuest.Evidence(
              restored,
              ownChains,
              seen,
              missing(record, defined, seen.getOrDefault(uuid, List.of())),
              record.map(GuestRecovery::disksApart).orElse(Set.of()));
      guests.add(new RestoredGuest(uuid, name, record, isCurrent, isLocal, defined, evidence));
    }
    guests.sort(Comparator.comparing(RestoredGuest::name));
    return guests;
  }

  private boolean isLocal(String name) {
    return GuestFiles.definitionOf(name)
        .filter(it -> BackingFiles.isLocal(it, config.localDisks()))
        .isPresent();
  }

  /** Returns the disks of a guest's last run, and those of its persistent definition. */
  private static List<DomainDisk> chainsIn(GuestArchive archive) throws IOException {
    return Stream.of(archive.xml(GuestArchive.RUNNING), archive.xml(GuestArchive.DEFINED))
        .flatMap(xml -> xml.flatMap(GuestFiles::parse).stream())
        .flatMap(domain -> domain.disks().stream())
        .toList();
  }

  private Set<String> missing(
      Optional<GuestRecord> record, Optional<Definition.Local> defined, List<String> lastSeen) {
    if (record
        .filter(it -> !it.guest().hostBinding().isEmpty() && !it.run().machine().equals(machine))
        .isPresent()) {
      return Set.of(); // Only the guest's own host sees all its images.
    }
    List<String> images = new ArrayList<>(lastSeen);
    record.ifPresent(it -> images.addAll(it.guest().disks()));
    record.ifPresent(it -> images.addAll(it.guest().backingImages()));
    defined.ifPresent(it -> images.addAll(it.disks()));
    return images.stream()
        .filter(it -> isFile(it) && !DomainDisk.mayExist(it))
        .collect(Collectors.toSet());
  }

  /** See {@link RestoredGuest.Evidence#apart}. */
  private static Set<String> disksApart(GuestRecord record) {
    List<String> elsewhere =
        record.guest().identities().stream()
            .filter(it -> !it.withLeases())
            .map(DiskIdentity::path)
            .toList();
    return record.guest().disks().stream()
        .filter(it -> !isFile(it) || elsewhere.contains(it))
        .collect(Collectors.toSet());
  }

  /** Whether an image is neither a network disk nor a device, which may just be inactive here. */
  private static boolean isFile(String image) {
    return image.startsWith("/") && !image.startsWith("/dev/");
  }

  /**
   * Treats one guest. A call that is interrupted can be repeated.
   *
   * @param isFinished whether the other hosts run already, so that the guest may run there
   * @param log is told of each file that is replaced
   */
  public void treat(RestoredGuest guest, boolean isFinished, Instant now, Consumer<String> log)
      throws IOException {
    Virsh libvirt = Virsh.at(config.libvirtUri());

    boolean wasRestored = guest.defined().isPresent() && !guest.isLocal();
    if (wasRestored) {
      OldDefinitions.putMemoryAside(guest.name(), now);
    }
    switch (guest.treatment(machine)) {
      case KEEP -> {}
      case RESTORE -> {
        restore(guest, libvirt, now, log);
        // An earlier recovery may have held the guest back, before the backup was restored again.
        new HeldGuests(state).release(guest.uuid());
      }
      case GIVE_BACK ->
          new OldDefinitions(libvirt, state)
              .undefine(guest.uuid(), guest.defined().orElseThrow(), now);
      case HOLD, LOCAL -> {
        if (wasRestored) {
          new HeldGuests(state).hold(guest.uuid(), guest.doubt().orElseThrow());
        }
        if (guest
            .record()
            .filter(it -> it.isListed() && (!isFinished || it.run().machine().equals(machine)))
            .isPresent()) {
          change(guest, it -> it.forgotten().with(it.firmwareVersion().inDoubt()));
        }
      }
    }

    // This host's note of the guest may describe a run after the backup, so it is removed.
    RecordDirectory.readableByAll(state.resolve("guests/notes")).remove(guest.uuid().toString());
  }

  private void restore(RestoredGuest guest, Virsh libvirt, Instant now, Consumer<String> log)
      throws IOException {
    GuestStore.RecordWithArchive kept = kept(guest);
    Optional<String> xml = RestartDefinitions.persistentIn(kept.archive());
    Optional<String> recorded =
        kept.archive().xml(GuestArchive.DEFINED).map(it -> new String(it, StandardCharsets.UTF_8));
    boolean isSame =
        guest.defined().map(Definition.Local::xml).equals(recorded)
            && LibvirtFiles.count(SnapshotList.directoryOf(guest.name())) == 0
            && kept.archive().xml(GuestArchive.SNAPSHOTS).isEmpty();
    if (!isSame && guest.defined().isPresent()) {
      new OldDefinitions(libvirt, state).undefine(guest.uuid(), guest.defined().get(), now);
    }
    if (xml.isPresent()) {
      if (!isSame) {
        libvirt.define(xml.get());
        new Destination(libvirt).listSnapshots(kept).ifPresent(log);
      }
      libvirt.setAutostart(guest.uuid(), kept.record().guest().autostart());
    }
    FirmwareFiles firmware =
        new FirmwareState(DefinitionFiles.ranIn(kept.archive()), Optional.of(kept), leases, log);
    firmware.restore(
        kept.archive(),
        firmware.copies().stream()
            .filter(it -> it.recorded() == FirmwareFiles.Recorded.PRESENT)
            .map(FirmwareFiles.Copy::kind)
            .collect(Collectors.toSet()));
    // If the guest next runs elsewhere, these files must not pass for those that a person has
    // placed.
    new FirmwareLeftovers(state, Runnable::run, log)
        .noteLeftovers(
            firmware.copies().stream()
                .filter(it -> it.recorded() == FirmwareFiles.Recorded.PRESENT)
                .toList());
  }

  /**
   * Lets the guests start on the restored files. Only the last host does this, because the others
   * would take the rewritten records for current ones.
   */
  public void acceptFiles(List<RestoredGuest> guests) throws IOException {
    for (RestoredGuest guest : guests) {
      if (guest.doubt().isEmpty()) {
        change(guest, it -> it.with(it.guest().withoutIdentities()));
      }
    }
  }

  private void change(RestoredGuest guest, UnaryOperator<GuestRecord> change) throws IOException {
    if (!unchecked.orElseThrow().amendRestored(guest.uuid(), change)) {
      throw hasChanged(guest);
    }
  }

  private static IOException hasChanged(RestoredGuest guest) {
    return new IOException("the record of guest " + guest.name() + " has just been changed");
  }

  private GuestStore.RecordWithArchive kept(RestoredGuest guest) throws IOException {
    Optional<GuestStore.RecordWithArchive> kept = unchecked.orElseThrow().kept(guest.uuid());
    return kept.orElseThrow(() -> hasChanged(guest));
  }
}
