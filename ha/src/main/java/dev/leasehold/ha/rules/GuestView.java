// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.cluster.MembershipView;
import dev.leasehold.ha.placement.FailoverPlan;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.ports.StoreLoss;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.client.Halt;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;

/**
 * All that this host knows of one guest at one moment. {@link GuestMachine} decides by this view
 * and by nothing else. Immutable.
 *
 * @param cluster the hosts, offers and policies; empty if this host has not read them lately
 * @param record the guest's record, which may be some seconds old
 * @param process the guest's process on this host
 * @param note what this host has noted about the guest on its own disk
 * @param examination what the last {@link Action#EXAMINE} has read from the storage
 * @param turn the guest's place among the starts of this host
 * @param orders what persons have asked of this host for the guest
 */
public record GuestView(
    Host host,
    Optional<ClusterSnapshot> cluster,
    Optional<GuestRecord> record,
    Optional<LocalProcess> process,
    GuestNote note,
    Optional<Examination> examination,
    Progress progress,
    Turn turn,
    Optional<OrderView> orders) {

  /**
   * This host.
   *
   * @param nanos the boot-time clock
   * @param member this host's id and generation; empty unless its delta lease is valid
   * @param fireTimeout its {@code watchdog_fire_timeout}, in seconds
   * @param obstacle why it can start no guest at all, such as a libvirt that hangs
   * @param canCallLibvirt whether libvirt would answer a start now
   * @param isRetired whether the daemon is about to exit
   * @param hasLibvirtAnswered whether libvirt has finished its own autostart
   * @param doubtsHeartbeats whether an outage of the storage may explain a missing heartbeat
   * @param losses the lockspaces that this host has lost
   * @param storageDelay by how much slow storage extends the time limits of orders
   * @param renewalInterval the time between two renewals of this host
   */
  public record Host(
      Ports.Settings settings,
      long nanos,
      Instant now,
      Optional<Member> member,
      int fireTimeout,
      Optional<FailoverObstacle> obstacle,
      boolean canCallLibvirt,
      boolean isRetired,
      boolean hasLibvirtAnswered,
      boolean doubtsHeartbeats,
      List<StoreLoss> losses,
      Duration storageDelay,
      Duration renewalInterval) {

    /**
     * Whether an examination is too old to decide a start. Its age counts from its end, because on
     * slow storage the reading itself takes longer than {@link Examination#FRESH}.
     */
    boolean isStale(Examination found) {
      return isOver(found.endedAt(), Examination.FRESH);
    }

    /** Whether this host may begin a start now. */
    public boolean mayStart() {
      return canCallLibvirt && !isRetired;
    }

    /** Whether a time has passed since a reading of the boot-time clock. */
    public boolean isOver(long since, Duration time) {
      return nanos - since >= time.toNanos();
    }

    /** Converts a reading of the boot-time clock into a time of day, in whole seconds. */
    Instant timeOf(long at) {
      return now.plusNanos(at - nanos).truncatedTo(ChronoUnit.SECONDS);
    }
  }

  /**
   * A process of the guest on this host.
   *
   * @param isStarting whether libvirt is still setting it up, or loading its memory
   * @param isRunning whether its CPUs run
   * @param isSuspended whether it is suspended, or being saved
   * @param isPaused whether it is paused, and not only for a moment of a start or a migration
   * @param migrates whether it is moving to this host or away from it
   * @param halt why libvirt has halted it
   * @param leases how many exclusive leases it holds
   * @param written the last record that this daemon has written of it
   */
  public record LocalProcess(
      RunId id,
      String name,
      boolean isStarting,
      boolean isRunning,
      boolean isSuspended,
      boolean isPaused,
      boolean migrates,
      Optional<Halt> halt,
      int leases,
      Optional<GuestRecord> written) {

    boolean hasLeases() {
      return leases > 0;
    }
  }

  /**
   * What the guest's controller has done so far.
   *
   * @param last the controller's last decision
   * @param inProgress the action that the controller is carrying out
   * @param comparison whether the guest is to be compared with its record
   * @param hasEnabledAutostart whether libvirt was asked to enable autostart for this process
   * @param leftover the definition on this host that is due for its removal
   */
  public record Progress(
      Optional<Decision> last,
      Action inProgress,
      Comparison comparison,
      boolean hasEnabledAutostart,
      Leftover leftover,
      Attempts attempts) {}

  /** A definition on this host of a guest that lives on another host. */
  public enum Leftover {
    NONE,

    /** Leasehold has moved the guest, and its record names the definition that was left here. */
    RECORDED,

    /** A person has moved the guest, has started it elsewhere, or has defined it here too. */
    UNRECORDED
  }

  /** Whether a guest is to be compared with its record, and how urgent that is. */
  public enum Comparison {
    NOT_DUE,

    /** Only time has passed. Any other action goes first, or it might never get its turn. */
    ROUTINE,

    /** Something has changed that may have to be recorded. */
    URGENT
  }

  /**
   * This host's attempts to start the guest in its present downtime.
   *
   * @param failure why the last start has failed
   * @param notBefore the earliest time of the next attempt, by the boot-time clock
   */
  public record Attempts(int failures, Optional<String> failure, Optional<Long> notBefore) {
    /** This host has not tried to start the guest yet. */
    public static final Attempts NONE = new Attempts(0, Optional.empty(), Optional.empty());
  }

  /**
   * A guest for which the later groups wait; see {@code RestartGroups}.
   *
   * @param until when they stop waiting, by the boot-time clock
   */
  public record Awaited(String guest, boolean runs, long until) {
    /** Names what is awaited, for {@link GuestReason#GROUP_NOT_READY}. */
    String what() {
      return (runs ? "the guest agent of " : "the start of ") + guest;
    }
  }

  /**
   * What the {@code StartQueue} says about the guest.
   *
   * @param room the memory in MiB that is left for the guest, after the starts that are under way
   * @param areStartsInProgress whether other guests are being started, which may leave more room
   * @param isOpen whether a further start may begin
   * @param earlierGuest a guest of an earlier group of {@code restart_first} that is yet to run, or
   *     the guest after whose start {@code auto_start_delay} has yet to pass
   * @param awaited a guest of an earlier group whose {@code restart_wait} is not over
   * @param takesReservedRoom whether the guest would use memory that is kept for other guests
   * @param precedence the other host to which the placement has given the guest
   * @param shunsOwnHost see {@link FailoverPlan#shunsOwnHost}
   * @param mayAskForFencing false if another guest has just asked for the fencing of its host
   */
  public record Turn(
      long room,
      boolean areStartsInProgress,
      boolean isOpen,
      Optional<String> earlierGuest,
      Optional<Awaited> awaited,
      boolean takesReservedRoom,
      Optional<FailoverPlan.Precedence> precedence,
      boolean shunsOwnHost,
      boolean mayAskForFencing) {

    /** The turn of a guest that waits for no start. */
    public static final Turn NONE =
        new Turn(
            0,
            false,
            false,
            Optional.empty(),
            Optional.empty(),
            false,
            Optional.empty(),
            false,
            false);
  }

  /**
   * Returns the liveness of the hosts; empty if this host's delta lease is no longer the one with
   * which the snapshot was read.
   */
  public Optional<MembershipView> hosts() {
    return cluster
        .map(ClusterSnapshot::hosts)
        .filter(it -> host.member().equals(Optional.of(it.me())));
  }

  /** Whether the recorded run was on this machine. */
  public boolean isFromThisMachine(GuestRecord run) {
    return run.run().machine().equals(host.settings().machine());
  }

  /** Returns the last examination; empty if it has read another record than the given one. */
  Optional<Examination> examinationOf(Optional<GuestRecord> examined) {
    return examination.filter(it -> it.record().equals(examined));
  }

  /** Returns the downtime of the last decision, or a new one if that was about another run. */
  Downtime downtime(Optional<GuestRecord> lost) {
    long now = host.nanos();
    return progress
        .last()
        .flatMap(Decision::downtime)
        .filter(it ->
            it.lost().isPresent()
                ? lost.filter(it.lost().get()::isSameRun).isPresent()
                : lost.isEmpty())
        .orElseGet(() -> new Downtime(lost, now, now, Optional.empty(), Optional.empty(), false));
  }
}
