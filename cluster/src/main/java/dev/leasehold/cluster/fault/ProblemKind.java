// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

import dev.leasehold.cluster.fault.Problem.Severity;
import java.util.Locale;
import java.util.Map;

/**
 * Every kind of problem that a daemon reports, with its usual severity.
 *
 * <p>To add a kind of problem:
 *
 * <ol>
 *   <li>Add a constant here. Its name in lower case is the {@code kind} in JSON.
 *   <li>Give it a sentence in {@code ProblemText}; the compiler insists on that.
 *   <li>Add a row to the table in docs/reference/report.md; a test insists on that.
 *   <li>Report it from the daemon: in {@code Service.report} of the service that knows of it, or
 *       through {@code ProblemRegistry} if it belongs to no service.
 *   <li>List it in {@link #canBeMuted}, unless it can mean a second writer.
 * </ol>
 *
 * <p>{@code ProblemRules} says how soon a kind is notified, and whether its end can be found
 * without the lease store.
 *
 * <p>The terminal, {@code --monitor}, {@code --json}, and the status page then show the problem
 * without further changes. A critical or unknown problem also sets the metric {@code
 * leasehold_protected} to 0.
 */
public enum ProblemKind {
  /**
   * The storage of a store lacks renewals that another host has confirmed over the network, so the
   * two hosts write to different replicas.
   */
  STORAGE_SPLIT(Severity.CRITICAL),

  /** The watchdog will reset this host, and nothing can prevent that. */
  RESET_COMING(Severity.CRITICAL),

  /** This host has lost its leases in a lockspace, and has not joined it again. */
  LEASE_LOST(Severity.CRITICAL),

  /** No renewal has succeeded for half of the time after which the leases are lost. */
  LEASE_AT_RISK(Severity.CRITICAL),

  /** The last renewal has failed, and there is time for more attempts. */
  RENEWAL_FAILED(Severity.WARNING),

  /** This host cannot join its lease store, so no guest can be started. */
  JOIN_FAILED(Severity.CRITICAL),

  /** This host has not joined its lease store yet, or is leaving it. A late join is a warning. */
  NOT_READY(Severity.NOTICE),

  /** The file of a joined lockspace was removed, or its directory was unmounted. */
  STORE_MISSING(Severity.CRITICAL),

  /** Renewals succeed, but the storage of the lease store answers late. */
  STORAGE_SLOW(Severity.WARNING),

  /** No watchdog would reset this host, although the configuration does not disable it. */
  NO_WATCHDOG(Severity.WARNING),

  /** A guest runs on this host, and has never asked for its leases. */
  GUEST_WITHOUT_LEASES(Severity.CRITICAL),

  /** A guest on this host writes to a disk that can have no lease, and is not declared local. */
  DISK_WITHOUT_LEASE(Severity.CRITICAL),

  /** libvirt on this host starts guests without leases, or will after its next restart. */
  LIBVIRT_UNPROTECTED(Severity.CRITICAL),

  /** Another host reports {@link #LIBVIRT_UNPROTECTED}, so it can start this host's guests, too. */
  HOST_UNPROTECTED(Severity.CRITICAL),

  /**
   * A guest has a network disk, whose lease another host ignores: that host uses libvirt's sanlock
   * plugin.
   */
  HOST_IGNORES_LEASE(Severity.CRITICAL),

  /** A guest runs on this host while another holder has the lease of one of its disks. */
  SPLIT_BRAIN(Severity.CRITICAL),

  /**
   * A guest cannot get one of its leases. It is a warning while the guest is paused and nobody else
   * holds the lease.
   */
  GUEST_LACKS_LEASE(Severity.CRITICAL),

  /**
   * A guest has its leases only while its CPUs run, so nothing keeps another host from starting it
   * while it is paused.
   */
  GUEST_LEASES_LIMITED(Severity.WARNING),

  /** Writes of a stopped holder may still reach the storage. */
  LATE_WRITES(Severity.CRITICAL),

  /** A process whose leases are lost does not end. */
  HOLDER_STUCK(Severity.CRITICAL),

  /** The leases are lost because another host has written into this host's delta lease. */
  HOST_ID_CONFLICT(Severity.CRITICAL),

  /** A guest with high availability has crashed, was lost or is halted, and does not run yet. */
  GUEST_DOWN(Severity.CRITICAL),

  /**
   * An I/O error, its own watchdog or a panic has stopped the CPUs of a guest of this host. It is
   * critical if libvirt has left the guest paused after a job such as a migration.
   */
  GUEST_HALTED(Severity.WARNING),

  /** The storage of a disk of a guest of this host hangs, or answers with errors. */
  DISK_UNAVAILABLE(Severity.CRITICAL),

