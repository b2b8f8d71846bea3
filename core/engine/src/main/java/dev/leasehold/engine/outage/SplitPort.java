// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

import java.io.IOException;
import java.util.Set;

/**
 * What the engine needs to detect that the storage of one lockspace has split
 * (docs/internals/split-storage.md). Thread-safe. No method may wait for the shared storage.
 */
public interface SplitPort {
  /**
   * The delta lease of a host whose renewals no longer arrive, as this host reads it. It lacks a
   * renewal that its host has confirmed over the network.
   */
  record StaleRecord(long hostId, long generation, long timestamp) {}

  /** Sends a question as {@link OutagePort#send} does. */
  void send(PromiseMessage.RenewalQuestion question);

  /** Reads the records that were saved last; none if they are missing or damaged. */
  Set<StaleRecord> loadStale();

  /**
   * Replaces the saved records, and returns when they would outlast a reboot.
   *
   * @throws IOException with a message for an administrator
   */
  void saveStale(Set<StaleRecord> records) throws IOException;
}
