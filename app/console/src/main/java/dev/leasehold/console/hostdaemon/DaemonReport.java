// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.hostdaemon;

import dev.leasehold.cluster.fault.Obstacle;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What a daemon said of itself at one moment.
 *
 * @param hostName its name in the records of its host ids
 * @param lockspaces all of them
 * @param here the one of the directory that it was asked about, once it is joined
 * @param hosts what it has seen of the hosts in that, by host id
 * @param held what it holds in that
 * @param resumed when it was restarted and went on with its leases, in words; empty if it was not
 * @param obstacle what keeps it out of the lease directory of its configuration
 * @param joinedBy when it will have joined that at the latest, if it is joining
 * @param troubles what is wrong with it although it protects its guests, a sentence each
 * @param askedNanos that moment, by the clock that counts suspended time
 */
public record DaemonReport(
    String hostName,
    DaemonWatchdog watchdog,
    List<DaemonSpace> lockspaces,
    Optional<DaemonSpace> here,
    Map<Long, DaemonSighting> hosts,
    List<DaemonHeld> held,
    String resumed,
    Optional<Obstacle> obstacle,
    Optional<Instant> joinedBy,
    List<String> troubles,
    long askedNanos) {

  /** Whether a record in the lockspace that it was asked about is the daemon's own. */
  public boolean isOwn(Member member) {
    return here.filter(space -> space.member().equals(member)).isPresent();
  }
}
