// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
import java.util.Optional;

/**
 * Gives access to the delta leases of the other hosts in a joined lockspace. A Paxos lease uses
 * them to judge whether an owner is alive. Implemented by the code that renews the delta lease.
 * Thread-safe.
 */
public interface HostViews {

  /**
   * How many hosts the lockspace has room for: delta leases exist for the ids from 1 to this
   * number.
   */
  int maxHosts();

  /**
   * What has been seen of a host so far; no I/O.
   *
   * @return empty if that host's record was never read
   */
  Optional<HostSighting> sighting(long hostId);

  /**
   * Reads a host's delta record afresh within one io timeout, and checks it; see {@link
   * DeltaRecords#read}.
   *
   * @param hostId 1 to {@link #maxHosts()}
   * @throws LeaseException the LEADER_ code of a check that the record fails; an I/O error;
   *     ACQUIRE_LOCKSPACE if the lockspace is no longer joined; ACQUIRE_IDDISK if its storage
   *     cannot be opened
   */
  LeaderRecord readDelta(long hostId) throws LeaseException;

  /**
   * Returns the highest host id that can exist. May read the lockspace, at most once a second.
   *
   * @return empty if that is not known now; then every host that a lease has room for may write to
   *     it
   */
  default Optional<HostCensus> census() {
    return Optional.empty();
  }

  /**
   * How long one transfer takes at present, judged by this host's last renewals. It is zero if that
   * is unknown, as when the renewals fail. Use it only to wait longer for the transfers of others,
   * and never for a time that decides safety.
   */
  default Duration latency() {
    return Duration.ZERO;
  }
}
