// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.ha.ports.FirmwareChoice;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.FirmwareNotes;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.GuestStarts;
import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.ports.LocalProcesses;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.run.local.Origin;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Stands in for libvirt on a demo host. The demo's guest has no definition, no firmware and no
 * autostart, and its host writes its record itself.
 *
 * @param starter starts the guest
 */
record DemoLibvirt(DemoLibvirt.Starter starter)
    implements LocalProcesses,
        LocalDefinitions,
        GuestStarts,
        GuestStarts.Restart,
        FirmwareFiles,
        FirmwareNotes {

  /** Starts the demo's guest. */
  @FunctionalInterface
  interface Starter {
    void start() throws LibvirtException;
  }

  @Override
  public Restart prepare(RecordWithArchive lost, Origin origin, Optional<Instant> lostAt) {
    return this;
  }

  @Override
  public GuestWatch.Ending endingOf(LibvirtException refusal) {
    return GuestWatch.Ending.START_FAILED;
  }

  @Override
  public void run(BooleanSupplier isWaitingForStorage, BooleanSupplier isCalledOff)
      throws LibvirtException {
    starter.start();
  }

  @Override
  public RunId idOf(Guest guest) {
    return RunId.ofPid(guest.pid());
  }

  @Override
  public boolean isAlive(UUID guest, int pid) {
    return ProcessHandle.of(pid).isPresent();
  }

  @Override
  public boolean canCallLibvirt() {
    return true;
  }

  @Override
  public boolean hasLibvirtAnswered() {
    return true;
  }

  // ---- what the demo does not have ----

  @Override
  public List<String> leftOut() {
    return List.of();
  }

  @Override
  public boolean abandon(Consumer<Guest> killing) {
    return false;
  }

  @Override
  public List<String> autostart(UUID guest, String name) throws IOException {
    throw new IOException("the demo has no autostart");
  }

  @Override
  public List<String> startAfterOutage(String name, String images) throws IOException {
    throw new IOException("the demo has no definitions");
  }

  @Override
  public void enableAutostart(UUID guest) {}

  @Override
  public Poll poll() {
    return new Poll(List.of(), List.of());
  }

  @Override
  public Optional<GuestProcess> find(Guest guest) {
    return Optional.empty();
  }

  @Override
  public Optional<Definition.Local> find(UUID guest, String name) {
    return Optional.empty();
  }

  @Override
  public boolean hasProcess(UUID guest, String name) {
    return false;
  }

  @Override
  public void watch(GuestProcess process) {}

  @Override
  public Optional<GuestWatch.Ending> endingOf(Guest exited) {
    return Optional.empty();
  }

  @Override
  public Map<Guest, Halt> halts() {
    return Map.of();
  }

  @Override
  public boolean isSuspendedByUser(GuestProcess process) {
    return false;
  }

  @Override
  public boolean isHostShuttingDown() {
    return false;
  }

  @Override
  public long installedMemory() {
    return 0;
  }

  @Override
  public void kill(Guest guest) {}

  @Override
  public long version() {
    return 0;
  }

  @Override
  public Map<UUID, String> names() {
    return Map.of();
  }

  @Override
  public Map<UUID, GuestNote.Autostart> autostarts() {
    return Map.of();
  }

  @Override
  public Optional<List<String>> disksDefinedIn(GuestArchive archive) {
    return Optional.empty();
  }

  @Override
  public Optional<RecordWithArchive> withDefinition(
      RecordWithArchive kept, Definition.Local edited) {
    return Optional.empty();
  }

  @Override
  public GuestRecord afterPivot(GuestRecord record) {
    return record;
  }

  @Override
  public FirmwareFiles firmware(RecordWithArchive recorded) {
    return this;
  }

  @Override
  public OpenFirmware openFirmware(GuestArchive packed) throws IOException {
    throw new IOException("the guests of the demo have no firmware state");
  }

  @Override
  public void chooseFirmware(UUID guest, FirmwareChoice choice) throws IOException {
    throw new IOException("the guests of the demo have no firmware state");
  }

  @Override
  public Optional<FirmwareChoice> firmwareChoice(UUID guest, Instant lastStart) {
    return Optional.empty();
  }

  @Override
  public void forgetFirmwareChoice(UUID guest) {}

  @Override
  public FirmwareNotes firmwareNotes() {
    return this;
  }

  @Override
  public void noteUse(Guest process, List<Copy> files) {}

  @Override
  public void noteEndOfUse(UUID guest) {}

  @Override
  public void noteLeftovers(List<Copy> files) {}

  @Override
  public boolean isLeftover(UUID guest, Copy file) {
    return true;
  }

  @Override
  public boolean hasUnknownContent(FirmwareKind kind) {
    return false;
  }

  @Override
  public Optional<String> keepCopy(UUID guest, Copy file) {
    return Optional.empty();
  }

  @Override
  public List<Copy> copies() {
    return List.of();
  }

  @Override
  public GuestArchive save(GuestArchive archive, Set<FirmwareKind> kinds) {
    return archive;
  }

  @Override
  public void restore(GuestArchive archive, Set<FirmwareKind> kinds) {}

  @Override
  public void undefine(UUID guest, Definition.Local left) {}
}