  /** The QEMU of a guest of this host may no longer write one of its shared images. */
  IMAGE_DENIED(Severity.CRITICAL),
  /** The image of a guest of this host was removed or replaced while the guest runs. */
  IMAGE_REMOVED(Severity.CRITICAL),
  /** A bridge or an interface of a host has no carrier, and guests of the cluster use it. */
  NO_CARRIER(Severity.WARNING),

  /** The heartbeat of another host has stopped. */
  HOST_SILENT(Severity.WARNING),

  /** {@code fence_command} has failed to fence an unresponsive host. */
  FENCE_FAILED(Severity.WARNING),

  /** The guests of a host that is unresponsive or shut down are going to fail over. */
  FAILOVER_COMING(Severity.WARNING),

  /** The guests of an unresponsive host without a watchdog wait until it is fenced. */
  FENCING_NEEDED(Severity.CRITICAL),

  /** An unresponsive host has guests that are not failing over, such as guests without HA. */
  NO_FAILOVER(Severity.CRITICAL),

  /** An unresponsive host has the leases of holders of which the cluster keeps no record. */
  GUESTS_DOWN(Severity.CRITICAL),

  /** Guests without HA were stopped here at a loss of leases, and were not started since. */
  GUESTS_STOPPED(Severity.WARNING),

  /** A host that has taken part in failover is gone, and was neither drained nor retired. */
  HOST_OFFLINE(Severity.WARNING),

  /** A host was drained for its maintenance, and takes no guests. */
  HOST_DRAINED(Severity.NOTICE),

  /**
   * The definition of a guest cannot be written to the store, so failover could not restart the
   * guest.
   */
  DEFINITION_NOT_KEPT(Severity.WARNING),

  /** A guest would be restarted without a device, a log file, or some of its snapshots. */
  RECORD_INCOMPLETE(Severity.WARNING),

  /** A guest on this host has the UUID of another guest, and so has no HA. */
  DUPLICATE_UUID(Severity.WARNING),

  /**
   * A definition on this host has the name and the disks of another host's guest, but never ran.
   */
  NAMESAKE(Severity.WARNING),

  /** Two guests with one name and different UUIDs have both run on the same disks. */
  NAMESAKE_HAS_RUN(Severity.CRITICAL),

  /** The failover record of a guest is damaged, forged, or older than one that was seen. */
  GUEST_RECORD_DAMAGED(Severity.WARNING),

  /** If a host died now, some of its guests with high availability would stay down. */
  HOST_LOSS_NOT_COVERED(Severity.WARNING),

  /** Another host of the cluster is alive, but takes no part in failover. */
  HOST_WITHOUT_HA(Severity.WARNING),

  /** A host has HA, but can take no guest: its libvirt or its disk fails, or it is not upgraded. */
  HOST_UNFIT(Severity.WARNING),

  /** Failover does not work on this host. */
  FAILOVER_FAILS(Severity.WARNING),

  /**
   * The storage of a store does not answer, and the guests are kept running by the other hosts'
   * promises to wait.
   */
  STORAGE_OUTAGE(Severity.CRITICAL),

  /** Renewals fail because a store's storage or its quota is full. The store can still be read. */
  STORAGE_FULL(Severity.CRITICAL),

  /** The file system of a store has little free space, or a device little room for records. */
  STORAGE_NEARLY_FULL(Severity.WARNING),

  /**
   * A store has Leasehold's format, but the guests would not survive an outage of its storage. If
   * the problem has the field {@code host}, it means something else, and applies to either format:
   * those hosts have stopped answering, so that split storage may go undetected.
   */
  OUTAGE_NOT_SURVIVED(Severity.WARNING),

  /** The lease store is on storage that other hosts do not see. */
  STORE_NOT_SHARED(Severity.CRITICAL),

  /** Other hosts see the disks of guests of this host, but not the store with their leases. */
  LEASES_HIDDEN(Severity.CRITICAL),

  /**
   * A check of the storage has found a flaw. It is critical if the flaw is in a block device below
   * a store or a guest's disk, such as DRBD that can split.
   */
  STORAGE_UNSUITABLE(Severity.WARNING),
  /** A store has no room for another lease. */
  NO_ROOM_FOR_LEASES(Severity.WARNING),
  /** A command has found a flaw for which the daemon does not look. Its topic says where. */
  SETUP_FLAW(Severity.WARNING),

  /** A record of the cluster cannot be read or written. */
  RECORD_FAILS(Severity.WARNING),

  /** Settings of the cluster have changed, and wait for a restart of the daemon. */
  SETTINGS_PENDING(Severity.WARNING),
  /**
   * A configuration key has a new value, which the daemon cannot apply while it keeps its host
   * lease.
   */
  SETTING_NOT_APPLIED(Severity.WARNING),

  /** The socket to which libvirt connects does not lead to the daemon. */
  LIBVIRT_SOCKET_LOST(Severity.CRITICAL),

