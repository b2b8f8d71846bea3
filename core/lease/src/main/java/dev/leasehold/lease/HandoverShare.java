// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.lease.AcquireTerms.Term;
import dev.leasehold.ondisk.BallotArea;
import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.HostSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ModeBlock;
import dev.leasehold.storage.Block;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Takes a share of a lease with one write instead of five, if the owner of the lease's newest
 * version <i>hands it over</i>: that owner has marked its sector as released and shared. A
 * migrating guest stands still for this write (docs/tla/Handover.tla).
 *
 * <p>No ballot is needed, because nobody holds such a lease exclusively. Any host that wants to,
 * with sanlock too, first writes a dblock for a later version and then reads the shared marks. This
 * host first writes its mark and then reads the dblocks. So at least one of the two hosts sees the
 * other, and gives way.
 *
 * <p>The lease keeps its version. The mark is written together with the first phase of a ballot
 * that is never continued, and that dblock still shows after the release that this host has had the
 * lease.
 */
record HandoverShare(DiskSet disks, LeaseEnvironment env, Pause pause) {
  private static final Duration MIN_POLL = Duration.ofMillis(1);

  /** The pause between two polls is this fraction of the time that has been waited so far. */
  private static final int POLL_DIVISOR = 16;

  /**
   * Takes the share. Unless the terms forbid to wait, an exclusive owner has one io timeout to make
   * its handover.
   *
   * @return empty if the lease is not handed over; it must then be acquired by a ballot
   * @throws AcquireException if the lease cannot be read or written
   */
  Optional<PaxosHold> take(AcquireTerms terms) throws AcquireException {
    if (disks.areas().size() > 1 || terms.has(Term.WANTED_LVER) || terms.has(Term.NEW_NUM_HOSTS)) {
      return Optional.empty();
    }
    Optional<SharedVersion> version;
    try {
      version = awaitHandover(terms.has(Term.OWNER_NO_WAIT) ? Duration.ZERO : disks.timeout());
    } catch (LeaseException e) {
      throw Acquisition.failed(e);
    }
    return version.isPresent() ? accept(version.get()) : Optional.empty();
  }

  /**
   * A version of the lease that its owner hands over.
   *
   * @param own the dblock that this host writes beside its mark
   */
  private record SharedVersion(LeaderRecord leader, Dblock own) {}

  private Optional<SharedVersion> awaitHandover(Duration limit) throws LeaseException {
    long begun = env.clock().bootNanos();
    while (true) {
      Sectors found = disks.series(this::readLeaderAndSectors);
      LeaderRecord leader = found.leader();
      long hostId = env.member().hostId();
      // A leader record that a third host wrote may have too low a num_hosts (see HostRange).
      if (disks.swaps()
          || leader.writeId() != leader.ownerId()
          || leader.ownerId() == hostId
          || found.laterBallots() > 0) {
        return Optional.empty();
      }
      if (found.isHandedOver()) {
        long mbal = BallotNumber.above(found.maxMbal(), leader.maxHosts(), hostId);
        return Optional.of(new SharedVersion(leader, Dblock.phase1(mbal, leader.lver() + 1)));
      }
      Duration waited = Duration.ofNanos(env.clock().bootNanos() - begun);
      if (leader.isFree()
          || waited.compareTo(limit) >= 0
          || pause.isCancelled()
          || !pause.sleep(MIN_POLL.plus(waited.dividedBy(POLL_DIVISOR)))) {
        return Optional.empty();
      }
    }
  }

  private Optional<PaxosHold> accept(SharedVersion version) throws AcquireException {
    Optional<AcquireHint> _ = disks.takeHint(); // The hint is stale once our dblock changes.
    PaxosRelease retract = PaxosRelease.retract(disks, version.own(), ModeBlock.NONE);
    try {
      if (!disks.series(() -> markAndCheck(version))) {
        retract.run();
        return Optional.empty();
      }
    } catch (LeaseException e) {
      throw Acquisition.takeBack(e, retract);
    }
    LeaderRecord leader = Acquisition.asFreed(version.leader(), env);
    return Optional.of(
        new PaxosHold(
            HoldMode.SHARED, leader, version.own(), disks.geometry(), version.own().mbal()));
  }

  /** Writes this host's mark, and returns whether every later owner is certain to see it. */
  private boolean markAndCheck(SharedVersion version) throws LeaseException {
    long hostId = env.member().hostId();
    HostSector mark = new HostSector(version.own(), ModeBlock.shared(env.member().generation()));
    DiskSet.Results<LeaseArea> written = disks.writeHostSector(hostId, mark);
    if (!written.faults().isEmpty()) {
      throw written.faults().getFirst();
    }
    Sectors found = readSectors(version.leader());
    // The leader record is read last, because sanlock may erase a dblock once its ballot is won.
    return mark.equals(found.byHost().get(hostId))
        && found.laterBallots() == 1
        && disks.readLeader().lver() == version.leader().lver();
  }

  /** The used sectors of a lease, and a leader record that was read before them. */
  private record Sectors(LeaderRecord leader, Map<Long, HostSector> byHost, long maxMbal) {

    /**
     * Whether the owner shares its version. Its sector says that one write before the leader record
     * is free.
     */
    boolean isHandedOver() {
      HostSector owners = byHost.get(leader.ownerId());
      return owners != null
          && owners.dblock().lver() == leader.lver()
          && owners.dblock().isReleased()
          && owners.mode().equals(ModeBlock.shared(leader.ownerGeneration()));
    }

    /** How many hosts have begun a ballot for a version after that of the leader record. */
    long laterBallots() {
      return byHost.values().stream()
          .filter(sector -> Long.compareUnsigned(sector.dblock().lver(), leader.lver()) > 0)
          .count();
    }
  }

  private Sectors readLeaderAndSectors() throws LeaseException {
    LeaderRecord leader = disks.readLeader();
    disks.adopt(leader);
    return readSectors(leader);
  }

  private Sectors readSectors(LeaderRecord leader) throws LeaseException {
    LeaseArea area = disks.firstArea();
    int length = LeaseStart.lengthFor(area, disks.geometry(), leader.numHosts());
    try (Block block = area.read(0, length, disks.timeout())) {
      BallotArea ballots = new BallotArea(block.bytes(), disks.geometry(), leader.numHosts());
      Map<Long, HostSector> byHost = new HashMap<>();
      ballots.forEachUsed(byHost::put);
      return new Sectors(leader, byHost, ballots.survey().maxMbal());
    }
  }
}
