// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.FencedHost;
import dev.leasehold.lease.FencedHost.Step;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimPause;
import dev.leasehold.simulator.host.SimTasks;
import dev.leasehold.simulator.node.Node;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * An administrator who confirms on one machine that another machine is fenced, as with {@code
 * leasehold fenced}.
 */
final class Fencing {
  private static final Name SPACE = Name.of(Node.SPACE);

  private final Machine machine;
  private final SimContext context;
  private final Storage storage;

  /**
   * Creates the command.
   *
   * @param machine the machine on which the command runs
   * @param context the seat of that machine's daemon
   * @param storage the storage as that daemon sees it
   */
  Fencing(Machine machine, SimContext context, Storage storage) {
    this.machine = machine;
    this.context = context;
    this.storage = storage;
  }

  /**
   * Confirms another machine as fenced.
   *
   * @param host the host id and name with which that machine joined last
   */
  void confirmFenced(Machine other, Machine.Identity host) {
    machine.log("somebody says that " + other + " is off, host id " + host.hostId());
    Duration timeout = Duration.ofSeconds(machine.plan().ioTimeout());
    boolean small = machine.world().plan().unit() == 512;
    Geometry sizes = small ? Geometry.SECTOR_512 : Geometry.SECTOR_4K_1M;
    try (BlockStore store = storage.open(Node.AREA, timeout)) {
      LeaseArea area = new LeaseArea(store, 0, sizes);
      LeaderRecord shown = DeltaRecords.read(area, SPACE, host.hostId(), timeout);
      if (shown.isFree() || !shown.resourceName().sameName(Name.of(host.name()))) {
        machine.log("it has left, or somebody else has its host id");
        return;
      }
      new FencedHost(
              area,
              SPACE,
              Optional.empty(),
              "admin",
              timeout,
              context.clock(),
              new SimPause(new SimTasks(context)))
          .run(List.of(shown), Duration.ZERO, step -> onStep(other, step));
    } catch (StorageException e) {
      machine.log("not fenced: " + e.getMessage());
    } catch (LeaseException e) {
      machine.log("not fenced: " + e.code() + " " + e.getMessage());
      if (e.code() == ErrorCode.AIO_TIMEOUT) {
        other.noteFencing(); // the write that frees the record may have landed anyway
      }
    }
  }

  private void onStep(Machine other, Step step) {
    machine.log(other + ": " + step);
    if (step != Step.MARKED) {
      machine.world().count("FREED_BY_FENCING");
      other.noteFencing();
    }
  }
}
