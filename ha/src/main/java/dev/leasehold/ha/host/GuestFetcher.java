// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.ha.ports.GuestMoves;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Namesake;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Moves the definition of a stopped guest to this host, even from a dead host. The methods block on
 * storage and on libvirt.
 *
 * @param libvirtOf connects to the libvirt of another host
 * @param state this host's state directory
 */
record GuestFetcher(
    LeaseholdConfig config,
    Function<String, Virsh> libvirtOf,
    Libvirt libvirt,
    Path state,
    GuestRecords store) {
  /** See {@link GuestMoves#obstacleToFetch}. Changes nothing. */
  Optional<String> obstacle(RecordWithArchive kept, boolean isItsHostAlive) throws IOException {
    GuestRecord record = kept.record();
    Optional<Domain> domain = RestartDefinitions.persistentDomainIn(kept.archive());
    Optional<String> behind = isItsHostAlive ? leftBehind(kept) : Optional.empty();
    Optional<String> obstacle = behind.or(() -> obstacleHere(record, domain));
    Optional<Namesake> namesake = new HostInventory().namesakeOf(record);
    return obstacle.isPresent() || namesake.isEmpty()
        ? obstacle
        : namesake.get().readObstacle(store).map(FailoverObstacle::message);
  }

  /**
   * Asks the guest's host for what a move would leave there. That is saved memory, or snapshots
   * that the record lacks.
   */
  private Optional<String> leftBehind(RecordWithArchive kept) throws IOException {
    GuestRecord record = kept.record();
    List<String> recorded = kept.archive().snapshots().names();
    String host = record.run().host();
    Virsh there = libvirtOf.apply(host);
    try {
      if (there.hasSavedMemory(record.uuid())) {
        return Optional.of(
            "it has saved memory on host %s; start it there, and then migrate it".formatted(host));
      }
      return recorded.containsAll(there.snapshotNames(record.uuid()))
          ? Optional.empty()
          : Optional.of(
              "it has snapshots on host %s that its record lacks; try again in a minute"
                  .formatted(host));
    } catch (LibvirtException e) {
      return Optional.empty(); // That host keeps a copy of the list, and saved memory for 30 days.
    }
  }

  private Optional<String> obstacleHere(GuestRecord record, Optional<Domain> domain) {
    if (domain.isEmpty()) {
      return Optional.of(
          "it ran there without a persistent definition; to define it here: leasehold guests %s --xml | virsh define /dev/stdin"
              .formatted(ShellWord.of(record.guest().name())));
    }
    GuestRecord.Traits guest = record.guest();
    if (guest.unfitReason().isPresent()) {
      return guest.unfitReason().map(UnfitReason::message);
    }
    if (!guest.hostBinding().isEmpty()) {
      return Optional.of("it has " + guest.hostBinding());
    }
    return new DiskSuccession(record)
        .refusalOfArchived(domain.get())
        .or(() ->
            new DiskIdentities(Path.of(config.diskLeaseDir()))
                .refusal(record.withDisksOf(domain.get()), domain.get(), false));
  }

  /** See {@link GuestMoves#fetch}. */
  Definition.Local define(
      RecordWithArchive kept, boolean isItsHostAlive, Instant now, Consumer<String> notice)
      throws IOException {
    GuestRecord record = kept.record();
    String name = record.guest().name();
    String xml =
        RestartDefinitions.persistentIn(kept.archive())
            .orElseThrow(() -> new IOException(GuestArchive.DAMAGED));
    RestartDefinitions.otherMedia(kept, Path.of(config.diskLeaseDir()), MediaProbe.OF_THIS_HOST)
        .forEach(it -> notice.accept("guest %s: %s".formatted(name, it)));
    Destination here = new Destination(libvirt);
    Destination.activateVolumes(record);
    here.refreshPools(xml);
    OldDefinitions old = new OldDefinitions(libvirt, state);
    old.putNamesakeAside(record, store, now).ifPresent(notice);
    old.keepBeforeReplacing(name, notice);
    libvirt.define(xml);
    // A guest whose failover was held back gets its autostart when a person has started it.
    libvirt.setAutostart(record.uuid(), record.guest().autostart() && !record.wantsFailover());
    here.listSnapshots(kept).ifPresent(notice);
    if (isItsHostAlive) {
      // Without the checkpoints, the next backup is a full one at worst.
      var _ = here.copyCheckpoints(record.uuid(), libvirtOf.apply(record.run().host()));
    }
    return DefinitionFiles.read(record.uuid(), name)
        .orElseThrow(() -> new IOException("libvirt has not written " + GuestFiles.defined(name)));
  }
}
