// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.report.Report;
import dev.leasehold.daemon.verdict.StatusVerdict;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * The daemon's answer to a command that shows something: its {@link Report}, its verdict, and what
 * it knows of each store.
 *
 * @param facts the daemon's lockspaces, its watchdog and its report
 * @param own the verdict on this host, without regard to the guests of other hosts
 * @param verdict the first line of {@code status} and of the status page. It adds to {@code own}
 *     the guests that are down, and the stores that cannot be read
 * @param stores the primary store first
 * @param guestsReadAt when the records of the guests were read; empty if the daemon has none
 * @param histories empty unless the command has asked for {@link Detail#GUESTS}, or seeks a guest
 * @param guestsLeftOut how many guests of other hosts are missing in the report, because they run
 *     well, or because their states are unknown while the primary store cannot be read. Guests are
 *     left out only for {@link Detail#STATUS} in a large cluster
 * @param records empty unless the command has asked for {@link Detail#RECORDS}, and the daemon has
 *     read them without a fault
 */
public record FullReport(
    DaemonReport facts,
    StatusVerdict own,
    StatusVerdict verdict,
    List<StoreReport> stores,
    Optional<Instant> guestsReadAt,
    List<GuestHistory> histories,
    int guestsLeftOut,
    Optional<ClusterRecords> records) {

  /** Returns the report that scripts get. */
  public Report report() {
    return facts.report().orElseThrow();
  }

  /** Returns this report with the leases, histories and records that were read for one command. */
  FullReport with(
      List<StoreReport> otherStores,
      List<GuestHistory> otherHistories,
      Optional<ClusterRecords> otherRecords) {
    return new FullReport(
        facts,
        own,
        verdict,
        otherStores,
        guestsReadAt,
        otherHistories,
        guestsLeftOut,
        otherRecords);
  }

  /** Returns what the daemon knows of the store at a path. */
  public Optional<StoreReport> store(String path) {
    return stores.stream().filter(store -> store.address().path().equals(path)).findFirst();
  }
}
