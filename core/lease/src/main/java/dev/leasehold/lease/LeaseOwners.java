// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.BallotArea;
import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Who holds a lease according to its disk, alive or not (docs/spec/algorithms.md 3.12).
 *
 * @param leader the leader record
 * @param geometry sizes of the lease area
 * @param exclusive the owner that the leader names, if any
 * @param givenBack whether that owner has released the lease although it is still named ({@link
 *     BallotArea#isGivenBack})
 * @param ownerShares whether that owner's mode block says SHARED, as in the middle of a conversion
 * @param sharers the hosts whose mode block says SHARED, except that owner, by ascending host id
 * @param ballot the newest ballot for a version that the leader record does not show
 * @param newestBallots for each host id that has used the lease, the version of its last ballot. A
 *     host that has taken a handover share shows only here, once it has released that share
 */
public record LeaseOwners(
    LeaderRecord leader,
    Geometry geometry,
    Optional<Owner> exclusive,
    boolean givenBack,
    boolean ownerShares,
    List<Owner> sharers,
    Optional<Proposal> ballot,
    Map<Long, Long> newestBallots) {
  private static final int LEADER_READ = 4096;

  /**
   * One owner.
   *
   * @param hostId its host id
   * @param generation its generation when it took the lease
   * @param timestamp seconds of its own clock; 0 for a shared holder
   */
  public record Owner(long hostId, long generation, long timestamp) {}

  /**
   * The outcome of a ballot that the leader record does not show. Either the ballot is unfinished,
   * or a late write has set the leader record back. The next ballot gives this version to this
   * owner, so any other host gets a later version.
   *
   * @param givenUp whether the owner's dblock proves that it does not hold that version
   */
  public record Proposal(Owner owner, long lver, boolean givenUp) {}

  /** Copies the collections. */
  public LeaseOwners {
    sharers = List.copyOf(sharers);
    newestBallots = Map.copyOf(newestBallots);
  }

  /** All owners, the exclusive one first. */
  public List<Owner> owners() {
    return Stream.concat(exclusive.stream(), sharers.stream()).toList();
  }

  /**
   * Reads the owners of a lease from its disk. No lockspace need be joined; nothing is written.
   *
   * @param lockspace expected name; an empty name skips that check
   * @param resource expected name; an empty name skips that check
   * @param sizes what the caller says the sizes are; empty to learn them from the leader
   * @throws LeaseException EINVAL if {@code sizes} are wrong; LEADER_*; an I/O error
   */
  public static LeaseOwners read(
      LeaseDisk disk, Name lockspace, Name resource, Optional<Geometry> sizes, Duration timeout)
      throws LeaseException {
    LeaderRecord known = readLeader(disk, lockspace, resource, timeout);
    while (true) {
      Geometry geometry = checkedSizes(known, sizes);
      LeaseArea area = new LeaseArea(disk.store(), disk.offset(), geometry);
      int length = LeaseStart.lengthFor(area, geometry, known.numHosts());
      try (Block block = area.read(0, length, timeout)) {
        LeaderRecord leader = LeaderRecord.decode(block.bytes(), 0);
        leader.verifyPaxos(lockspace, resource, 0);
        if (leader.numHosts() == known.numHosts() && checkedSizes(leader, sizes).equals(geometry)) {
          return of(leader, new BallotArea(block.bytes(), geometry, leader.numHosts()), geometry);
        }
        known = leader;
      }
    }
  }

  private static Geometry checkedSizes(LeaderRecord leader, Optional<Geometry> sizes)
      throws LeaseException {
    Geometry geometry = Geometry.ofLeader(leader.flags(), leader.sectorSize());
    if (sizes.isPresent() && !sizes.get().equals(geometry)) {
      throw ErrorCode.EINVAL.fault("the lease has " + geometry + ", not " + sizes.get());
    }
    return geometry;
  }

  private static LeaseOwners of(LeaderRecord leader, BallotArea area, Geometry geometry) {
    Optional<Owner> exclusive =
        leader.isFree() || leader.ownerId() == 0
            ? Optional.empty()
            : Optional.of(
                new Owner(leader.ownerId(), leader.ownerGeneration(), leader.timestamp()));
    List<Owner> sharers = new ArrayList<>();
    Map<Long, Long> newest = new HashMap<>();
    area.forEachUsed((hostId, sector) -> {
      newest.put(hostId, sector.dblock().lver());
      if (sector.mode().isShared()) {
        sharers.add(new Owner(hostId, sector.mode().generation(), 0));
      }
    });
    boolean ownerShares =
        exclusive.isPresent() && sharers.removeIf(it -> it.hostId() == leader.ownerId());
    return new LeaseOwners(
        leader,
        geometry,
        exclusive,
        area.isGivenBack(),
        ownerShares,
        sharers,
        ballot(leader, area),
        newest);
  }

  private static Optional<Proposal> ballot(LeaderRecord leader, BallotArea area) {
    List<Dblock> dblocks = new ArrayList<>();
    area.forEachUsed((_, sector) -> dblocks.add(sector.dblock()));
    return dblocks.stream()
        .filter(
            dblock -> dblock.isValid() && Long.compareUnsigned(dblock.lver(), leader.lver()) > 0)
        .filter(dblock -> dblock.inp() >= 1 && dblock.inp() <= leader.numHosts())
        .max(
            Comparator.comparing(Dblock::lver, Long::compareUnsigned)
                .thenComparing(Dblock::bal, Long::compareUnsigned))
        .map(dblock ->
            new Proposal(
                new Owner(dblock.inp(), dblock.inp2(), dblock.inp3()),
                dblock.lver(),
                area.dblock(dblock.inp()).provesGivenUp(dblock.lver())));
  }

  /**
   * Reads and checks only the leader record (READ_RESOURCE).
   *
   * @param lockspace expected name; an empty name skips that check
   * @param resource expected name; an empty name skips that check
   * @throws LeaseException LEADER_*; an I/O error
   */
  public static LeaderRecord readLeader(
      LeaseDisk disk, Name lockspace, Name resource, Duration timeout) throws LeaseException {
    LeaseArea area = new LeaseArea(disk.store(), disk.offset(), Geometry.SECTOR_512);
    try (Block block = area.read(0, LEADER_READ, timeout)) {
      LeaderRecord leader = LeaderRecord.decode(block.bytes(), 0);
      leader.verifyPaxos(lockspace, resource, 0);
      return leader;
    }
  }
}
