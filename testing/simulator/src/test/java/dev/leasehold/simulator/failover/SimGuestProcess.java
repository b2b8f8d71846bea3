// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.GuestProcess.History;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.libvirt.domain.Hardware;
import dev.leasehold.libvirt.leases.Guest;
import java.time.Instant;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A simulated process as the controllers see it at one moment, in place of libvirt's status file.
 */
record SimGuestProcess(
    World world,
    Qemu qemu,
    Qemu.Phase phase,
    boolean isHalted,
    boolean isInBlockJob,
    boolean isBeingSent,
    boolean hasConnectedAgent)
    implements GuestProcess {

  static SimGuestProcess of(World world, Qemu qemu) {
    return new SimGuestProcess(
        world,
        qemu,
        qemu.phase(),
        qemu.halt().isPresent(),
        qemu.isInBlockJob(),
        qemu.isBeingSent(),
        qemu.hasConnectedAgent());
  }

  @Override
  public boolean hasFixedPort() {
    return qemu.guest().has(Vm.Trait.FIXED_PORT);
  }

  private HostFiles files() {
    return qemu.host().files();
  }

  @Override
  public Guest guest() {
    return qemu.named();
  }

  @Override
  public RunId id() {
    return qemu.id();
  }

  @Override
  public boolean isStarting() {
    return phase == Qemu.Phase.STARTING || isArriving();
  }

  @Override
  public boolean migrates() {
    return isArriving() || isBeingSent || phase == Qemu.Phase.LEAVING;
  }

  @Override
  public boolean isArriving() {
    return phase == Qemu.Phase.ARRIVING;
  }

  @Override
  public boolean copiesStorage() {
    return false;
  }

  @Override
  public boolean isRunning() {
    return phase == Qemu.Phase.RUNNING && !isHalted;
  }

  @Override
  public boolean isPaused() {
    return isSuspended() || isHalted;
  }

  @Override
  public boolean isSuspended() {
    return phase == Qemu.Phase.SUSPENDED;
  }

  @Override
  public long memory() {
    return qemu.definition().memory();
  }

  @Override
  public boolean hasFirmware() {
    return !qemu.guest().firmwareKinds().isEmpty();
  }

  @Override
  public List<String> disks() {
    return qemu.guest().diskNames();
  }

  @Override
  public List<String> backingImages() {
    return List.of();
  }

  @Override
  public Hardware hardware() {
    return Hardware.of(qemu.definition().xml());
  }

  @Override
  public List<RecordedLease> neededForRestart(List<RecordedLease> held) {
    return held;
  }

  @Override
  public boolean isHelper() {
    return false;
  }

  @Override
  public Object outline() {
    return List.of(guest(), isSuspended(), isInBlockJob, files().defined(guest().uuid()));
  }

  @Override
  public Object details() {
    return List.of(this, Map.copyOf(files().firmwareOf(guest().uuid())));
  }

  @Override
  public Traits describe(History history) {
    Vm guest = qemu.guest();
    while (guest.has(Vm.Trait.HANGING_DISK)) {
      world.scheduler().waitUntil(world.scheduler().now() + World.SECOND);
    }
    qemu.isBeingRecorded();
    List<String> none = List.of();
    return new Traits(
        guest.uuid(),
        guest().name(),
        false,
        history.definition(),
        qemu.definition().memory(),
        disks(),
        guest.has(Vm.Trait.UNLEASED_DISK) ? List.of("/run/vhost.sock") : none,
        none,
        none,
        List.of(),
        List.of(),
        guest.has(Vm.Trait.LOCAL_DISK) ? "the local disk " + disks().getFirst() : "",
        Optional.of(UnfitReason.IN_BLOCK_JOB).filter(_ -> isInBlockJob),
        0);
  }

  @Override
  public Packed pack(GuestArchive recorded, boolean withFirmware, Optional<String> parking) {
    Map<FirmwareKind, Integer> firmware = SimArchive.of(recorded, world).firmware();
    Map<FirmwareKind, Instant> written = new EnumMap<>(FirmwareKind.class);
    boolean isUnreadable = withFirmware && qemu.guest().has(Vm.Trait.UNREADABLE_FIRMWARE);
    if (withFirmware && !isUnreadable && hasFirmware()) {
      files()
          .firmwareOf(guest().uuid())
          .forEach((kind, file) -> {
            firmware.put(kind, file.value());
            written.put(kind, file.written());
          });
    }
    SimArchive archive =
        new SimArchive(
            Optional.of(qemu.definition()),
            files().defined(guest().uuid()).map(HostFiles.Defined::definition),
            firmware);
    return new Packed(
        archive.packed(),
        written,
        Optional.of("UEFI variables that cannot be copied").filter(_ -> isUnreadable),
        List.of(),
        Optional.empty());
  }

  @Override
  public String images(String earlier) {
    return "";
  }

  @Override
  public List<PathLinks> links(Optional<GuestRecord> last) {
    return List.of();
  }

  @Override
  public Optional<String> foreignFileBelow(
      String image, List<PathLinks> recorded, List<GuestRecord> records) {
    return Optional.empty(); // A simulated guest has all its disks from its start.
  }

  @Override
  public Optional<String> foreignFile(List<byte[]> earlierRuns, List<GuestRecord> records) {
    return qemu.guest().has(Vm.Trait.FORGED_HEADER)
        ? Optional.of("its image depends on a file of the host")
        : Optional.empty();
  }

  @Override
  public boolean isAppliance() {
    return false;
  }

  @Override
  public List<GuestRecord> usersOf(String image, List<GuestRecord> records) {
    return records.stream().filter(it -> it.guest().images().contains(image)).toList();
  }

  @Override
  public Optional<String> olderDisks(GuestRecord record) {
    return Optional.empty();
  }

  @Override
  public Optional<String> diskUnderAnotherPath(List<GuestRecord> records) {
    return Optional.empty();
  }

  @Override
  public FirmwareFiles firmware(Optional<RecordWithArchive> recorded) {
    return files().firmware(qemu.definition(), recorded);
  }

  @Override
  public boolean isLocal() {
    return false;
  }
}
