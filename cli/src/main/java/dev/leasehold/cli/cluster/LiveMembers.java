// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSighting;
import java.util.Map;
import java.util.Optional;

/**
 * Tells the live members of the lease store from the others, without watching them. A member counts
 * as live unless it is fenced, or this host's daemon has missed its heartbeat.
 *
 * @param seen what the daemon has seen of each host id; empty if no daemon runs
 */
record LiveMembers(Map<Long, DaemonSighting> seen) {
  /** Asks this host's daemon about the lease store. */
  static Optional<DaemonReport> askDaemon(LeaseStore store) {
    LeaseDirectory directory = LeaseDirectory.ofDaemon(store.path());
    return DaemonInquiry.ask(directory).reportIfAnswered();
  }

  static LiveMembers of(Optional<DaemonReport> daemon) {
    return new LiveMembers(daemon.map(DaemonReport::hosts).orElse(Map.of()));
  }

  /** A member that has renewed its delta lease since the daemon was asked is live again. */
  boolean has(LeaderRecord lease) {
    DaemonSighting last = seen.get(lease.ownerId());
    boolean isUnresponsive =
        last != null
            && last.timestamp() == lease.timestamp()
            && last.changedAgo().compareTo(Timing.maxPause(lease.ioTimeout())) > 0;
    return !isUnresponsive && !lease.hasFlag(LeaderRecord.DECLARED_DEAD);
  }
}
