// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.record.GuestRecord;
import java.util.Optional;

/** Reports once that a guest is down, and once that it no longer waits for a restart. */
final class DownAlarm {
  private final Ports ports;
  private final GuestLedger ledger;

  /** The guest's record at the time of the alarm; empty while no alarm is raised. */
  private Optional<GuestRecord> reportedDown = Optional.empty();

  /** Whether this host has started the guest in its present downtime. */
  private volatile boolean hasStarted;

  DownAlarm(Ports ports, GuestLedger ledger) {
    this.ports = ports;
    this.ledger = ledger;
  }

  /** Raises or ends the alarm after a decision. Only the scheduler's task calls this method. */
  void update(Decision next) {
    Optional<GuestRecord> lost = next.downtime().flatMap(Downtime::lost);
    // A host that cannot read the cluster does not know what has become of the guest.
    boolean isSettled = lost.isEmpty() && next.reason() != GuestReason.CLUSTER_UNREADABLE;
    if (next.isDown() && reportedDown.filter(it -> it.isSameRun(lost.orElseThrow())).isEmpty()) {
      reportedDown = lost;
      ports.daemon().reportDown(lost.orElseThrow(), next.message(ports.daemon()::shown));
    } else if (isSettled) {
      reportedDown
          .filter(_ -> !hasStarted)
          .ifPresent(
              it ->
                  ports
                      .daemon()
                      .report(GuestEvent.ofLost(GuestEvent.Kind.SETTLED, it, outcome(it, next))));
      reportedDown = Optional.empty();
      hasStarted = false;
    }
  }

  /**
   * Says what has become of a guest. Its record may lag behind a start, so a failover counts as
   * cancelled only if the record says so.
   */
  private String outcome(GuestRecord lost, Decision next) {
    String name = lost.guest().name();
    Optional<GuestRecord> record = ledger.record();
    if (record.filter(it -> !it.isForgotten() && !it.isSameRun(lost)).isPresent()) {
      return "guest %s was started on host %s".formatted(name, record.orElseThrow().run().host());
    }
    if (record.filter(it -> it.isForgotten() || !it.wantsFailover()).isPresent()) {
      return "the failover of guest " + name + " was cancelled";
    }
    String reason = next.message(ports.daemon()::shown);
    return "guest %s no longer waits for a restart: %s"
        .formatted(name, reason.isEmpty() ? "it is " + next.state().displayName() : reason);
  }

  /** Notes the outcome of a start by this host. A successful start has an event of its own. */
  void noteStart(boolean hasFailed) {
    String machine = ports.settings().machine();
    hasStarted =
        !hasFailed
            && ledger
                .record()
                .filter(it -> it.tried() || !it.run().machine().equals(machine))
                .isEmpty();
  }
}
