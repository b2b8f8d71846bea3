// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.ha.host.DefinitionFiles;
import dev.leasehold.ha.host.Destination;
import dev.leasehold.ha.host.DiskIdentities;
import dev.leasehold.ha.host.DiskSuccession;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.host.HostInventory;
import dev.leasehold.ha.host.OldDefinitions;
import dev.leasehold.ha.host.ReplacedFile;
import dev.leasehold.ha.host.StartPlan;
import dev.leasehold.ha.host.ThisMachine;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.Namesake;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * Moves the definition of a stopped guest to this host, even from a dead host. The methods block on
 * storage and on libvirt.
 *
 * @param state this host's state directory
 */
public record StoppedGuestMover(
    LeaseholdConfig config, ThisMachine machine, Path state, GuestStore store, Evidence evidence) {

  /** What this host's daemon knows of the guest and of its former host. */
  public interface Evidence {
    /** Whether the guest's controller has it in a state in which no host restarts it. */
    boolean isStoppedOrFailed(UUID guest) throws IOException;

    /** Returns the offers of the hosts that are alive. */
    List<Offer> liveOffers() throws IOException;
  }

  /**
   * Says why the guest must stay on its host; empty if it may move, provided that it also passes
   * the {@link OverrideCheck}. Changes nothing.
   */
  public Optional<String> obstacle(GuestRecord record) throws IOException {
    Optional<String> xml = StartPlan.persistentIn(unchanged(record).archive());
    Optional<String> obstacle = notStoppedReason(record).or(() -> obstacleHere(record, xml));
    Optional<Namesake> namesake = new HostInventory().namesakeOf(record);
    return obstacle.isPresent() || namesake.isEmpty()
        ? obstacle
        : namesake.get().readObstacle(store).map(FailoverObstacle::message);
  }

  /**
   * Defines a guest that has no {@link #obstacle} on this host, and names this host in its record.
   *
   * @param notice takes lines for the administrator
   * @throws IOException if libvirt or the storage fails, or the record has changed
   */
  public void fetch(GuestRecord record, Instant now, Consumer<String> notice) throws IOException {
    Home home = Home.next(record, machine.id(), machine.name(), false, store::policiesOfMove);
    Definition.Local defined = define(unchanged(record), now, notice);
    GuestRecord fetched = record.fetchedBy(machine.id(), machine.name(), defined, home);
    if (!store.amend(record, fetched, unchanged(record).archive())) {
      throw hasChanged(record);
    }
  }

  private RecordWithArchive unchanged(GuestRecord record) throws IOException {
    return store
        .kept(record.uuid())
        .filter(it -> it.record().equals(record))
        .orElseThrow(() -> hasChanged(record));
  }

  private static IOException hasChanged(GuestRecord record) {
    return new IOException(
        "the record of guest " + record.guest().name() + " has just changed, or is damaged");
  }

  private Optional<String> notStoppedReason(GuestRecord record) throws IOException {
    boolean isDown =
        record.run().end() == End.ON_PURPOSE
            || (record.starter().isEmpty()
                && record.run().halt().isEmpty()
                && evidence.isStoppedOrFailed(record.uuid()));
    if (!isDown) {
      return Optional.of("it may still run, or is about to be restarted; see \"leasehold guests\"");
    }
    return liveOfferOf(record.run()).isPresent()
        ? leftBehind(record).map(it -> "it has " + it + "; start it there, and then migrate it")
        : Optional.empty();
  }

  /**
   * Asks the guest's host for what a move would leave there. That is saved memory, or snapshots
   * that the record lacks because they were taken after the guest's last run.
   */
  private Optional<String> leftBehind(GuestRecord record) throws IOException {
    List<String> recorded = unchanged(record).archive().snapshots().names();
    Virsh there = Virsh.at(config.maintenance().uriOf(record.run().host()));
    try {
      if (there.hasSavedMemory(record.uuid())) {
        return Optional.of("saved memory there");
      }
      return recorded.containsAll(there.snapshotNames(record.uuid()))
          ? Optional.empty()
          : Optional.of("snapshots there that its record lacks");
    } catch (LibvirtException e) {
      return Optional.empty(); // That host keeps a copy of the list, and saved memory for 30 days.
    }
  }

  private Optional<Offer> liveOfferOf(GuestRecord.Run run) throws IOException {
    return evidence.liveOffers().stream()
        .filter(it -> it.machine().equals(run.machine()))
        .findFirst();
  }

  private Optional<String> obstacleHere(GuestRecord record, Optional<String> xml) {
    Optional<Domain> domain =
        xml.flatMap(it -> GuestFiles.parse(it.getBytes(StandardCharsets.UTF_8)));
    if (domain.isEmpty()) {
      return Optional.of(
          "it ran there without a persistent definition; to define it here: leasehold guests %s --xml | virsh define /dev/stdin"
              .formatted(ShellWord.of(record.guest().name())));
    }
    if (record.run().end() != End.ON_PURPOSE && !record.isConsistent()) {
      return Optional.of("it was lost while its disks were changing; see \"leasehold why\"");
    }
    return record
        .guest()
        .unfit()
        .map(UnfitReason::message)
        .or(
            () ->
                Optional.of("it has " + record.guest().bound())
                    .filter(_ -> !record.guest().bound().isEmpty()))
        .or(() -> new DiskSuccession(record).refusalOfArchived(domain.get()))
        .or(
            () ->
                new DiskIdentities(Path.of(config.diskLeaseDir()))
                    .refusal(record.withDisksOf(domain.get()), domain.get(), false));
  }

  private Definition.Local define(RecordWithArchive kept, Instant now, Consumer<String> notice)
      throws IOException {
    String xml = StartPlan.persistentIn(kept.archive()).orElseThrow();
    GuestRecord record = kept.record();
    String name = record.guest().name();
    Virsh libvirt = Virsh.at(config.libvirtUri());
    Destination here = new Destination(libvirt);
    Destination.activateVolumes(record);
    here.refreshPools(xml);
    OldDefinitions old = new OldDefinitions(libvirt, state);
    old.putNamesakeAside(record, store, now).ifPresent(notice);
    old.keepBeforeReplacing(name).map(ReplacedFile::message).ifPresent(notice);
    libvirt.define(xml);
    // A guest whose failover was held back gets its autostart when a person has started it.
    libvirt.setAutostart(record.uuid(), record.guest().autostart() && !record.wantsFailover());
    here.listSnapshots(kept).ifPresent(notice);
    if (liveOfferOf(record.run()).isPresent()) {
      // Without the checkpoints, the next backup is a full one at worst.
      var _ =
          here.copyCheckpoints(
              record.uuid(), Virsh.at(config.maintenance().uriOf(record.run().host())));
    }
    return DefinitionFiles.read(record.uuid(), name)
        .orElseThrow(() -> new IOException("libvirt has not written " + GuestFiles.defined(name)));
  }
}
