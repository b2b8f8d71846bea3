// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;

/** How a renewal ended (docs/spec/algorithms.md 2.3). */
public sealed interface RenewalResult {

  /**
   * The new timestamp is on the disk.
   *
   * @param hold the new state
   * @param read how long this renewal spent reading, including its wait for a late read of the
   *     previous renewal
   * @param write how long the write took; both in whole milliseconds
   * @param late whether our lease had already run out when this renewal read the disk. The record
   *     was still our own, and renewing it keeps other hosts from taking our leases while holders
   *     are being stopped, but the lockspace is lost anyway
   */
  record Renewed(DeltaHold hold, Duration read, Duration write, boolean late)
      implements RenewalResult {}

  /**
   * The renewal has failed, and the caller should try again soon. Whether a write took effect is
   * not known.
   *
   * @param cause AIO_TIMEOUT or another I/O error
   */
  record Failed(LeaseException cause) implements RenewalResult {}

  /**
   * Our record was overwritten: the lockspace is lost at once, without waiting for 8 io timeouts.
   * Nothing was written.
   *
   * @param cause RENEW_OWNER, RENEW_DIFF, RENEW_DEAD_EXT (this host was declared dead), or
   *     LEADER_MAGIC, _VERSION, _SECTORSIZE, _LOCKSPACE, _CHECKSUM
   */
  record Corrupt(LeaseException cause) implements RenewalResult {}

  /**
   * Our lease expired between the read and the write, that is in a pause of this process. Nothing
   * was written: the host id may be another host's by now. The lockspace is lost.
   */
  record Expired() implements RenewalResult {}
}
