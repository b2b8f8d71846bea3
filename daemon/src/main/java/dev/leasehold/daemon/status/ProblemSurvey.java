// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.verdict.DaemonStanding;
import dev.leasehold.report.verdict.ProblemList;
import dev.leasehold.report.verdict.RecordedGuests;
import dev.leasehold.report.verdict.SeenHost;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Gathers all that is wrong now: what the services report, and what follows from the state of the
 * lockspaces, the watchdog and the other hosts. It keeps no state, and reads no shared storage.
 */
public record ProblemSurvey(DaemonView daemon) {

  /**
   * Returns all problems, the most urgent first.
   *
   * @param raw the report of the services, before its problems are tracked
   */
  public List<Problem> problems(Report raw) {
    EngineSnapshot state = daemon.manager().state();
    DaemonStanding standing = daemon.standing(state, raw);
    List<Problem> found = new ArrayList<>(standing.derived(daemon.clock().wallTime()));
    if (raw.stores().isEmpty()) {
      // The clients of such a daemon decide which lockspaces it joins, and when.
      found.removeIf(it -> it.kind() == ProblemKind.NOT_READY);
    }
    // While this host cannot renew, every other host seems unresponsive.
    if (standing.disks().here().filter(it -> it.health() == Health.WELL).isPresent()) {
      found.addAll(new RecordedGuests(Optional.of(raw)).ofGoneHosts(() -> hostsOfStore(state)));
    }
    return ProblemList.merge(raw.problems(), found);
  }

  private List<SeenHost> hostsOfStore(EngineSnapshot state) {
    return state.lockspaces().stream()
        .filter(view -> view.spec().path().equals(daemon.lockspace().toString()))
        .flatMap(view -> daemon.hosts(view).stream())
        .toList();
  }
}
