// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import java.util.Collections;
import java.util.EnumSet;
import java.util.Set;

/**
 * The faults that the simulator can inject. A seed picks which of the allowed faults a run has, and
 * how often they occur.
 */
public enum Fault {
  /** Transfers that take up to one and a half timeouts. */
  SLOW_IO(false),
  /** Transfers that fail with EIO; a write may have changed the sector all the same. */
  FAILED_IO(false),
  /** Transfers that time out and later still land, out of order with others. */
  LATE_IO(false),
  /** Transfers that hang until the storage is told to release them. */
  STUCK_IO(false),
  /** One host loses its path to the storage for a while. */
  PATH_LOSS(true),
  /** Every host loses its path to the storage for a while. */
  STORAGE_LOSS(true),
  /** A machine is reset and boots again. */
  CRASH(true),
  /** A daemon is killed and started again while its holders run. */
  DAEMON_KILL(true),
  /** A daemon is paused, as by SIGSTOP or a long garbage collection. */
  DAEMON_PAUSE(true),
  /** A machine is suspended with everything on it, its watchdog too, and wakes again. */
  SUSPEND(true),
  /** A guest's process is killed. */
  GUEST_KILL(true),
  /** The wall clock jumps. */
  CLOCK_JUMP(true),
  /** Clocks run at different rates. */
  DRIFT(false),
  /** The watchdog fires at the last moment. */
  LATE_WATCHDOG(false),
  /** Holders that ignore SIGTERM. */
  STUBBORN_GUEST(false),
  /** Holders that hang in the kernel, so that only a reset ends them. */
  UNKILLABLE_GUEST(false),
  /** A sector is overwritten with random bytes. */
  GARBAGE(true),
  /** An older content of a host's sector in the lockspace comes back. */
  STALE_SECTOR(true),
  /** Two machines are configured with one host id. */
  TWIN_ID(false),
  /** Two machines are configured with the same host name, and usually with the same host id too. */
  TWIN_NAME(false),
  /** Hosts with different io timeouts. */
  MIXED_TIMEOUTS(false),
  /** Some hosts run the model of sanlock's C daemon. */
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
  /**
   * A virtual machine is saved and later restored, and none of its clocks counts the time between.
   */
  VM_SAVE(true),
  /** Some machines boot for the first time long after the others. */
  LATE_START(false),
  /** Guests raise the num_hosts of leases, which one host with a high host id depends on. */
  RAISED_NUM_HOSTS(false),
  /** Lockspace and leases have the format of sanlock 5. */
  NEW_FORMAT(false),
  /** An administrator confirms a machine as fenced, which may be wrong. */
  FENCED(true),
  /** Leader records are written with the storage's COMPARE AND WRITE. */
  COMPARE_AND_WRITE(false),
  /**
   * A daemon that has exited is not restarted for a long time, as if it were stopped or
   * misconfigured.
   */
  DAEMON_AWAY(false),
  /**
   * One host's writes to the leases hang for a while, but its reads do not. Its daemon may be
   * restarted meanwhile.
   */
  WRITES_HANG(true),
  /**
   * One host loses the mount of the lease directory for a while, but keeps the files that it has
   * open.
   */
  MOUNT_LOSS(true),
  /** The daemons of some machines do not find their predecessor's journal. */
  JOURNAL_LOST(false),
  /**
   * A daemon is killed while it writes to its journal, so that only part of the entry is written.
   */
  JOURNAL_TORN(true),
  /** The disk of a daemon's journal is full for a while. */
  JOURNAL_FULL(true),
  /** The lockspace has Leasehold's format, and hosts prolong their leases by promises. */
  OUTAGE_TERMS(false),
  /**
   * Like {@link #OUTAGE_TERMS}, and all hosts lose the storage for no longer than they tolerate.
   */
  COMMON_OUTAGE(true),
  /** A daemon is restarted quickly during a {@link #COMMON_OUTAGE}. */
  RESTART_IN_OUTAGE(false),
  /** A host is rebooted cleanly during a {@link #COMMON_OUTAGE}. */
  REBOOT_IN_OUTAGE(false),
  /** Hosts publish the short timeout of fast failover. */
  FAST_FAILOVER(false),
  /** Messages between hosts are lost, delayed and repeated. */
  NETWORK_FAULTS(false),
  /** The messages of one host do not reach another host for a while. */
  PARTITION(true),
  /**
   * One host lacks the cluster key, so it neither asks nor answers. At first that is the last host;
   * later it gets the key, and another host may lose it.
   */
  MISSING_KEY(true),
  /** An outage is announced, or its announcement ends. */
  ANNOUNCEMENT(true),
  /** The administrator asks for the other format of the lockspace. */
  FORMAT_CHANGE(true),
  /**
   * Hosts confirm their renewals to each other, in either format, to detect split storage. None of
   * the other faults may be taken for a split. No seed picks this by itself.
   */
  SPLIT_WATCH(false),
  /**
   * Hosts tolerate a long isolation, and a {@link #COMMON_OUTAGE} may take the network away, too.
   * No seed picks this by itself.
   */
  LONG_ISOLATION(false),
  /**
   * The administrator lowers the tolerances of a {@link #LONG_ISOLATION}, or raises them again. No
   * seed picks this by itself.
   */
  TOLERANCE_CHANGE(true),
  /**
   * Guests hand their leases over to other hosts as a migration does, while rivals ask for them. No
   * seed picks this by itself.
   */
  HANDOVER(false);

  /** The faults that must not cause any guest to be stopped, except on a host that is rebooted. */
  public static final Set<Fault> HARMLESS =
      Collections.unmodifiableSet(
          EnumSet.of(
              OUTAGE_TERMS,
              COMMON_OUTAGE,
              RESTART_IN_OUTAGE,
              REBOOT_IN_OUTAGE,
              FAST_FAILOVER,
              LONG_ISOLATION,
              DRIFT,
              CLOCK_JUMP,
              LATE_WATCHDOG,
              NEW_FORMAT));

  private final boolean episode;

  Fault(boolean episode) {
    this.episode = episode;
  }

  /**
   * Whether the fault is injected at single moments, as opposed to being present for the whole run.
   */
  boolean episode() {
    return episode;
  }
}
