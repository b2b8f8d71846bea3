// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;

/**
 * What other hosts have published for one lockspace, beside their delta leases: the fire timeouts W
 * of their watchdogs, whether they have one, and which hosts they have found dead. A host sets its
 * watchdog to a longer W only after it has published that value, so other hosts wait for it at
 * least as long as that host's watchdog takes (docs/decisions/0082-hosts-publish-their-times.md).
 *
 * <p>Thread-safe; the methods answer from memory.
 */
public interface HostPublications {
  /**
   * The publications of a lockspace in which nothing is published, so that all hosts must have the
   * same watchdog fire timeout.
   */
  HostPublications NONE =
      new HostPublications() {
        @Override
        public int fireTimeoutOf(long hostId) {
          return 0;
        }

        @Override
        public boolean isReadSince(long hostId, long bootNanos) {
          return true;
        }

        @Override
        public boolean isFoundDead(long hostId, LeaderRecord record) {
          return false;
        }
      };

  /**
   * The watchdog fire timeout in seconds that a host had published at the last read; 0 if it had
   * published none.
   */
  int fireTimeoutOf(long hostId);

  /** Whether {@link #fireTimeoutOf} is from a read that began at this time or later. */
  boolean isReadSince(long hostId, long bootNanos);

  /**
   * Whether some host has published that the host with this id is dead, and {@code record} is that
   * host's last renewal.
   */
  boolean isFoundDead(long hostId, LeaderRecord record);

  /** Says what ends the writes of the member with this delta lease if it stops renewing. */
  default Fencing fencingOf(long hostId, LeaderRecord record) {
    return Fencing.WATCHDOG;
  }

  /** What proves that an unresponsive member cannot write any more. */
  enum Fencing {
    /** Its leases expire. This is also assumed of a member that does not say, such as sanlock. */
    WATCHDOG,

    /** It has no watchdog, and this host has a command that may yet cut its power. */
    COMMAND,

    /** It has no watchdog, so a person must confirm that it is off. */
    MANUAL
  }
}
