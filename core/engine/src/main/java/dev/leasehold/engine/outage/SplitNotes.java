// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

import java.io.IOException;
import java.util.Set;

/**
 * What a host keeps on its own disk about a split of the storage of one lockspace
 * (docs/internals/split-storage.md). Thread-safe.
 */
public interface SplitNotes {
  /**
   * The delta lease of a host whose renewals no longer arrive, as this host reads it. It lacks a
   * renewal that its host has confirmed over the network.
   */
  record StaleRecord(long hostId, long generation, long timestamp) {}

  /** Reads the records that were saved last; none if they are missing or damaged. */
  Set<StaleRecord> load();

  /**
   * Replaces the saved records, and returns when they would outlast a reboot.
   *
   * @throws IOException with a message for an administrator
   */
  void save(Set<StaleRecord> records) throws IOException;
}
