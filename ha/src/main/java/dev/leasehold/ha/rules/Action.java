// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import java.util.Optional;

/**
 * The upkeep that a {@link Decision} asks for: all work on a guest that is not a {@link Step} of an
 * order.
 */
public enum Action {
  /** There is nothing to do. */
  NONE,

  /** Brings the record of the guest's process on this host up to date. */
  RECORD_RUN,

  /** Records what has become of a guest that has no process here: its end, its firmware, edits. */
  RECORD_STOP,

  /** Has libvirt enable autostart, which the guest had on its last host. */
  ENABLE_AUTOSTART,

  /** Puts aside this host's definition of a guest that lives on another host. */
  UNDEFINE,
  /** Kills a process that the other hosts are going to restart, because its lease is lost. */
  KILL,

  /** Reads the guest's record, policies and leases from the storage; see {@link Examination}. */
  EXAMINE,

  /** Tells the daemon that the guest's disks are needed, so that it may fence the guest's host. */
  FENCE,

  /** Records that a drain has stopped the guest, because its host has died before it could. */
  RECORD_DRAINED,

  /** Records the stop that a person has asked for, because its host has died before it could. */
  RECORD_WISHED_STOP,
  /** Records the destination of a migration, which has ended or died before it could. */
  RECORD_ARRIVAL,

  /** Records that a guest has ended here, although libvirt does not say why. */
  RECORD_UNKNOWN_END,

  /** Records that a person wants a lost guest to stay down, so that no host restarts it. */
  CANCEL_FAILOVER,

  /** Takes the claim of a lost guest, and starts the guest from its record. */
  RESTART,

  /** Starts a guest without HA that this host has stopped in an outage of the storage. */
  START_AFTER_OUTAGE,

  /** Forgets that this host has stopped the guest in an outage. */
  FORGET_OUTAGE,

  /** Starts a guest that has autostart enabled, and that libvirt has not started at boot. */
  AUTOSTART,

  /** Cancels the guest's autostart for this boot, and reports that if the guest has moved. */
  SKIP_AUTOSTART;

  /** Says why the action has libvirt start the guest; empty if it does not. */
  public Optional<StartPurpose> startPurpose() {
    return switch (this) {
      case RESTART -> Optional.of(StartPurpose.FAILOVER);
      case START_AFTER_OUTAGE -> Optional.of(StartPurpose.AFTER_OUTAGE);
      case AUTOSTART -> Optional.of(StartPurpose.AUTOSTART);
      default -> Optional.empty();
    };
  }

  /** Whether the action has libvirt start the guest. */
  public boolean isStart() {
    return startPurpose().isPresent();
  }
}
