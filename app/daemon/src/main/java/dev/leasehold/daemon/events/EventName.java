// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import java.util.Locale;

/**
 * What an operator may want to know of. The names are stable: logs, metrics and alerts use them,
 * and docs/runbook.md has a section for each.
 */
public enum EventName {
  /** A lockspace was joined. */
  LOCKSPACE_JOINED(System.Logger.Level.INFO, true),
  /** A lockspace was joined after its leases were lost, or after that was tried in vain. */
  LOCKSPACE_JOINED_AGAIN(System.Logger.Level.WARNING, true),
  /** The daemon was restarted, and goes on with a lockspace of the one before it. */
  LOCKSPACE_RESUMED(System.Logger.Level.INFO, false),
  /** A lockspace was left as asked. */
  LOCKSPACE_LEFT(System.Logger.Level.INFO, false),
  /** This host cannot join its lease directory: no guest can be started. */
  JOIN_FAILED(System.Logger.Level.ERROR, false),
  /** A renewal failed, the first one after one that succeeded. */
  RENEWAL_FAILED(System.Logger.Level.INFO, false),
  /** No renewal has succeeded for half of the time there is. */
  LEASE_AT_RISK(System.Logger.Level.WARNING, false),
  /** The same, but the guests keep running, because the other hosts have promised to wait. */
  STORAGE_OUTAGE(System.Logger.Level.WARNING, false),
  /** A renewal has succeeded after one of those two. */
  LEASE_SAFE_AGAIN(System.Logger.Level.WARNING, true),
  /** No renewal succeeded in time: the leases are lost. */
  LEASE_LOST(System.Logger.Level.ERROR, false),
  /** Another host has written into our record. */
  HOST_ID_CONFLICT(System.Logger.Level.ERROR, false),
  /** A process was told to stop because its leases are lost. */
  HOLDER_KILLED(System.Logger.Level.WARNING, false),
  /** A process does not stop. */
  HOLDER_STUCK(System.Logger.Level.ERROR, false),
  /** A process without a lease was stopped, but what it wrote may still reach a disk. */
  WRITES_MAY_LAND(System.Logger.Level.ERROR, false),
  /** Nothing resets this host if it must be reset, though nobody has said that it is to be so. */
  NO_WATCHDOG(System.Logger.Level.WARNING, false),
  /** A watchdog is there after that. */
  WATCHDOG_FOUND(System.Logger.Level.WARNING, true),
  /** Something in the configuration cannot be used, and the daemon goes on without it. */
  CONFIGURATION_IGNORED(System.Logger.Level.ERROR, false),
  /** It can be used after that. */
  CONFIGURATION_USED(System.Logger.Level.WARNING, true),
  /** The watchdog resets this host soon, and nothing can keep it from that. */
  RESET_COMING(System.Logger.Level.ERROR, false),
  /** Another host shows no sign of life. */
  HOST_SILENT(System.Logger.Level.INFO, false),
  /** Another host is provably gone: its leases may be taken over. */
  HOST_DEAD(System.Logger.Level.WARNING, false),
  /** Somebody has said that another host is off: its leases may be taken over. */
  HOST_FENCED(System.Logger.Level.WARNING, false),
  /** A host that was dead, or said to be off, has joined again. */
  HOST_BACK(System.Logger.Level.WARNING, true),
  /** {@code fence_command} did not switch a host off. */
  FENCE_FAILED(System.Logger.Level.ERROR, false),
  /** A guest runs on this host without the lease of a disk. */
  GUEST_UNPROTECTED(System.Logger.Level.ERROR, false),
  /** A guest runs on this host, and somebody else holds the lease of one of its disks. */
  SPLIT_BRAIN(System.Logger.Level.ERROR, false),
  /** A guest that ran without a lease has got it, or has ended. */
  GUEST_PROTECTED(System.Logger.Level.WARNING, true),
  /** A guest that was lost with its host runs again, on this one. */
  GUEST_RESTARTED(System.Logger.Level.WARNING, true),
  /** A guest that an I/O error had paused during a storage outage was resumed. */
  GUEST_RESUMED(System.Logger.Level.WARNING, true),
  /** A guest that was lost is down, and this host does not start it. */
  GUEST_DOWN(System.Logger.Level.ERROR, false),
  /** After that: somebody else has started it, or it is not to be started. */
  GUEST_SETTLED(System.Logger.Level.WARNING, true),
  /** A guest that is marked to start at boot was not started. */
  AUTOSTART_SKIPPED(System.Logger.Level.WARNING, false),
  /** A lease of ours is one that a host which is gone never gave back. */
  LEASE_TAKEN_OVER(System.Logger.Level.INFO, false),
  /** A lease area was written by a version that is not known. */
  UNKNOWN_LEASE_FORMAT(System.Logger.Level.ERROR, false);

  private final System.Logger.Level level;
  private final boolean over;

  EventName(System.Logger.Level level, boolean over) {
    this.level = level;
    this.over = over;
  }

  /** As it is written, e.g. {@code lease_at_risk}. */
  public String text() {
    return name().toLowerCase(Locale.ROOT);
  }

  /** How urgent its line in the log is. */
  public System.Logger.Level level() {
    return level;
  }

  /**
   * Whether somebody is told who does not look: all from a warning on. So the end of what is told
   * is a warning, too.
   */
  public boolean wakes() {
    return level.getSeverity() >= System.Logger.Level.WARNING.getSeverity();
  }

  /** Whether it ends what an earlier event about the same has begun. */
  public boolean isOver() {
    return over;
  }
}
