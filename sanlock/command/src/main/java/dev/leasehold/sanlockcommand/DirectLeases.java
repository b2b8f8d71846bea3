// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.AcquireException;
import dev.leasehold.lease.AcquireTerms;
import dev.leasehold.lease.AreaObserver;
import dev.leasehold.lease.DeltaLease;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.HostSighting;
import dev.leasehold.lease.HostViews;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.LeaseEnvironment;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.lease.PaxosLease;
import dev.leasehold.lease.PendingRelease;
import dev.leasehold.lease.ReacquirePolicy;
import dev.leasehold.lease.Timing;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.linux.OwnName;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireResource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;

/**
 * The {@code sanlock direct} actions that acquire and release leases, as the host that the command
 * line names. No lockspace is joined, so the leases are not renewed afterwards, and no process is
 * stopped when they expire.
 */
record DirectLeases(Line line) {

  /**
   * Performs one of the three actions on a host id. {@code acquire_id} acquires it, which takes at
   * least two io timeouts; a record under the name of {@code -e} is taken over without waiting for
   * its expiry. {@code renew_id} writes the record as a renewal would, whoever had it last and even
   * if it was released. {@code release_id} frees it.
   */
  void changeHostId() throws LeaseException {
    WireLockspace wire = line.lockspace();
    if (!line.hasLockspacePath()) {
      throw ErrorCode.ENODEV.fault("the lockspace has no path");
    }
    try (DirectDisk disk = DirectDisk.open(wire.disk().path().toString(), line, true)) {
      if (wire.hostId() < 1) {
        throw ErrorCode.EINVAL.fault("there is no host id 0");
      }
      long offset = wire.disk().offset();
      LeaseArea area = new LeaseArea(disk.store(), offset, lockspaceSizes(disk.leader(offset)));
      long at = (wire.hostId() - 1) * area.geometry().sectorSize();
      LeaderRecord found = disk.leader(offset + at);
      found.verifyDelta(wire.name());
      if (line.action().equals("acquire_id")) {
        Timing timing = timing(disk);
        Name own = OwnName.of(line.text('e').filter(name -> !name.isEmpty()));
        new DeltaLease(
                area, wire.name(), wire.hostId(), own, timing, timing.io(), HostPorts.clock())
            .acquire(ReacquirePolicy.VOUCHED, HostPorts.pause(), AreaObserver.NONE);
        return;
      }
      if (found.ownerId() != wire.hostId()) {
        throw ErrorCode.EINVAL.fault("the record was never owned by that host id");
      }
      long now = HostPorts.clock().monotonicSeconds();
      LeaderRecord next =
          line.action().equals("renew_id")
              ? found.deltaRenewed(now, disk.ioTimeout(), found.event())
              : found.deltaReleased();
      Duration timeout = disk.timeout();
      area.replaceSector(at, found, to -> next.encode(to, 0), timeout, timeout, ValidityCheck.NONE);
    }
  }

  private static Geometry lockspaceSizes(LeaderRecord first) throws LeaseException {
    Optional<Geometry> sizes = first.geometry().or(() -> DirectDisk.smallestArea(first));
    return sizes.orElseThrow(() -> ErrorCode.EPERM.fault("there is no lockspace"));
  }

  private static Timing timing(DirectDisk disk) {
    return new Timing(disk.ioTimeout(), Timing.DEFAULT.watchdogFire());
  }

  /**
   * Acquires a resource, exclusively even if the argument says shared, as the original sanlock
   * command does. Without a lockspace no owner can be known to be dead, so a lease that another
   * host owns is refused with -241.
   */
  void acquire() throws LeaseException {
    if (line.longNumber('i') < 1) {
      // The original sanlock command makes host 0 the owner then, and no host can ever
      // free the lease.
      throw ErrorCode.EINVAL.fault("there is no host id 0");
    }
    WireResource wire = resource();
    List<DirectDisk> open = new ArrayList<>();
    try {
      List<LeaseDisk> disks = new ArrayList<>();
      for (WireDisk disk : wire.disks()) {
        open.add(DirectDisk.open(disk.path().toString(), line, true));
        disks.add(new LeaseDisk(open.getLast().store(), disk.offset()));
      }
      LeaderRecord leader = open.getFirst().leader(disks.getFirst().offset());
      if (!DirectScan.isLease(leader)) {
        throw ErrorCode.EPERM.fault("there is no lease");
      }
      Geometry sizes = leader.geometry().orElse(Geometry.SECTOR_512);
      LeaseEnvironment environment =
          new LeaseEnvironment(
              wire.lockspace(),
              new Member(line.longNumber('i'), line.longNumber('g')),
              timing(open.getFirst()),
              new NoLockspace(),
              ValidityCheck.NONE,
              HostPorts.clock(),
              new Random(),
              _ -> {});
      new PaxosLease(wire.name(), disks, sizes, environment)
          .acquire(
              AcquireTerms.of(HoldMode.EXCLUSIVE), HostPorts.pause(), OwnerWait.Listener.SILENT);
    } catch (AcquireException e) {
      e.retract().ifPresent(PendingRelease::attempt);
      throw e;
    } finally {
      open.forEach(DirectDisk::close);
    }
  }

  /**
   * Checks the leader record and never writes, as the original sanlock command does. It acts as
   * host 0 (docs/spec/ondisk.md 11.12): it succeeds without a change if some host wrote the lease
   * last, and fails with RELEASE_OWNER if no host ever wrote it.
   */
  void release() throws LeaseException {
    ResourceLocation where = DirectActions.location(resource());
    if (DirectActions.engine().leases().readResource(where).writeId() == 0) {
      throw ErrorCode.RELEASE_OWNER.fault("nobody ever had it");
    }
  }

  private WireResource resource() throws LeaseException {
    WireResource wire = line.resource().orElseThrow(() -> ErrorCode.EINVAL.fault("no resource"));
    if (wire.disks().isEmpty()) {
      throw ErrorCode.EPERM.fault("the resource has no path");
    }
    return wire;
  }

  /** The view without a joined lockspace, in which no host's heartbeat is known. */
  private static final class NoLockspace implements HostViews {
    @Override
    public int maxHosts() {
      return Geometry.SECTOR_512.maxHosts();
    }

    @Override
    public Optional<HostSighting> sighting(long hostId) {
      return Optional.empty();
    }

    @Override
    public LeaderRecord readDelta(long hostId) throws LeaseException {
      throw new LeaseException(ErrorCode.ACQUIRE_LOCKSPACE, "no lockspace is joined");
    }
  }
}
