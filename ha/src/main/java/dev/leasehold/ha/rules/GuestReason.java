// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import java.util.List;

/**
 * Why a guest is in its state. Code compares these constants, and people read their sentences. A
 * reason has no sentence if the state says all.
 */
public enum GuestReason {
  // ---- guests that are not lost ----

  /** The state follows plainly from the guest's record or process. */
  PLAIN(""),
  SUSPENDED("it does not fail over while it is suspended"),
  /** libvirt has halted the guest; the detail says why. */
  HALTED("%s"),
  UNDEFINED("its last host %s has no definition of it"),
  FORGOTTEN("it was forgotten"),
  CLUSTER_UNREADABLE("this host cannot read the records of guests"),
  NO_RECORD("it has no record that this host can read"),
  END_UNRECORDED("its QEMU has exited, and the cause is not recorded yet"),
  /** Like {@link #END_UNRECORDED}, for a guest that has crashed, or may have. */
  CRASH_UNRECORDED("its QEMU has exited, and the cause is not recorded yet"),
  RUNS_UNRECORDED("it has a new process, which its host has not recorded"),
  MIGRATION_UNRECORDED("it has left its host by a migration, and no host has recorded it since"),
  AUTOSTART_DUE("its autostart has yet to start it"),

  // ---- guests for which a person has a wish ----
  SHUTTING_DOWN("it was told to shut down, and stays off afterwards"),
  STOP_OVERDUE(
      "it was told to shut down more than five minutes ago, and still runs. To destroy it:"
          + " leasehold stop --force %1$s. To keep it running: leasehold stop --cancel %1$s"),
  BEING_MOVED("it is being moved to host %s"),
  MOVE_OVERDUE(
      "it was told to shut down for its move to host %2$s more than five minutes ago, and still"
          + " runs. It moves when it has shut down. To call that off: leasehold migrate --cancel"
          + " %1$s"),
  STOP_UNPROVEN(
      "it was to stop, but may still run on host %s, which has no watchdog. Once its power is off,"
          + " run: leasehold fenced %s"),
  START_WISHED("it is to be started on host %s"),
  START_UNFULFILLED(
      "it was to be started on host %2$s, and has not been. To try again: leasehold start %1$s. To"
          + " leave it off: leasehold stop %1$s"),

  // ---- guests that are lost, or may be, and are not restarted ----

  HOST_UNRESPONSIVE("its host is unresponsive"),
  HOST_WAS_RESET("its host was reset, and its former leases have yet to expire"),
  HOST_UNRESPONSIVE_IN_MIGRATION(
      "its host has become unresponsive during its migration to host %s, where it may run"),
  HOST_UNRESPONSIVE_WITH_OBSTACLE("its host is unresponsive; %s"),
  /** The details say why the guest had no HA then, and what to do. */
  CRASHED_WITHOUT_HA("its QEMU has crashed%s; %s"),
  /** The details are those of {@link #CRASHED_WITHOUT_HA}. */
  LOST_WITHOUT_HA("it was lost with its host%s; %s"),
  /** The details are those of {@link #CRASHED_WITHOUT_HA}. */
  ENDED_WITHOUT_HA("it has ended for an unknown cause%s; %s"),
  /** The details are those of {@link #DISKS_USED}. */
  CAUSE_UNKNOWN(
      "it has ended, and nothing shows whether somebody has stopped it, so it is not restarted. To"
          + " leave it down, run: leasehold ha %s off. Otherwise %s"),
  /** The details are those of {@link #DISKS_USED}. */
  MIGRATED_AWAY(
      "it has left its host by a migration, and no host has its leases or has recorded it since. If"
          + " it runs outside this cluster, or is to stay down, run: leasehold ha %s off. Otherwise"
          + " %s"),

  // ---- lost guests that wait for their restart ----

  EXAMINING("its leases are being read"),
  HOST_SHUT_DOWN("its host was shut down"),
  LEASES_IN_USE("one of its leases is still held"),
  IMAGE_LOCKED(
      "one of its images is still locked; an NFS 4 server keeps the file locks of a dead host for"
          + " its lease time, usually 90 s"),
  STORE_AWAY("this host has not joined its store again"),
  LEFT_TO_HOST("host %s has the first right to start it"),
  LEFT_TO_OTHERS("it is left to the other hosts"),
  LEAVES_THIS_HOST(
      "it was stopped for the maintenance of this host, and another host is to start it"),
  EARLIER_GROUP("it waits for %s, because of restart_first or auto_start_delay"),
  GROUP_NOT_READY("it waits for %s until %s, because of restart_wait"),
  QUEUED("it waits for its turn"),
  STARTING("it is being started on host %s"),

  // ---- lost guests that this host cannot restart ----

  UNREADABLE("%s; check the storage"),
  HOST_UNFIT("it cannot be started on host %s: %s"),
  START_FAILED("it cannot be started on host %s: %s"),
  HOST_DRAINED("this host is drained; to let it take guests: leasehold drain --end"),
  FORBIDDEN_HERE("host %s may not start it: %s"),
  FAILOVER_PAUSED("its failover is paused until %s"),
  RECORD_UNFIT("%s; " + StartAdvice.CHOOSE_IMAGES),
  DISKS_CHANGING(
      "it was lost while its disks were changing (a snapshot, a block job or a hot plug), or"
          + " somebody has used one of them since; its images were %s; "
          + StartAdvice.CHOOSE_IMAGES),

  /** The details are the guest's name and its {@link StartAdvice}. */
  DISKS_USED(
      "a command or another guest may have written to its disks since, or their lease files were"
          + " removed. To leave it down, run: leasehold ha %s off. Otherwise check its disks; %s"),

  /** The details are those of {@link #DISKS_USED}. */
  LOST_UNRECORDED(
      "it has migrated to another host or was started there, and has ended although that host"
          + " had not recorded it. To leave it down, run: leasehold ha %s off. Otherwise power off"
          + " each dead host that has no watchdog; %s"),
  BOUND("it has %s, which stays with host %s; bring that host back"),
  UNPROTECTED("no lease protects the disk behind %s; bring host %s back"),
  NOT_FENCED("host %s has no watchdog. Once its power is off, run: leasehold fenced %s"),

  /** The detail is the {@link StartAdvice}, which begins with the missing watchdog. */
  REPLACED_NOT_FENCED("%s"),
  TOO_OFTEN(
      "it was restarted %s times within an hour, and may be what crashes its hosts; check the guest"
          + " before %s, when it is tried again"),
  FIRMWARE_UNSAVED(
      "host %s has its newest UEFI variables or TPM state, and has not recorded them yet; see"
          + " \"leasehold status\" there"),
  NO_ROOM(
      "it needs %s MiB, and this host has %s to spare; make room on a host, or raise"
          + " memory_overcommit"),
  OVERDUE("it has not started yet; see whether libvirt answers: virsh list");

  private final String sentence;

  GuestReason(String sentence) {
    this.sentence = sentence;
  }

  /** Fills the details into the sentence. */
  String message(List<String> details) {
    return details.isEmpty() ? sentence : sentence.formatted(details.toArray());
  }
}
