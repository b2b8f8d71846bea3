// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.hostdaemon;

import dev.leasehold.cluster.fault.Obstacle;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.Report;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What a daemon said of itself at one moment.
 *
 * @param hostName its name in the records of its host ids
 * @param lockspaces all of them
 * @param here the one of the directory that it was asked about, once it is joined
 * @param hosts what it has seen of the hosts in that, by host id
 * @param held what it holds in that
 * @param resumed when it was restarted and went on with its leases, in words; empty if it was not
 * @param askedPath the path of the lockspace that it was asked about
 * @param report empty if the daemon is sanlock's, which has no report
 * @param askedNanos that moment, by the clock that counts suspended time
 */
public record DaemonReport(
    String hostName,
    DaemonWatchdog watchdog,
    List<DaemonSpace> lockspaces,
    Optional<DaemonSpace> here,
    Map<Long, DaemonSighting> hosts,
    List<DaemonHeld> held,
    String resumed,
    String askedPath,
    Optional<Report> report,
    long askedNanos) {

  /** What keeps the daemon out of the store that it was asked about. */
  public Optional<Obstacle> obstacle() {
    return inAskedStore().flatMap(Report.ThisHost::obstacle);
  }

  /** When the daemon will have joined the store that it was asked about, while it is joining. */
  public Optional<Instant> joinedBy() {
    return inAskedStore().flatMap(Report.ThisHost::joinedBy);
  }

  /** A daemon that cannot start knows no store, and its obstacle holds for every store. */
  private Optional<Report.ThisHost> inAskedStore() {
    return report.filter(it -> it.stores().isEmpty() || it.isPrimary(askedPath)).map(Report::host);
  }

  /** The problems that the daemon reports, the worst first. */
  public List<Problem> problems() {
    return report.map(Report::problems).orElse(List.of());
  }

  /**
   * The fire timeout, in seconds, that a host has published in the store that the daemon was asked
   * about; 0 if it is not known.
   */
  public int publishedFireTimeout(long hostId) {
    return report.filter(it -> it.isPrimary(askedPath)).stream()
        .flatMap(it -> it.hosts().stream())
        .filter(host -> host.hostId() == hostId)
        .mapToInt(Report.Host::fireTimeout)
        .max()
        .orElse(0);
  }

  /** How the daemon's host stands with regard to an outage of the store at this path. */
  public Optional<Report.Outage> outageOf(String store) {
    return report.stream()
        .flatMap(it -> it.outages().stream())
        .filter(outage -> outage.store().equals(store))
        .findFirst();
  }

  /** Whether a record in the lockspace that it was asked about is the daemon's own. */
  public boolean isOwn(Member member) {
    return here.filter(space -> space.member().equals(member)).isPresent();
  }
}
