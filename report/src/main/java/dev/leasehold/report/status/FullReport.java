// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.verdict.LeaseUsage;
import dev.leasehold.report.verdict.StopOutcome;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * All that a command shows of this host and of its lease store. The tree is the same whether the
 * daemon or the command has made it.
 *
 * @param report the guests and the problems; empty unless a daemon of Leasehold has answered
 * @param problems all problems, the most urgent first: those that the daemon tracks, and those that
 *     only the command or a read of the store can find
 * @param losses the losses of leases in this boot of the host, in any lockspace, oldest first
 * @param guestsHere the names of the guests that have leases on this host
 * @param guestsReadAt when the records of the guests were read; empty if they were not
 * @param histories empty unless the command has asked for {@link Detail#GUESTS}
 * @param guestsLeftOut how many guests of other hosts are missing in the report, because they run
 *     well, or because their states are unknown while the lease store cannot be read. Guests are
 *     left out only for {@link Detail#STATUS} in a large cluster
 */
public record FullReport(
    DaemonState daemon,
    Optional<Report> report,
    LeaseUsage usage,
    Headline headline,
    List<Problem> problems,
    StoreReport store,
    List<Loss> losses,
    Set<String> guestsHere,
    Optional<Instant> guestsReadAt,
    List<GuestHistory> histories,
    int guestsLeftOut) {

  /**
   * The daemon of this host, Leasehold's or sanlock's.
   *
   * @param whyMute why the daemon has not answered although its socket exists
   * @param watchdog empty unless the daemon has answered
   * @param resumed says when the daemon was restarted and resumed its leases; empty if it was not
   */
  public record DaemonState(
      Optional<String> whyMute,
      Optional<DaemonWatchdog> watchdog,
      List<DaemonSpace> lockspaces,
      String resumed) {
    /** Whether a daemon runs and answers. */
    public boolean answers() {
      return watchdog.isPresent();
    }
  }

  /**
   * A loss of all leases of a lockspace on this host.
   *
   * @param path the path of the lockspace
   * @param isOver whether this host has joined that lockspace again
   */
  public record Loss(
      String path, Instant at, String why, boolean isOver, List<StoppedHolder> holders) {}

  /**
   * A process that was told to stop because its leases were lost.
   *
   * @param ended when the process ended; empty if that was not seen
   */
  public record StoppedHolder(
      int pid, HolderLabel label, StopOutcome outcome, Optional<Instant> ended) {}

  /** Returns the guests that the daemon knows. */
  public List<Report.Guest> guests() {
    return report.map(Report::guests).orElse(List.of());
  }
}
