// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import java.util.Locale;

/**
 * The kinds of event. The names are stable: logs, metrics and alerts use them, and
 * docs/reference/runbook.md has a section for each.
 */
public enum EventName {
  /** A lockspace was joined. */
  LOCKSPACE_JOINED(System.Logger.Level.INFO, true),
  /** A lockspace was joined after its leases were lost, or after a join had failed. */
  LOCKSPACE_JOINED_AGAIN(System.Logger.Level.WARNING, true),
  /** The daemon was restarted, and has resumed a lockspace of the previous daemon. */
  LOCKSPACE_RESUMED(System.Logger.Level.INFO, false),
  /** A lockspace was left as asked. */
  LOCKSPACE_LEFT(System.Logger.Level.INFO, false),
  /** This host cannot join its lease directory: no guest can be started. */
  JOIN_FAILED(System.Logger.Level.ERROR, false),
  /** A renewal has failed, and the renewal before it had succeeded. */
  RENEWAL_FAILED(System.Logger.Level.INFO, false),
  /** No renewal has succeeded for half of the time after which the leases are lost. */
  LEASE_AT_RISK(System.Logger.Level.WARNING, false),
  /** Renewals fail, but the guests keep running, because the other hosts have promised to wait. */
  STORAGE_OUTAGE(System.Logger.Level.WARNING, false),
  /** The file system of a store has little free space. */
  STORAGE_NEARLY_FULL(System.Logger.Level.WARNING, false),
  /** A renewal has failed because the storage or its quota is full. */
  STORAGE_FULL(System.Logger.Level.ERROR, false),
  /** There is enough free space after {@link #STORAGE_NEARLY_FULL} or {@link #STORAGE_FULL}. */
  STORAGE_HAS_SPACE(System.Logger.Level.WARNING, true),
  /** An outage of the storage would stop the guests, or a split of it would not be detected. */
  STORAGE_PROTECTION_LOST(System.Logger.Level.WARNING, false),
  /** The cause of {@link #STORAGE_PROTECTION_LOST} is gone. */
  STORAGE_PROTECTION_BACK(System.Logger.Level.WARNING, true),
  /** The storage lacks renewals that another host has confirmed over the network. */
  STORAGE_SPLIT(System.Logger.Level.ERROR, false),
  /** After {@link #STORAGE_SPLIT}, the renewals have reappeared, or their host is fenced. */
  STORAGE_SPLIT_ENDED(System.Logger.Level.WARNING, true),
  /** A renewal has succeeded after {@link #LEASE_AT_RISK} or {@link #STORAGE_OUTAGE}. */
  LEASE_SAFE_AGAIN(System.Logger.Level.WARNING, true),
  /** No renewal succeeded in time: the leases are lost. */
  LEASE_LOST(System.Logger.Level.ERROR, false),
  /** Another host has written into this host's delta lease. */
  HOST_ID_CONFLICT(System.Logger.Level.ERROR, false),
  /** A process was told to stop because its leases are lost. */
  HOLDER_KILLED(System.Logger.Level.WARNING, false),
  /** A process does not stop. */
  HOLDER_STUCK(System.Logger.Level.ERROR, false),
  /** A process without a lease was stopped, but what it wrote may still reach a disk. */
  WRITES_MAY_LAND(System.Logger.Level.ERROR, false),
  /** This host has no watchdog, although the configuration does not disable it. */
  NO_WATCHDOG(System.Logger.Level.WARNING, false),
  /** A watchdog was found after {@link #NO_WATCHDOG}. */
  WATCHDOG_FOUND(System.Logger.Level.WARNING, true),
  /** A part of the configuration cannot be used, and the daemon runs without it. */
  CONFIGURATION_IGNORED(System.Logger.Level.ERROR, false),
  /** A part of the configuration that was ignored is in use again. */
  CONFIGURATION_USED(System.Logger.Level.WARNING, true),
  /** The watchdog will reset this host soon, and nothing can prevent that. */
  RESET_COMING(System.Logger.Level.ERROR, false),
  /** Another host is unresponsive. */
  HOST_SILENT(System.Logger.Level.WARNING, false),
  /**
   * Another host has left the lockspace in an orderly way, and has not come back within the time
   * for a reboot.
   */
  HOST_OFFLINE(System.Logger.Level.WARNING, false),
  /** Another host is provably gone: its leases may be taken over. */
  HOST_DEAD(System.Logger.Level.WARNING, false),
  /** Another host is confirmed as fenced: its leases may be taken over. */
  HOST_FENCED(System.Logger.Level.WARNING, false),
  /** A host that was unresponsive, offline, dead or fenced renews its lease again. */
  HOST_BACK(System.Logger.Level.WARNING, true),
  /** This host takes part in failover, but its libvirt can start no guest, or none with leases. */
  HOST_UNFIT(System.Logger.Level.WARNING, false),
  /** This host can start guests again after {@link #HOST_UNFIT}. */
  HOST_FIT(System.Logger.Level.WARNING, true),
  /** This host was drained for maintenance, and takes no guests. */
  HOST_DRAINED(System.Logger.Level.INFO, false),

