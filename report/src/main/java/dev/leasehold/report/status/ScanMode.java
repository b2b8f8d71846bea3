// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import java.time.Duration;

/** Says in which kind of process the store is read, which decides the limits of those reads. */
public enum ScanMode {
  /**
   * The daemon must answer soon, and a forged store must not fill its memory. It forgets results
   * that nobody asks for.
   */
  DAEMON(Duration.ofSeconds(2), 20_000),
  /** A command has no other source, so it waits longer, and keeps all that it has read. */
  COMMAND(Duration.ofSeconds(25), Integer.MAX_VALUE);

  /** A read that takes longer means that the storage does not answer, and callers stop waiting. */
  final Duration timeout;

  /**
   * The most names that are listed in a store, and the most leases, holders and notes that are
   * kept.
   */
  final int maxRecords;

  ScanMode(Duration timeout, int maxRecords) {
    this.timeout = timeout;
    this.maxRecords = maxRecords;
  }
}
