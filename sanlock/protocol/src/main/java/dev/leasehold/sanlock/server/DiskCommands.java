// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceOnDisk;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireRecord;
import dev.leasehold.sanlock.wire.WireResource;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** The commands that read and initialise areas on storage (docs/spec/wire.md 4.15 – 4.17). */
record DiskCommands(ServerContext context) {
  Answer align(Call call) throws LeaseException {
    String path = LeaseTerms.path(call.request().first(WireDisk.class));
    return call.result(lockspaceSizes(path).alignSize());
  }

  /**
   * The default sizes of a lockspace at this path. Any failure to open it is reported as ENODEV.
   */
  private Geometry lockspaceSizes(String path) throws LeaseException {
    if (path.isEmpty()) {
      throw ErrorCode.ENODEV.fault("an empty path leads nowhere");
    }
    try {
      return context.indexes().defaultGeometry(path);
    } catch (LeaseException e) {
      throw ErrorCode.ENODEV.fault(e.detail(), e);
    }
  }

  Answer writeLockspace(Call call) throws LeaseException {
    WireLockspace lockspace = call.lockspace();
    LeaseTerms.requireKnownFlags(lockspace);
    LeaseTerms.requireIoTimeout(call.header().data2(), 0);
    Optional<Geometry> wanted = LeaseTerms.wantedSizes(lockspace.flags());
    boolean change = call.has(Flags.WRITE_FLAGS);
    if (change && wanted.isEmpty()) {
      throw ErrorCode.EINVAL.fault("to change a lockspace its sector and align size must be given");
    }
    String path = LeaseTerms.path(lockspace.disk());
    Geometry geometry = wanted.isPresent() ? wanted.get() : lockspaceSizes(path);
    long offset = lockspace.disk().offset();
    int ioTimeout = call.header().data2();
    boolean neverExpires = Flags.has(lockspace.flags(), Flags.LS_NO_TIMEOUT);
    LockspaceFormat format =
        new LockspaceFormat(lockspace.name(), path, offset, geometry, ioTimeout, neverExpires);
    if (change) {
      context.lockspaces().changeExpiry(format);
    } else {
      context.lockspaces().formatLockspace(format, context.guard());
    }
    return call.done();
  }

  Answer writeResource(Call call) throws LeaseException {
    WireResource resource = call.resource();
    LeaseTerms.requireKnownFlags(resource);
    ResourceLocation where = LeaseTerms.location(resource);
    Optional<Geometry> wanted = LeaseTerms.wantedSizes(resource.flags());
    Geometry geometry =
        wanted.isPresent()
            ? wanted.get()
            : context.indexes().defaultGeometry(where.disks().getFirst().path());
    // libsanlock sends num_hosts in the field that is meant for the maximum of hosts
    // (docs/spec/wire.md 4.16).
    long numHosts = Integer.toUnsignedLong(call.header().data());
    boolean clear = call.has(Flags.WRITE_CLEAR);
    context.leases().writeResource(where, geometry, numHosts, clear, context.guard());
    return call.done();
  }

  Answer readLockspace(Call call, boolean withHost) throws LeaseException {
    WireLockspace asked = call.lockspace();
    long hostId = asked.hostId() == 0 ? 1 : asked.hostId();
    Optional<Name> expected = asked.name().isEmpty() ? Optional.empty() : Optional.of(asked.name());
    String path = LeaseTerms.path(asked.disk());
    LockspaceOnDisk found =
        context.lockspaces().readLockspace(path, asked.disk().offset(), hostId, expected);
    int sized = LeaseTerms.withSizes(asked.flags() & ~Flags.LS_NO_TIMEOUT, found.geometry());
    int flags = sized | (found.neverExpires() ? Flags.LS_NO_TIMEOUT : 0);
    WireLockspace reply = new WireLockspace(found.name(), hostId, flags, asked.disk());
    WireHost host =
        new WireHost(hostId, found.generation(), found.timestamp(), found.ioTimeout(), 0);
    return call.with(found.ioTimeout(), withHost ? List.of(reply, host) : List.of(reply));
  }

  Answer initHost(Call call) throws LeaseException {
    WireLockspace lockspace = call.lockspace();
    LeaderRecord wanted = call.request().first(WireRecord.class).leader();
    LeaseTerms.requireKnownFlags(lockspace);
    if (wanted.ownerGeneration() < 0) {
      String given = Long.toUnsignedString(wanted.ownerGeneration());
      throw ErrorCode.EINVAL.fault(
          "generation " + given + ": the next ones would begin with 0 again");
    }
    WireDisk disk = lockspace.disk();
    LockspaceSpec where =
        new LockspaceSpec(lockspace.name(), wanted.ownerId(), LeaseTerms.path(disk), disk.offset());
    int ioTimeout = call.header().data2();
    context
        .lockspaces()
        .initHost(where, wanted.ownerGeneration(), wanted.resourceName(), ioTimeout);
    return call.done();
  }

  Answer readResource(Call call) throws LeaseException {
    WireResource asked = call.resource();
    LeaderRecord leader = context.leases().readResource(LeaseTerms.location(asked));
    Geometry geometry = Geometry.ofLeader(leader.flags(), leader.sectorSize());
    WireResource reply =
        asked
            .withoutDisks()
            .withNames(leader.spaceName(), leader.resourceName())
            .withLver(leader.lver())
            .withFlags(LeaseTerms.withSizes(asked.flags(), geometry));
    return call.with(0, List.of(reply));
  }

  Answer readOwners(Call call) throws LeaseException {
    WireResource asked = call.resource();
    LeaseOwners found = context.leases().readOwners(LeaseTerms.location(asked));
    checkNames(asked, found.leader());
    if (!LeaseTerms.haveSizes(asked.flags(), found.geometry())) {
      throw ErrorCode.EINVAL.fault("the lease has other sizes than those given");
    }
    boolean shared = !found.sharers().isEmpty();
    WireResource reply =
        asked
            .withoutDisks()
            .withLver(found.leader().lver())
            .withFlags(asked.flags() | (shared ? Flags.RES_SHARED : 0));
    List<WirePart> parts = new ArrayList<>(List.of(reply));
    for (LeaseOwners.Owner owner : found.owners()) {
      parts.add(new WireHost(owner.hostId(), owner.generation(), owner.timestamp(), 0, 0));
    }
    return call.with(found.owners().size(), parts);
  }

  /** Checks both names. Unlike in READ_RESOURCE, an empty name is not a wildcard here. */
  private static void checkNames(WireResource asked, LeaderRecord leader) throws LeaseException {
    if (!asked.lockspace().sameName(leader.spaceName())) {
      throw ErrorCode.LEADER_LOCKSPACE.fault("the lockspace's name must be given");
    }
    if (!asked.name().sameName(leader.resourceName())) {
      throw ErrorCode.LEADER_RESOURCE.fault("the resource's name must be given");
    }
  }
}
