// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

/**
 * The watchdog fire timeouts W that other hosts have published for one lockspace. A host obeys a
 * longer W only after it has published it, so whoever waits for a host waits at least as long as
 * that host's watchdog takes (docs/decisions/0082).
 *
 * <p>Thread-safe; the methods answer from memory.
 */
public interface FireTimeouts {
  /** For a lockspace in which nothing is published, so that all hosts must have the same W. */
  FireTimeouts NONE =
      new FireTimeouts() {
        @Override
        public int lastKnown(long hostId) {
          return 0;
        }

        @Override
        public boolean isReadSince(long hostId, long bootNanos) {
          return true;
        }
      };

  /** The W in seconds that a host had published at the last read; 0 if it had published none. */
  int lastKnown(long hostId);

  /** Whether {@link #lastKnown} is from a read that began at this time or later. */
  boolean isReadSince(long hostId, long bootNanos);
}
