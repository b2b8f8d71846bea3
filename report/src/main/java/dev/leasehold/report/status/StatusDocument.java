// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.ha.placement.HostLoad;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.verdict.LeaseUsage;
import dev.leasehold.report.verdict.StopOutcome;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * The state of this host and of its cluster (docs/reference/report.md). The daemon sends this
 * document, {@code status --json} prints it, and the tables and the page draw it. A command that
 * reads a store itself gets the hosts and the leases in the same form.
 *
 * @param utcOffset how far this host's time zone, which all messages use, is ahead of UTC
 * @param problems all problems, the most urgent first: those that the daemon tracks, and those that
 *     only the command or a read of the store can find
 * @param notCurrent says why the store cannot be read, and how old the guests' states are
 * @param report what the daemon's services report; empty unless a daemon of Leasehold has answered
 * @param leaseDir this and the components up to {@code readAt} are those of the {@link #store}
 * @param losses the holders that have lost their leases in this boot of the host, oldest first
 * @param guestsHere the names of the guests that have leases on this host
 * @param guestsReadAt when the records of the guests were read; empty if they were not
 * @param histories empty unless the command has asked for {@link Detail#GUESTS}
 * @param guestsLeftOut how many guests of other hosts are missing in the report, because they run
 *     well, or because their states are unknown while the lease store cannot be read. Guests are
 *     left out only for {@link Detail#STATUS} in a large cluster
 * @param page empty unless the page has asked
 */
public record StatusDocument(
    int version,
    Instant time,
    Duration utcOffset,
    Headline verdict,
    List<IncidentRow> incidents,
    List<Problem> problems,
    Optional<String> notCurrent,
    Optional<Report> report,
    DaemonState daemon,
    String leaseDir,
    Optional<DaemonSpace> here,
    Optional<String> lockspace,
    List<HostRow> hosts,
    int leaseCount,
    List<LeaseRow> leases,
    Optional<StoreReport.Fault> fault,
    Optional<Instant> readAt,
    LeaseUsage usage,
    List<Loss> losses,
    Set<String> guestsHere,
    Optional<Instant> guestsReadAt,
    List<GuestHistory> histories,
    int guestsLeftOut,
    Optional<PagePart> page) {
  /** The version of the format. It rises only when a member is removed or changes its meaning. */
  static final int VERSION = 2;

  /**
   * What only the page shows. Its content depends on who asks (docs/reference/security.md).
   *
   * @param cluster the hosts as their sealed records have them, for links and actions
   * @param events the latest events of this host, as {@code leasehold events --json} has them
   * @param renewals the last renewals in the lease store, oldest first
   */
  public record PagePart(List<HostLoad> cluster, List<?> events, List<Renewal> renewals) {}

  /**
   * A renewal of this host's lease.
   *
   * @param age how many seconds ago it was
   * @param ms the milliseconds that its read or its write has taken, whichever is longer
   * @param failures how many attempts have failed after it
   */
  public record Renewal(long age, double ms, int failures) {}

  /**
   * The daemon of Leasehold on this host.
   *
   * @param state {@code joined} or {@code not_joined} in the store, {@code mute} or {@code absent}
   * @param whyMute why the daemon has not answered although its socket exists
   * @param watchdog empty unless the daemon has answered
   * @param resumed says when the daemon was restarted and resumed its leases; empty if it was not
   */
  public record DaemonState(
      String state,
      Optional<String> whyMute,
      Optional<DaemonWatchdog> watchdog,
      List<DaemonSpace> lockspaces,
      String resumed) {
    static DaemonState of(HostKnowledge host) {
      Optional<DaemonReport> facts = host.facts();
      String answering = facts.flatMap(DaemonReport::here).isPresent() ? "joined" : "not_joined";
      return new DaemonState(
          facts.isPresent() ? answering : host.whyMute().isPresent() ? "mute" : "absent",
          host.whyMute(),
          facts.map(DaemonReport::watchdog),
          facts.map(DaemonReport::lockspaces).orElse(List.of()),
          facts.map(DaemonReport::resumed).orElse(""));
    }

    /** Whether a daemon runs and answers. */
    public boolean answers() {
      return watchdog.isPresent();
    }
  }

  /**
   * A process that was told to stop, because this host has lost its leases in a lockspace.
   *
   * @param isOver whether this host has joined that lockspace again
   * @param ended when the process ended; empty if that was not seen
   */
  public record Loss(
      Instant at,
      String why,
      boolean isOver,
      int pid,
      HolderLabel holder,
      StopOutcome outcome,
      Optional<Instant> ended) {}

  /** Returns what is known of the lease store, in the form in which commands judge it. */
  public StoreReport store() {
    return new StoreReport(
        new StoreAddress(leaseDir),
        here,
        lockspace,
        hosts.stream().map(HostRow::seen).toList(),
        hostIds(HostRow::own),
        hostIds(HostRow::retired),
        readAt,
        leaseCount,
        leases.stream().map(LeaseRow::line).toList(),
        fault);
  }

  private Set<Long> hostIds(Predicate<HostRow> which) {
    return hosts.stream().filter(which).map(HostRow::hostId).collect(Collectors.toSet());
  }

  /** Returns the guests that the daemon knows. */
  public List<Report.Guest> guests() {
    return report.map(Report::guests).orElse(List.of());
  }
}
