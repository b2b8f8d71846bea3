// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import java.util.Locale;

/**
 * The events that happen at one moment. A condition that lasts is a {@code Problem}, whose kind
 * names its events. The names are stable: logs, metrics and alerts use them, and
 * docs/guide/troubleshooting.md explains each.
 */
public enum EventName {
  /** A lockspace was joined. */
  LOCKSPACE_JOINED(System.Logger.Level.INFO),
  /** The daemon was restarted, and has resumed a lockspace of the previous daemon. */
  LOCKSPACE_RESUMED(System.Logger.Level.INFO),
  /** A lockspace was left as asked. */
  LOCKSPACE_LEFT(System.Logger.Level.INFO),
  /** A process was told to stop because its leases are lost. */
  HOLDER_KILLED(System.Logger.Level.WARNING),
  /** Another host is provably gone: its leases may be taken over. */
  HOST_DEAD(System.Logger.Level.WARNING),
  /** Another host is confirmed as fenced: its leases may be taken over. */
  HOST_FENCED(System.Logger.Level.WARNING),

  /** The QEMU of a guest has crashed on this host, or was killed. */
  GUEST_CRASHED(System.Logger.Level.WARNING),
  /** A guest that was lost with its host was restarted on this host. */
  GUEST_RESTARTED(System.Logger.Level.WARNING),
  /** A guest has come to this host by a migration, or by the cold move of a drain. */
  GUEST_MOVED(System.Logger.Level.INFO),

  /** The file of a held lease was removed or replaced, and this host has put the lease back. */
  LEASE_RESTORED(System.Logger.Level.ERROR),
  /** A guest has got a lease without which it had been running. */
  GUEST_PROTECTED(System.Logger.Level.WARNING),
  /** A local disk of a running guest has become reachable by other hosts. */
  DISK_SHARED(System.Logger.Level.WARNING),
  /** This host has taken a new value of one of the cluster's settings. */
  SETTING_CHANGED(System.Logger.Level.INFO),
  /** A person has begun a command on this host that changes something. */
  COMMAND_RUN(System.Logger.Level.INFO),
  /** The command of a {@link #COMMAND_RUN} has ended with an exit code other than 0. */
  COMMAND_FAILED(System.Logger.Level.INFO),
  /** This host has added, changed or removed ssh logins with which hosts reach its libvirt. */
  SSH_LOGINS_CHANGED(System.Logger.Level.INFO),
  /** The record of the cluster's settings was missing, unsealed or outdated. */
  SETTINGS_REFUSED(System.Logger.Level.WARNING),
  /** A guest that has autostart enabled was not started at boot. */
  AUTOSTART_SKIPPED(System.Logger.Level.WARNING),
  /** This host has taken over a lease that a host which is gone never released. */
  LEASE_TAKEN_OVER(System.Logger.Level.INFO),
  /** A lease area has a format version that this program does not know. */
  UNKNOWN_LEASE_FORMAT(System.Logger.Level.ERROR);

  private final System.Logger.Level level;

  EventName(System.Logger.Level level) {
    this.level = level;
  }

  /** Returns the name as it is written, e.g. {@code guest_moved}. */
  public String text() {
    return name().toLowerCase(Locale.ROOT);
  }

  /** Returns the level of the event's line in the log. */
  public System.Logger.Level level() {
    return level;
  }
}
