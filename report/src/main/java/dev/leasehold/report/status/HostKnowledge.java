// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.lease.Member;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.verdict.LeaseUsage;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.report.verdict.StopOutcomes;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * What this host knows at one moment without reading the storage. The daemon takes that from its
 * engine. A command that reads a store itself knows less, and keeps the default methods. No method
 * waits for the storage.
 */
public interface HostKnowledge {
  /** Returns the store to report on. */
  LeaseDirectory store();

  /** Returns the daemon's state with regard to the store; empty if no daemon answers. */
  Optional<DaemonReport> facts();

  /** Says why the daemon has not answered although its socket exists. */
  Optional<String> whyMute();

  /** Whether the store may be read. Otherwise the store is reported as hanging. */
  boolean mayRead();

  /**
   * Whether this host has written a delta lease in this boot, so that its timestamp is of our
   * clock.
   */
  boolean hasWritten(Member member, String ownerName);

  /** Completes the hosts that were read from the store with those that this host knows better. */
  default List<SeenHost> hosts(List<SeenHost> read) {
    return read;
  }

  /** Completes the leases that were read from the store with those that this host knows better. */
  default List<LeaseLine> leases(List<LeaseLine> read) {
    return read;
  }

  /**
   * Returns the leases that the daemon holds in the store. Those that were read may name their
   * disks.
   */
  default List<LeaseLine> held(List<LeaseLine> read) {
    return List.of();
  }

  /** Returns the names of the leases that need no read, as they are at the time of this call. */
  default Set<String> knownInFull() {
    return Set.of();
  }

  /** Returns the losses of leases in this boot, in any lockspace, oldest first. */
  default List<LossReport> losses() {
    return List.of();
  }

  /** Returns what became of the holders of lost leases. */
  default StopOutcomes outcomes() {
    return new StopOutcomes(_ -> false, _ -> false);
  }

  /** Returns the live processes that have leases of the daemon. */
  default List<HolderSnapshot> holders() {
    return List.of();
  }

  /**
   * Returns the problems that are known without the leases of other hosts, the most urgent first.
   *
   * @param isReadStuck whether a read of the store has got no answer for some seconds
   */
  List<Problem> problems(boolean isReadStuck, Instant now);

  /** Says what this host uses the store for. */
  LeaseUsage usage(boolean isReadStuck);

  /** Returns the daemon's guests and problems; empty unless a daemon of Leasehold answers. */
  default Optional<Report> report() {
    return facts().flatMap(DaemonReport::report);
  }
}
