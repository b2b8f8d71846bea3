// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.AreaCheck;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/**
 * Refuses to format an area that is in use on any host, under whatever name and path: it reads what
 * is on the disk where the new area is to be. A host that takes a lease between this check and the
 * write is not detected.
 */
record AreaGuard(LeaseManager manager) implements AreaCheck {
  private static final int MIN_AREA_SIZE = 1 << 20;
  private static final long MAX_AREA_SIZE = 8 << 20;

  /**
   * The errors which prove that there is no area that a host could be using. After any other error,
   * of the storage or of this host, the area may be in use, and the write might still succeed.
   */
  private static final Set<ErrorCode> NOTHING =
      EnumSet.of(
          ErrorCode.LEADER_MAGIC,
          ErrorCode.LEADER_CHECKSUM,
          ErrorCode.LEADER_SECTORSIZE,
          ErrorCode.LEADER_NUMHOSTS,
          ErrorCode.ADDLS_SIZES,
          ErrorCode.EMSGSIZE);

  /**
   * Checks every lease and lockspace that would be overwritten, even in part.
   *
   * @throws LeaseException EBUSY if a host that is or may be alive uses one of them; the underlying
   *     fault if that cannot be determined
   */
  @Override
  public void check(BlockStore store, long offset, long length) throws LeaseException {
    long first = Math.max(0, offset - MAX_AREA_SIZE + MIN_AREA_SIZE);
    for (long at = first - first % MIN_AREA_SIZE; at < offset + length; at += MIN_AREA_SIZE) {
      checkArea(store, at, Math.max(0, offset - at));
    }
    if (offset % MIN_AREA_SIZE != 0) {
      checkArea(store, offset, 0);
    }
  }

  /**
   * Checks the area at byte offset {@code at}. It overlaps the new area only if it is longer than
   * {@code reach} bytes.
   */
  private void checkArea(BlockStore store, long at, long reach) throws LeaseException {
    Optional<Geometry> lockspace = readIfPresent(() -> DeltaRecords.probe(store, at, 0, timeout()));
    if (lockspace.isEmpty()) {
      checkLease(new LeaseDisk(store, at), reach);
    } else if (lockspace.get().alignSize() > reach) {
      checkLockspace(new LeaseArea(store, at, lockspace.get()));
    }
  }

  private Duration timeout() {
    return Duration.ofSeconds(manager.config().ioTimeout());
  }

  private interface AreaQuery<T> {
    T read() throws LeaseException;
  }

  private static <T> Optional<T> readIfPresent(AreaQuery<T> query) throws LeaseException {
    try {
      return Optional.of(query.read());
    } catch (LeaseException e) {
      if (NOTHING.contains(e.code())) {
        return Optional.empty();
      }
      throw e;
    }
  }

  private void checkLockspace(LeaseArea area) throws LeaseException {
    List<Long> inUse = hostIdsInUse(area);
    if (!inUse.isEmpty()) {
      throw ErrorCode.EBUSY.fault(
          ("%s has a lockspace that hosts have joined and not left (host ids %s); leave it there"
                  + " first. If you are sure that none of them runs, write it with \"sanlock direct"
                  + " init\"")
              .formatted(area.store().path(), inUse));
    }
  }

  /** The host ids in use. The area is read in pieces, because many clients may ask at once. */
  private List<Long> hostIdsInUse(LeaseArea area) throws LeaseException {
    Geometry geometry = area.geometry();
    List<Long> inUse = new ArrayList<>();
    for (long piece = 0; piece < geometry.alignSize(); piece += MIN_AREA_SIZE) {
      long firstId = piece / geometry.sectorSize() + 1;
      try (Block block = area.read(piece, MIN_AREA_SIZE, timeout())) {
        for (int at = 0; at < MIN_AREA_SIZE; at += geometry.sectorSize()) {
          long id = firstId + at / geometry.sectorSize();
          if (geometry.isHostId(id) && isInUse(LeaderRecord.decode(block.bytes(), at))) {
            inUse.add(id);
          }
        }
      }
    }
    return inUse;
  }

  private static boolean isInUse(LeaderRecord record) {
    try {
      record.verifyDelta(Name.EMPTY);
      return !record.isFree();
    } catch (LeaseException e) {
      return !NOTHING.contains(e.code());
    }
  }

  private void checkLease(LeaseDisk disk, long reach) throws LeaseException {
    Optional<LeaderRecord> leader =
        readIfPresent(() -> LeaseOwners.readLeader(disk, Name.EMPTY, Name.EMPTY, timeout()));
    if (leader.isEmpty()
        || Geometry.ofLeader(leader.get().flags(), leader.get().sectorSize()).alignSize()
            <= reach) {
      return;
    }
    Optional<LeaseOwners> found =
        readIfPresent(
            () -> LeaseOwners.read(disk, Name.EMPTY, Name.EMPTY, Optional.empty(), timeout()));
    if (found.isPresent()) {
      checkOwners(disk.store().path(), found.get());
    }
  }

  private void checkOwners(String path, LeaseOwners found) throws LeaseException {
    Name space = found.leader().spaceName();
    for (LeaseOwners.Owner owner : found.owners()) {
      if (mayLive(space, owner)) {
        throw ErrorCode.EBUSY.fault(
            ("%s has lease %s:%s, held by host %s, which is not known to be dead; end its"
                    + " holder there. If you are sure that nobody uses it, join its lockspace here"
                    + " first, or write it with \"sanlock direct init\"")
                .formatted(path, space, found.leader().resourceName(), owner.hostId()));
      }
    }
  }

  private boolean mayLive(Name space, LeaseOwners.Owner owner) {
    if (manager.lockspaces().find(space).isEmpty()) {
      return true; // This host has not joined the lockspace, so it knows no heartbeats.
    }
    try {
      return manager.lockspaces().hosts(space, OptionalLong.of(owner.hostId())).stream()
          .noneMatch(host -> isGone(host, owner.generation()));
    } catch (LeaseException e) {
      return true;
    }
  }

  /**
   * Whether an owner is certainly gone. A lower generation proves nothing: the host may have
   * rejoined and taken the lease since we last read its record.
   */
  private static boolean isGone(HostView host, long generation) {
    boolean left = host.state() == HostState.DEAD || host.state() == HostState.FREE;
    return host.generation() > generation || (host.generation() == generation && left);
  }
}
