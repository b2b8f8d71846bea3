// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.LeaderRecord;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * One version of a lease, as its leader record or a ballot has it.
 *
 * @param owner the host that holds the lease in this version, or has held it
 * @param free whether that host has released it
 */
public record LeaseVersion(Member owner, long lver, boolean free) {

  /** Converts a leader record; empty if the lease was never taken or its owner id is invalid. */
  public static Optional<LeaseVersion> of(LeaderRecord record) {
    if (record.ownerId() < 1) {
      return Optional.empty();
    }
    Member owner = new Member(record.ownerId(), record.ownerGeneration());
    // If a host has died with a lease, and fails to acquire it again in a later generation, its
    // cleanup marks the old leader record as free.
    // That must not count as a release, or the lost guest would seem to have been stopped on
    // purpose.
    boolean isTidiedAway =
        record.writeId() == record.ownerId() && record.writeGeneration() > record.ownerGeneration();
    return Optional.of(new LeaseVersion(owner, record.lver(), record.isFree() && !isTidiedAway));
  }

  /**
   * The versions that a whole lease names.
   *
   * @param ballot the outcome of a ballot for a later version than the leader record's. That ballot
   *     is unfinished, or a late write has set the leader record back
   * @param sharers the hosts that hold the lease in shared mode, alive or not
   * @param newestBallots see {@link LeaseOwners#newestBallots}
   */
  public record WithBallot(
      LeaseVersion leader,
      Optional<LeaseVersion> ballot,
      List<Member> sharers,
      Map<Long, Long> newestBallots) {

    /** Converts a lease that was read; empty if the lease was never taken. */
    static Optional<WithBallot> of(LeaseOwners lease) {
      Optional<LeaseVersion> ballot =
          lease
              .ballot()
              .map(it ->
                  new LeaseVersion(
                      new Member(it.owner().hostId(), it.owner().generation()),
                      it.lver(),
                      it.givenUp()));
      List<Member> sharers =
          (lease.ownerShares() ? lease.owners() : lease.sharers())
              .stream().map(it -> new Member(it.hostId(), it.generation())).toList();
      return LeaseVersion.of(lease.leader())
          .map(leader -> new WithBallot(leader, ballot, sharers, lease.newestBallots()));
    }

    /**
     * Whether a host other than {@code owner} has asked for the lease after a version. That may be
     * the only trace of a migration's destination, whose share does not raise the version.
     */
    public boolean wasAskedForAfter(long lver, Member owner) {
      return newestBallots.entrySet().stream()
          .anyMatch(it -> it.getKey() != owner.hostId() && it.getValue() > lver);
    }

    /**
     * Returns the hosts, alive or not, that have got the lease after a version and still have it.
     */
    public List<Member> holdersAfter(long lver) {
      return Stream.concat(
              Stream.of(newest())
                  .filter(it -> !it.free() && it.lver() > lver)
                  .map(LeaseVersion::owner),
              sharers.stream().filter(it -> newestBallots.getOrDefault(it.hostId(), 0L) > lver))
          .toList();
    }

    /** Returns the newest version. The next holder gets the version after it. */
    public LeaseVersion newest() {
      return ballot.orElse(leader);
    }
  }
}
