// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.console.report.Report.Guest;
import dev.leasehold.console.report.Report.Guest.Ha;
import dev.leasehold.console.report.Report.Guest.State;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.guests.failover.Restarter.Life;
import dev.leasehold.guests.libvirt.Halt;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.util.Optional;

/**
 * Decides in which of the named states a guest is (docs/guide/high-availability.md). Does no I/O.
 */
final class GuestStates {
  private GuestStates() {}

  /**
   * What is known of a guest besides its record.
   *
   * @param life the state of the guest's host; {@code UNRESPONSIVE} only if that host is
   *     unresponsive
   * @param freeAt when the leases of that unresponsive host expire
   * @param obstacle why the guest could not fail over, as long as its host is not gone
   * @param lost present while the restarter considers the guest lost
   */
  record Known(
      boolean hasHa,
      Life life,
      Optional<Instant> freeAt,
      Optional<String> obstacle,
      Optional<Restarter.Lost> lost) {}

  /** A state, with the time of a coming failover and an explanation if there are any. */
  private record Outlook(State state, Optional<Instant> failoverAt, String cause) {
    Outlook(State state, String cause) {
      this(state, Optional.empty(), cause);
    }
  }

  /** Returns a guest's entry in the report. */
  static Guest of(GuestRecord record, Known known) {
    Outlook outlook = outlook(record, known);
    Ha ha = !known.hasHa() ? Ha.OFF : known.obstacle().isPresent() ? Ha.BLOCKED : Ha.ON;
    return row(record, ha, outlook);
  }

  /**
   * Returns a guest's entry in the report for the time in which this host cannot read the records.
   */
  static Guest unknown(GuestRecord record, boolean hasHa) {
    State state = record.run().end() == End.ON_PURPOSE ? State.STOPPED : State.UNKNOWN;
    return row(record, hasHa ? Ha.ON : Ha.OFF, new Outlook(state, ""));
  }

  private static Guest row(GuestRecord record, Ha ha, Outlook outlook) {
    return new Guest(
        record.guest().name(),
        Optional.of(record.uuid()),
        outlook.state(),
        record.run().host(),
        record.isProtected(),
        ha,
        outlook.failoverAt(),
        outlook.cause());
  }

  private static Outlook outlook(GuestRecord record, Known known) {
    End end = record.run().end();
    if (known.lost().isPresent()) {
      return ofLost(record, known.life(), known.lost().get());
    }
    if (end == End.NONE && !record.tried()) {
      if (known.life() == Life.LIVES && record.run().halt().isPresent()) {
        Halt cause = record.run().halt().get();
        return new Outlook(
            cause == Halt.PANIC ? State.FAILED : State.PAUSED,
            cause.words(record.guest().name(), known.hasHa()));
      }
      if (known.life() == Life.LIVES) {
        State state = record.run().paused() ? State.PAUSED : State.RUNNING;
        boolean isSuspended = state == State.PAUSED && known.hasHa() && !record.guest().wanted();
        return new Outlook(
            state,
            known
                .obstacle()
                .orElse(isSuspended ? "it does not fail over while it is suspended" : ""));
      }
      if (known.life() == Life.UNRESPONSIVE) {
        return onUnresponsiveHost(record, known);
      }
    }
    if (end == End.STORE_LOST && !(record.guest().wanted() && known.life().isOver())) {
      String cause = "its host has lost a store in which it has a lease";
      return record.guest().wanted()
          ? new Outlook(
              State.FAILING_OVER,
              known.freeAt().filter(_ -> known.life() == Life.UNRESPONSIVE),
              cause)
          : new Outlook(State.FAILED, cause + "; start it by hand");
    }
    if (record.guest().wanted() || end == End.ON_PURPOSE || end.isMaintenance()) {
      return new Outlook(State.STOPPED, "");
    }
    String loss = end == End.CRASHED ? "its QEMU has crashed" : "it was lost with its host";
    return new Outlook(State.FAILED, loss + whyNotRestarted(record, known) + "; " + remedy(record));
  }

  /** Explains why a guest that has HA now was not to be restarted at the time of its loss. */
  private static String whyNotRestarted(GuestRecord record, Known known) {
    if (!known.hasHa()) {
      return "";
    }
    return record.run().paused()
        ? " while it was suspended, and HA restarts no suspended guest"
        : " before its HA took effect";
  }

  /**
   * Returns the advice for a guest that stays down. A manual start is not checked, so it must not
   * be advised on a host that lacks the guest's data.
   */
  private static String remedy(GuestRecord record) {
    GuestRecord.Traits guest = record.guest();
    if (!guest.unfit().isEmpty()) {
      return guest.unfit()
          + ", so make sure that its definition names the images with its newest data before you"
          + " start it by hand";
    }
    return guest.bound().isEmpty()
        ? "start it by hand"
        : "it has %s, so start it by hand only on host %s"
            .formatted(guest.bound(), record.run().host());
  }

  private static Outlook onUnresponsiveHost(GuestRecord record, Known known) {
    if (record.wantsFailover() && known.obstacle().isEmpty() && record.run().watchdog()) {
      return new Outlook(State.FAILING_OVER, known.freeAt(), "its host is unresponsive");
    }
    if (record.wantsFailover() && !record.run().watchdog()) {
      return needsFencing(record);
    }
    return new Outlook(
        State.UNKNOWN,
        "its host is unresponsive" + known.obstacle().map(cause -> "; " + cause).orElse(""));
  }

  private static Outlook ofLost(GuestRecord record, Life life, Restarter.Lost lost) {
    if (life == Life.DEAD
        && record.run().end() == End.NONE
        && !record.run().watchdog()
        && !record.tried()) {
      return needsFencing(record);
    }
    if (lost.obstacle().isPresent()) {
      return new Outlook(State.FAILED, lost.obstacle().get());
    }
    return lost.waitsUntil().isPresent()
        ? new Outlook(State.WAITING_FOR_HOST, lost.waitsUntil(), "its host was shut down")
        : new Outlook(State.FAILING_OVER, "");
  }

  private static Outlook needsFencing(GuestRecord record) {
    GuestRecord.Run run = record.run();
    return new Outlook(
        State.WAITING_FOR_FENCING,
        "%s has no watchdog. Once its power is off, run: leasehold fenced %s"
            .formatted(run.host(), ShellWord.ofHost(run.host(), run.member().hostId())));
  }
}
