// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.AreaCheck;
import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.AreaFormat;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.BlockStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Reads and initialises lease areas without holding their leases. Thread-safe. */
record LeaseAreas(EngineContext context) {

  /** What is done with the first disk of a lease. */
  @FunctionalInterface
  private interface DiskOperation<T> {
    T at(LeaseDisk disk, Duration timeout) throws LeaseException;
  }

  private <T> T inspect(ResourceLocation where, DiskOperation<T> operation) throws LeaseException {
    LeaseFiles.checkDisks(where);
    Duration timeout = Duration.ofSeconds(context.config().ioTimeout());
    DiskLocation disk = where.disks().getFirst();
    try (BlockStore store = context.ports().open(disk.path(), false, timeout)) {
      return operation.at(new LeaseDisk(store, disk.offset()), timeout);
    }
  }

  LeaderRecord readLeader(ResourceLocation where) throws LeaseException {
    return inspect(
        where,
        (disk, timeout) ->
            LeaseOwners.readLeader(disk, where.id().lockspace(), where.id().resource(), timeout));
  }

  private static LeaseOwners owners(ResourceLocation where, LeaseDisk disk, Duration timeout)
      throws LeaseException {
    return LeaseOwners.read(
        disk, where.id().lockspace(), where.id().resource(), Optional.empty(), timeout);
  }

  LeaseOwners readOwners(ResourceLocation where) throws LeaseException {
    return inspect(where, (disk, timeout) -> owners(where, disk, timeout));
  }

  /** Lists a lease's holders: local ones from the table, all others from the disk. */
  List<LeaseHolder> whoHolds(ResourceLocation where) throws LeaseException {
    MemberLockspace member = context.directory().joined(where.id().lockspace()).orElse(null);
    List<LeaseException> faults = new ArrayList<>();
    LeaseHolders holders = new LeaseHolders(context, faults::add);
    List<LeaseHolder> found =
        inspect(
            where,
            (disk, timeout) -> holders.all(disk, owners(where, disk, timeout), member, timeout));
    for (LeaseException fault : faults) {
      if (fault.code() != ErrorCode.EMSGSIZE) { // A file that ends before its notes has none.
        throw fault;
      }
    }
    List<LeaseHolder> holdings = new ArrayList<>();
    for (Resource resource : context.table().find(where.id()).stream().toList()) {
      resource.tokens().stream().filter(Token::granted).map(holders::local).forEach(holdings::add);
    }
    boolean known = !holdings.isEmpty();
    found.stream().filter(holding -> !(known && holding.local())).forEach(holdings::add);
    return holdings;
  }

  List<HolderNote> notes(ResourceLocation where) throws LeaseException {
    return inspect(
        where,
        (disk, timeout) ->
            LeaseHolders.notes(disk, owners(where, disk, timeout).geometry(), timeout));
  }

  Optional<LastWriter> lastWriter(ResourceLocation where) throws LeaseException {
    ResourceId id = where.id();
    return inspect(
        where,
        (disk, timeout) -> {
          Optional<Geometry> sizes =
              LeaseOwners.readLeader(disk, id.lockspace(), id.resource(), timeout).geometry();
          return sizes.isEmpty()
              ? Optional.empty()
              : new LeaseArea(disk.store(), disk.offset(), sizes.get())
                  .readRecord(sizes.get().lastWriterOffset(), timeout, LastWriter::decode);
        });
  }

  void write(
      ResourceLocation where, Geometry geometry, long numHosts, boolean cleared, AreaCheck check)
      throws LeaseException {
    LeaseFiles.checkDisks(where);
    if (!context.table().beginFormat(where.id())) {
      throw ErrorCode.EBUSY.fault("resource " + where.id() + " is in use on this host");
    }
    List<BlockStore> stores = new ArrayList<>();
    try {
      Duration timeout = Duration.ofSeconds(context.config().get(Setting.FORMAT_IO_TIMEOUT));
      List<LeaseDisk> disks = new ArrayList<>();
      for (DiskLocation disk : where.disks()) {
        BlockStore store = context.ports().open(disk.path(), true, timeout);
        stores.add(store);
        disks.add(new LeaseDisk(store, disk.offset()));
      }
      for (LeaseDisk disk : disks) {
        check.check(disk.store(), disk.offset(), geometry.alignSize());
      }
      ResourceId id = where.id();
      LeaderRecord fresh =
          LeaderRecord.freshPaxos(id.lockspace(), id.resource(), geometry, numHosts);
      LeaderRecord leader =
          cleared
              ? fresh.cleared(context.clock().monotonicSeconds())
              : context.config().format().of(fresh);
      AreaFormat.resource(disks, geometry, leader, timeout);
    } finally {
      Runnable end =
          () -> {
            // A late write of this format would wipe out a lease that was acquired meanwhile.
            stores.forEach(store -> store.awaitWritesSettled());
            stores.forEach(BlockStore::close);
            context.table().endFormat(where.id());
          };
      if (stores.stream().anyMatch(store -> store.unsettledWrites() > 0)) {
        context.tasks().start("settle " + where.id(), end);
      } else {
        end.run();
      }
    }
  }
}
