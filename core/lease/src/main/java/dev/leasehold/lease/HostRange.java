// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The hosts whose sectors a ballot must scan: all that the lease has room for, or fewer if a census
 * shows that the others cannot have written (docs/spec/algorithms.md 8, item 15).
 *
 * @param numHosts that may have written
 * @param highestSeen the highest host whose sector held anything in the first read, which covered
 *     all: what hosts of a former lockspace left counts too. Empty: no census
 */
record HostRange(LeaseEnvironment env, long numHosts, OptionalLong highestSeen) {

  /**
   * The hosts that may take part in ballots for a version, going by a leader record: its num_hosts
   * says so for the version after its own. A late write may have brought the record back, and
   * num_hosts been raised since; and who writes a record for somebody else does not know what
   * num_hosts that one has set (docs/spec/algorithms.md 3.13). Then all that the area has room for
   * are scanned.
   *
   * @param room how many hosts the area has sectors for
   * @param census the highest host seen in a first read of all that num_hosts asks for
   */
  static HostRange of(
      LeaseEnvironment env, LeaderRecord leader, int room, long lver, OptionalLong census) {
    boolean known = lver == leader.lver() + 1 && leader.writeId() == leader.ownerId();
    long all = Math.min(room, Math.max(leader.numHosts(), leader.maxHosts()));
    return known
        ? new HostRange(env, leader.numHosts(), census)
        : new HostRange(env, all, OptionalLong.empty());
  }

  /** One that is good now and saves something. */
  Optional<HostCensus> census() {
    if (highestSeen.isEmpty()) {
      return Optional.empty();
    }
    return env.hosts().census().filter(this::isGood).filter(census -> hostsBy(census) < numHosts);
  }

  /** How many hosts are to be scanned by it. */
  long hostsBy(HostCensus census) {
    long used = Math.max(census.highest(), highestSeen.orElse(numHosts));
    return Math.max(used, env.member().hostId());
  }

  /** Asked when the scan has ended. */
  boolean isGood(HostCensus census) {
    return env.clock().bootNanos() < census.goodUntil();
  }
}
