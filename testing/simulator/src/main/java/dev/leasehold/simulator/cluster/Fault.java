// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import java.util.Collections;
import java.util.EnumSet;
import java.util.Set;

/** What can go wrong. A seed picks which of the allowed ones a run has, and how often. */
public enum Fault {
  /** Transfers that take up to one and a half timeouts. */
  SLOW_IO(false),
  /** Transfers that fail with EIO; a write may have changed the sector all the same. */
  FAILED_IO(false),
  /** Transfers that time out and later still land, out of order with others. */
  LATE_IO(false),
  /** Transfers that hang until the storage lets go of them. */
  STUCK_IO(false),
  /** One host's path to the storage is gone for a while. */
  PATH_LOSS(true),
  /** Every host's path is gone for a while. */
  STORAGE_LOSS(true),
  /** A machine is reset and boots again. */
  CRASH(true),
  /** A daemon is killed and started again while its holders run. */
  DAEMON_KILL(true),
  /** A daemon stands still: SIGSTOP, a long garbage collection. */
  DAEMON_PAUSE(true),
  /** A machine is suspended with everything on it, its watchdog too, and wakes again. */
  SUSPEND(true),
  /** A process is killed. */
  GUEST_KILL(true),
  /** The wall clock jumps. */
  CLOCK_JUMP(true),
  /** Clocks run at different rates. */
  DRIFT(false),
  /** The watchdog fires at the last moment. */
  LATE_WATCHDOG(false),
  /** Holders that ignore SIGTERM. */
  STUBBORN_GUEST(false),
  /** Holders that nothing but a reset ends. */
  UNKILLABLE_GUEST(false),
  /** Random bytes on a sector. */
  GARBAGE(true),
  /** An older content of a host's sector in the lockspace comes back. */
  STALE_SECTOR(true),
  /** Two machines are configured with one host id. */
  TWIN_ID(false),
  /** Two machines are configured with one host name, most of them with one host id too. */
  TWIN_NAME(false),
  /** Hosts with different io timeouts. */
  MIXED_TIMEOUTS(false),
  /** Some hosts follow the original's rules exactly. */
  C_HOSTS(false),
  /** Hosts leave the lockspace and join again while guests run. */
  LEAVE(true),
  /** Hosts ask each other for leases. */
  REQUEST(true),
  /** Hosts remove the files of leases that nobody holds, while guests start. */
  CLEANUP(false),
  /** What a guest wrote stays in its host's kernel when it is killed, and lands later. */
  LATE_GUEST_WRITES(false),
  /** One host's path to the guests' disks hangs, the one to the leases does not. */
  DATA_PATH_LOSS(true),
  /** A machine is a virtual one, is saved and goes on later; no clock of its own counts that. */
  VM_SAVE(true),
  /** Some machines are there for the first time when the others have long been at work. */
  LATE_START(false),
  /** Guests make room for more hosts in leases, which one host needs. */
  RAISED_NUM_HOSTS(false),
  /** Lockspace and leases have the format of sanlock 5. */
  NEW_FORMAT(false),
  /** Somebody says that a machine is off, which may be wrong. */
  FENCED(true),
  /** Leader records are written with the storage's COMPARE AND WRITE. */
  COMPARE_AND_WRITE(false),
  /**
   * A daemon that has ended stays away for long: somebody stopped it, or its configuration is
   * wrong.
   */
  DAEMON_AWAY(false),
  /**
   * One host's writes to the leases hang for a while, its reads do not; a restart may meet that.
   */
  WRITES_HANG(true),
  /** One host loses the mount of the lease directory for a while; what it has open it keeps. */
  MOUNT_LOSS(true),
  /** Some machines' daemons do not find the journal of the one before them. */
  JOURNAL_LOST(false),
  /** A daemon is killed while it writes to its journal: part of the note is there. */
  JOURNAL_TORN(true),
  /** The disk on which a daemon notes who has leases is full for a while. */
  JOURNAL_FULL(true),
  /** The lockspace has Leasehold's format, and hosts prolong their leases by promises. */
  OUTAGE_TERMS(false),
  /** The same, and all hosts lose the storage for no longer than they tolerate. */
  COMMON_OUTAGE(true),
  /** A daemon is restarted quickly in the middle of such an outage. */
  RESTART_IN_OUTAGE(false),
  /** A host is rebooted in order in the middle of such an outage. */
  REBOOT_IN_OUTAGE(false),
  /** Hosts state the short time of a fast failover. */
  FAST_FAILOVER(false),
  /** Messages between hosts are lost, delayed and repeated. */
  NETWORK_FAULTS(false),
  /** The messages of one host do not reach another one for a while. */
  PARTITION(true),
  /** An outage is announced, or its announcement ends. */
  ANNOUNCEMENT(true),
  /** The administrator asks for the other format of the lockspace. */
  FORMAT_CHANGE(true);

  /** With these faults alone no guest may be stopped, but those of a host that is rebooted. */
  public static final Set<Fault> HARMLESS =
      Collections.unmodifiableSet(
          EnumSet.of(
              OUTAGE_TERMS,
              COMMON_OUTAGE,
              RESTART_IN_OUTAGE,
              REBOOT_IN_OUTAGE,
              FAST_FAILOVER,
              DRIFT,
              CLOCK_JUMP,
              LATE_WATCHDOG,
              NEW_FORMAT));

  private final boolean episode;

  Fault(boolean episode) {
    this.episode = episode;
  }

  /** Whether it happens at moments, not all the time. */
  boolean episode() {
    return episode;
  }
}