  /** SELinux keeps guests from the socket to which libvirt connects, so none can be started. */
  LIBVIRT_DENIED(Severity.CRITICAL),

  /** A service of the daemon could not be started, and is tried again. */
  SERVICE_UNAVAILABLE(Severity.WARNING),

  /** The configuration has a mistake, so the daemon uses the last valid configuration. */
  CONFIGURATION_IGNORED(Severity.WARNING),

  /** The configuration is valid again, and takes effect when the daemon is restarted. */
  CONFIGURATION_PENDING(Severity.WARNING),

  /** Files of another user were found in the run directory, and were set aside. */
  FOREIGN_FILES(Severity.WARNING),

  /** The journal of the previous daemon was missing or damaged. */
  JOURNAL_LOST(Severity.WARNING),

  /** The journal cannot be written, so no further lease is granted. */
  JOURNAL_UNWRITABLE(Severity.WARNING),

  /** The last run of {@code notify_command} has failed. */
  NOTIFY_FAILS(Severity.WARNING),

  /** The daemon was told to exit, and keeps running while leases are in use. */
  DAEMON_ENDING(Severity.WARNING),

  /** The daemon answers at the sanlock socket, but the command could not read its report. */
  REPORT_UNAVAILABLE(Severity.UNKNOWN),

  /** No daemon runs on a host that needs one. */
  DAEMON_DOWN(Severity.CRITICAL),

  /** The daemon does not answer, or the user may not query it. */
  DAEMON_UNREACHABLE(Severity.UNKNOWN),

  /** The lease store could not be read for a command or for the status page. */
  STORE_UNREADABLE(Severity.UNKNOWN),

  /** Guests may be down, and the status page has not read all leases yet. */
  LEASES_UNREAD(Severity.WARNING),

  /** A "leasehold run" does not renew its leases. It is critical once they are lost. */
  RUN_AT_RISK(Severity.WARNING),

  /** The daemon has reported a kind that this version of the command does not know. */
  OTHER(Severity.WARNING);

  private final Severity severity;

  ProblemKind(Severity severity) {
    this.severity = severity;
  }

  /** Whether this kind says that renewals fail in a store, and until when its guests are kept. */
  public boolean stopsRenewals() {
    return this == STORAGE_OUTAGE || this == STORAGE_FULL;
  }

  /**
   * Whether this kind says that guests are down, or soon will be. Such a problem does not put the
   * protection of any disk in doubt, and keeps no other guest from starting.
   */
  public boolean isDowntime() {
    return switch (this) {
      case GUEST_DOWN,
          GUEST_HALTED,
          DISK_UNAVAILABLE,
          FAILOVER_COMING,
          FENCING_NEEDED,
          NO_FAILOVER,
          GUESTS_DOWN,
          GUESTS_STOPPED ->
          true;
      default -> false;
    };
  }

  /** Returns the name as it is written, e.g. {@code lease_at_risk}. */
  public String text() {
    return name().toLowerCase(Locale.ROOT);
  }

  /** Whether this kind is found in what the hosts have written to the store. */
  public boolean isOfCluster() {
    return switch (this) {
      case GUEST_DOWN,
          FAILOVER_COMING,
          FENCING_NEEDED,
          NO_FAILOVER,
          HOST_SILENT,
          FENCE_FAILED,
          HOST_OFFLINE,
          HOST_DRAINED,
          HOST_UNFIT,
          HOST_UNPROTECTED,
          HOST_IGNORES_LEASE,
          HOST_WITHOUT_HA,
          HOST_LOSS_NOT_COVERED,
          NO_CARRIER,
          GUEST_RECORD_DAMAGED,
          NAMESAKE,
          NAMESAKE_HAS_RUN,
          DUPLICATE_UUID ->
          true;
      default -> false;
    };
  }

  /**
   * Whether root may mute a problem of this kind. List a kind here only if none of its problems can
   * mean that a disk has, or could get, a second writer.
   */
  public boolean canBeMuted() {
    return switch (this) {
      case GUEST_DOWN,
          GUEST_HALTED,
          GUESTS_STOPPED,
          NO_CARRIER,
          HOST_OFFLINE,
          HOST_DRAINED,
          DEFINITION_NOT_KEPT,
          RECORD_INCOMPLETE,
          NAMESAKE,
          HOST_LOSS_NOT_COVERED,
          HOST_WITHOUT_HA,
          STORAGE_NEARLY_FULL,
          STORAGE_SLOW,
          NO_ROOM_FOR_LEASES,
          SERVICE_UNAVAILABLE,
          NOTIFY_FAILS,
          CONFIGURATION_PENDING ->
          true;
      default -> false;
    };
  }

  /** Returns a problem of this kind with the usual severity, and without fields yet. */
  public Problem problem() {
    return new Problem(this, severity, Map.of());
  }
}
