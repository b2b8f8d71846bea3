// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.ha.ports.GuestEvent;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.libvirt.leases.Guest;
import java.time.Instant;
import java.util.Optional;
import java.util.UUID;

/**
 * The part of {@link GuestMachine} that decides about a guest with autostart, once after each boot.
 * libvirt itself starts the guests that need no lease. {@code ProcessGate} refuses the others, and
 * the controller starts them once their storage is there. Does no I/O.
 */
public final class AutostartRules {
  private AutostartRules() {}

  /** Whether a guest starts at the boot of this host. */
  public enum BootDecision {
    STARTS,

    /** Another host was the last to run the guest or to use one of its disks, or may have been. */
    MOVED,

    /** The guest is lost, and is restarted by the rules of failover. */
    LOST,

    /** The decision cannot be made yet. */
    LATER
  }

  /** Refuses the process of libvirt's own autostart, if the guest needs leases. */
  public static void refuseLibvirtsStart(Guest guest, GuestNote note) throws LeaseFailure {
    if (note.autostart().filter(GuestNote.Autostart::needsLeases).isPresent()) {
      throw LeaseFailure.unavailable(
          "the autostart of guest %s is left to Leasehold, which first waits for the lease store; see \"leasehold status\""
              .formatted(guest.name()));
    }
  }

  /** Returns the event for an autostart that is given up. */
  public static GuestEvent skipped(UUID guest, GuestNote.Autostart due, String cause) {
    String message =
        "guest %s has autostart enabled, but was not started here: %s".formatted(due.name(), cause);
    return GuestEvent.of(GuestEvent.Kind.AUTOSTART_SKIPPED, guest, due.name(), message);
  }

  /** Says whether a guest starts at this boot. Its {@link GuestNote#autostart} must be present. */
  public static BootDecision evaluate(GuestView view) {
    if (!view.note().autostart().orElseThrow().needsLeases()) {
      return BootDecision.STARTS;
    }

    Optional<Examination> found =
        view.examinationOf(view.record())
            .filter(it -> !view.host().isStale(it) && it.fault().isEmpty());
    if (view.hosts().isEmpty() || found.isEmpty()) {
      return BootDecision.LATER;
    }
    return switch (found.get().file()) {
      case MISSING -> BootDecision.STARTS;
      case LOCKED -> BootDecision.LATER; // "leasehold status" reports what is wrong with the key.
      case REFUSED -> BootDecision.MOVED;
      case READ -> evaluate(view, view.record().orElseThrow(), view.hosts().get(), found.get());
    };
  }

  private static BootDecision evaluate(
      GuestView view, GuestRecord record, MembershipView hosts, Examination found) {
    End end = record.run().end();
    if (!record.hasRun()) {
      boolean isFetched =
          record.leftovers().byMachine().containsKey(view.host().settings().machine());
      return isFetched || record.isForgotten() ? BootDecision.MOVED : BootDecision.STARTS;
    }
    if (end == End.MIGRATED) {
      return BootDecision.MOVED;
    }
    if (!view.isFromThisMachine(record)) {
      return isLeftToThisHost(view, record) ? BootDecision.STARTS : BootDecision.MOVED;
    }
    if (record.run().member().equals(hosts.me())
        && end != End.CRASHED
        && !RecordedLeases.liveness(record, hosts).isGone()) {
      return BootDecision.STARTS;
    }
    // A boot starts a guest with autostart whether it was stopped or has crashed.
    if (!record.wantsFailover()
        || end == End.UNKNOWN
        || found.policies().isHaOff(record)
        || found.leases().hasEndedUnrecorded()) {
      return found.leases().wasUsedElsewhere() ? BootDecision.MOVED : BootDecision.STARTS;
    }
    boolean mayBeStoppedOnPurpose = found.isTakenInHand() || view.note().hasUnrecordedEnd(record);
    return RecordedLeases.seemsLost(record, hosts) && !mayBeStoppedOnPurpose
        ? BootDecision.LOST
        : BootDecision.LATER;
  }

  /**
   * Whether a guest has ended on a host that never had its definition, as after a migration without
   * {@code --persistent}. That host cannot start it at boot, so the host does on which it last ran
   * with a definition. If there is no such host, any host with a definition does.
   */
  private static boolean isLeftToThisHost(GuestView view, GuestRecord record) {
    String definedOn = record.guest().definition().definedOn();
    return !record.isForgotten()
        && (definedOn.isEmpty() || definedOn.equals(view.host().settings().machine()))
        && record.run().end() != End.NONE
        && !record.wantsFailover()
        && record.guest().definition().presence() == Definition.Presence.TRANSIENT;
  }

  /**
   * Decides about a guest that libvirt's autostart has failed to start, or that the gate has
   * refused.
   */
  static Decision catchUp(GuestView view, Decision byRecord) {
    if (byRecord.action() != Action.NONE) {
      return byRecord;
    }
    return switch (evaluate(view)) {
      case MOVED, LOST -> byRecord.withAction(Action.SKIP_AUTOSTART);
      case LATER -> later(view, byRecord);
      case STARTS -> starts(view, byRecord);
    };
  }

  private static Decision later(GuestView view, Decision byRecord) {
    boolean isExamined =
        view.examinationOf(view.record()).filter(it -> !view.host().isStale(it)).isPresent();
    if (view.hosts().isEmpty() || isExamined) {
      return byRecord;
    }
    return (byRecord.downtime().isPresent()
            ? byRecord
            : byRecord.during(view.downtime(Optional.empty())))
        .withAction(Action.EXAMINE);
  }

  private static Decision starts(GuestView view, Decision byRecord) {
    GuestView.Host host = view.host();
    Downtime downtime = view.downtime(Optional.empty());
    Optional<GuestView.Awaited> awaited = view.turn().awaited();
    if (awaited.isPresent()) {
      Instant until = host.timeOf(awaited.get().until());
      return Decision.of(byRecord.state(), GuestReason.GROUP_NOT_READY, awaited.get().what(), until)
          .during(downtime.notDueAt(host.nanos()));
    }
    Decision due = Decision.of(byRecord.state(), GuestReason.AUTOSTART_DUE);
    if (view.turn().earlierGuest().isPresent()) {
      return due.during(downtime.notDueAt(host.nanos()));
    }
    boolean mayStart = view.turn().isOpen() && host.mayStart() && host.obstacle().isEmpty();
    return due.during(downtime).withAction(mayStart ? Action.AUTOSTART : Action.NONE);
  }
}
