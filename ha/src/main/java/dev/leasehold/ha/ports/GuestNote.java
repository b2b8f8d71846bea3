// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.RunId;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * What one host keeps about a guest on its own disks, because it cannot or must not go into the
 * guest's record. The first two components outlast a boot, and the others only a restart of the
 * daemon. Immutable.
 *
 * @param ending how the guest's last process here has ended. libvirt forgets that, and while the
 *     storage is unreachable the guest looks lost to all other hosts
 * @param outage present if this host has stopped the guest because an outage lasted too long
 * @param restart the record from which libvirt was asked to restart the guest, until the guest has
 *     its leases. libvirt continues a start that nobody waits for, and such a start must not count
 *     as one by hand
 * @param autostart present while the guest is yet to be started by its autostart
 * @param rescue a process that is to take over a guest which should run, until it is seen to run.
 *     If its start fails, nobody has stopped the guest
 * @param copy the pid of a process that has the guest's UUID, but is another guest
 */
public record GuestNote(
    Optional<Ending> ending,
    Optional<Outage> outage,
    Optional<GuestRecord> restart,
    Optional<Autostart> autostart,
    Optional<RunId> rescue,
    Optional<Integer> copy) {

  /** The note of a guest about which there is nothing to keep. */
  public static final GuestNote NONE =
      new GuestNote(
          Optional.empty(),
          Optional.empty(),
          Optional.empty(),
          Optional.empty(),
          Optional.empty(),
          Optional.empty());

  /** Why a process has ended. */
  public enum Cause {
    /** libvirt has yet to say why. */
    OPEN(End.NONE),
    /** The guest has powered itself off, or it is not known which kind of stop has ended it. */
    ON_PURPOSE(End.ON_PURPOSE),
    /** A command of libvirt has destroyed or saved the guest. */
    DESTROYED(End.ON_PURPOSE),
    /** A start has failed that was not meant to bring back a lost guest. */
    START_FAILED(End.ON_PURPOSE),
    MIGRATED(End.MIGRATED),
    /** Neither libvirt nor the guest's log says why. */
    UNKNOWN(End.UNKNOWN),
    CRASHED(End.CRASHED),
    HOST_SHUTDOWN(End.HOST_SHUTDOWN),
    /** This host has stopped the guest, because it lost the lease store. */
    LEASES_LOST(End.NONE);

    private final End end;

    Cause(End end) {
      this.end = end;
    }

    /** Returns what the guest's record is to say; {@code NONE} if it stays as it is. */
    public End end() {
      return end;
    }
  }

  /**
   * The end of a process.
   *
   * @param name the guest's name in that process
   * @param disks the disks that it had last; empty if no daemon saw it end
   * @param at when it exited; empty if no daemon saw it end
   */
  public record Ending(
      String name, RunId run, Cause cause, Optional<List<String>> disks, Optional<Instant> at) {
    /** Returns the end of a process of which only the cause is known. */
    public static Ending unseen(String name, RunId run, Cause cause) {
      return new Ending(name, run, cause, Optional.empty(), Optional.empty());
    }

    /** Returns this end with the cause that libvirt has named. */
    public Ending because(Cause known) {
      return new Ending(name, run, known, disks, at);
    }
  }

  /**
   * A run that this host has stopped in an outage.
   *
   * @param run a record of that run, which stands in for the shared record
   * @param images see {@link GuestProcess#images}
   */
  public record Outage(GuestRecord run, String images) {}

  /**
   * An autostart that is due.
   *
   * @param isOnce whether it comes from {@code virsh autostart --once}, whose link libvirt removes
   *     even if the start fails
   * @param needsLeases whether the guest has a disk with a lease
   */
  public record Autostart(String name, boolean isOnce, boolean needsLeases) {
    /** Whether the guest's present definition still calls for this start. */
    public boolean appliesTo(Definition.Local defined) {
      return isOnce || defined.hasAutostart();
    }
  }

  /** Returns the end of a process; empty if it runs, or if its end was not noted. */
  public Optional<Ending> endingOf(RunId run) {
    return ending.filter(it -> it.run().matches(run));
  }

  /**
   * Whether a recorded run of this host has exited although its leases were not lost, and its
   * record does not say so yet.
   */
  public boolean hasUnrecordedEnd(GuestRecord record) {
    return record.run().end() == End.NONE
        && endingOf(record.run().id()).filter(it -> it.cause() != Cause.LEASES_LOST).isPresent();
  }

  /** Whether a process is the {@link #copy}. */
  public boolean isCopy(int pid) {
    return copy.equals(Optional.of(pid));
  }

  /** Returns this note with another {@link #ending}. */
  public GuestNote withEnding(Optional<Ending> next) {
    return new GuestNote(next, outage, restart, autostart, rescue, copy);
  }

  /** Returns this note with another {@link #outage}. */
  public GuestNote withOutage(Optional<Outage> next) {
    return new GuestNote(ending, next, restart, autostart, rescue, copy);
  }

  /** Returns this note with another {@link #restart}. */
  public GuestNote withRestart(Optional<GuestRecord> next) {
    return new GuestNote(ending, outage, next, autostart, rescue, copy);
  }

  /** Returns this note with another {@link #autostart}. */
  public GuestNote withAutostart(Optional<Autostart> next) {
    return new GuestNote(ending, outage, restart, next, rescue, copy);
  }

  /** Returns this note with another {@link #rescue}. */
  public GuestNote withRescue(Optional<RunId> next) {
    return new GuestNote(ending, outage, restart, autostart, next, copy);
  }

  /** Whether a process is the {@link #rescue}. */
  public boolean isRescue(RunId process) {
    return rescue.filter(process::matches).isPresent();
  }

  /** Returns this note for a process that runs, so that no later failed start counts as its own. */
  public GuestNote started(RunId process) {
    return isRescue(process) ? withRescue(Optional.empty()) : this;
  }

  /** Returns this note with another {@link #copy}. */
  public GuestNote withCopy(Optional<Integer> next) {
    return new GuestNote(ending, outage, restart, autostart, rescue, next);
  }

  /** Returns this note for a guest that runs again, so that this host owes it no start. */
  public GuestNote running() {
    return withOutage(Optional.empty()).withAutostart(Optional.empty());
  }
}