  /** This host takes guests again after {@link #HOST_DRAINED}. */
  DRAIN_ENDED(System.Logger.Level.INFO, true),

  /** {@code fence_command} has failed to fence a host. */
  FENCE_FAILED(System.Logger.Level.ERROR, false),
  /** libvirt on this host starts guests without leases, or will after its next restart. */
  LIBVIRT_UNPROTECTED(System.Logger.Level.ERROR, false),
  /** libvirt asks for leases again after {@link #LIBVIRT_UNPROTECTED}. */
  LIBVIRT_PROTECTED(System.Logger.Level.WARNING, true),
  /** A guest runs on this host without the lease of a disk. */
  GUEST_UNPROTECTED(System.Logger.Level.ERROR, false),
  /** A guest runs on this host while another holder has the lease of one of its disks. */
  SPLIT_BRAIN(System.Logger.Level.ERROR, false),
  /** A guest that ran without a lease has got it, or has ended. */
  GUEST_PROTECTED(System.Logger.Level.WARNING, true),
  /** The QEMU of a guest has crashed on this host, or was killed. */
  GUEST_CRASHED(System.Logger.Level.WARNING, false),
  /** A guest that was lost with its host was restarted on this host. */
  GUEST_RESTARTED(System.Logger.Level.WARNING, true),
  /** A guest has come to this host by a migration, or by the cold move of a drain. */
  GUEST_MOVED(System.Logger.Level.INFO, true),

  /** A guest on this host has the UUID of another guest, and so has no HA. */
  DUPLICATE_UUID(System.Logger.Level.WARNING, false),

  /** An I/O error, its own watchdog or a panic has stopped the CPUs of a guest. */
  GUEST_HALTED(System.Logger.Level.WARNING, false),
  /** A guest that was halted runs again. */
  GUEST_RESUMED(System.Logger.Level.WARNING, true),
  /** The QEMU of a guest may no longer write one of its shared images. */
  IMAGE_DENIED(System.Logger.Level.ERROR, false),
  /** The file of a held lease was removed or replaced, and this host has put the lease back. */
  LEASE_RESTORED(System.Logger.Level.ERROR, false),
  /** A local disk of a running guest has become reachable by other hosts. */
  DISK_SHARED(System.Logger.Level.WARNING, false),
  /** This host has taken a new value of one of the cluster's settings. */
  SETTING_CHANGED(System.Logger.Level.INFO, false),
  /** The record of the cluster's settings was missing, unsealed or outdated. */
  SETTINGS_REFUSED(System.Logger.Level.WARNING, false),
  /** The image of a running guest was removed or replaced. */
  IMAGE_REMOVED(System.Logger.Level.ERROR, false),
  /**
   * After {@link #IMAGE_DENIED} or {@link #IMAGE_REMOVED}, the QEMU may write the image again, or
   * has ended.
   */
  IMAGE_ACCESSIBLE(System.Logger.Level.WARNING, true),
  /** A guest that was lost is down, and this host does not start it. */
  GUEST_DOWN(System.Logger.Level.ERROR, false),
  /** A guest that was down was started elsewhere, or its failover was cancelled. */
  GUEST_SETTLED(System.Logger.Level.WARNING, true),
  /** A guest that has autostart enabled was not started at boot. */
  AUTOSTART_SKIPPED(System.Logger.Level.WARNING, false),
  /** This host has taken over a lease that a host which is gone never released. */
  LEASE_TAKEN_OVER(System.Logger.Level.INFO, false),
  /** A lease area has a format version that this program does not know. */
  UNKNOWN_LEASE_FORMAT(System.Logger.Level.ERROR, false);

  private final System.Logger.Level level;
  private final boolean over;

  EventName(System.Logger.Level level, boolean over) {
    this.level = level;
    this.over = over;
  }

  /** Returns the name as it is written, e.g. {@code lease_at_risk}. */
  public String text() {
    return name().toLowerCase(Locale.ROOT);
  }

  /** Returns the level of the event's line in the log. */
  public System.Logger.Level level() {
    return level;
  }

  /**
   * Whether the event is passed to {@code notify_command}, as all events of level WARNING and above
   * are. That is why an event that ends a notified condition is a warning, too.
   */
  public boolean wakes() {
    return level.getSeverity() >= System.Logger.Level.WARNING.getSeverity();
  }

  /** Whether this event ends a condition that an earlier event with the same subject has begun. */
  public boolean isOver() {
    return over;
  }
}
