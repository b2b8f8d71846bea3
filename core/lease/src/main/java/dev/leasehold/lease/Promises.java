// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.OutageTerms;

/**
 * What this host has promised to the other hosts of one lockspace, as their witness
 * (docs/internals/outage-design.md). Thread-safe; the methods answer from memory.
 */
public interface Promises {
  /**
   * The promises of a host that is not a witness for any host, and that therefore waits for the
   * long time of every record.
   */
  Promises NONE =
      new Promises() {
        @Override
        public boolean isWitness(long hostId, OutageTerms terms) {
          return false;
        }

        @Override
        public long promisedUntil(long hostId, LeaderRecord record) {
          return Long.MIN_VALUE;
        }

        @Override
        public boolean spares(long hostId, LeaderRecord record, long usualEnd) {
          return false;
        }

        @Override
        public boolean mayRenewUnseen(long hostId) {
          return false;
        }

        @Override
        public boolean isStorageSplit() {
          return false;
        }
      };

  /** Whether this host may judge the host that states these terms by their short time. */
  boolean isWitness(long hostId, OutageTerms terms);

  /**
   * Until when a host may rely on a promise of this host, in boot-time nanoseconds; {@link
   * Long#MIN_VALUE} if it has none.
   */
  long promisedUntil(long hostId, LeaderRecord record);

  /**
   * Whether an unresponsive host may be surviving a storage outage, so that it must not be fenced.
   *
   * @param usualEnd 8 io timeouts after its last renewal was seen, in boot-time nanoseconds
   */
  boolean spares(long hostId, LeaderRecord record, long usualEnd);

  /**
   * Whether a host may be renewing on a replica of the storage that this host does not see, so that
   * its unchanged record proves nothing (docs/internals/split-storage.md).
   */
  boolean mayRenewUnseen(long hostId);

  /** Whether the storage lacks a renewal that another host has confirmed over the network. */
  boolean isStorageSplit();
}
