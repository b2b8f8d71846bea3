// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

import static dev.leasehold.cluster.fault.Problem.Severity.CRITICAL;
import static dev.leasehold.cluster.fault.Problem.Severity.NOTICE;
import static dev.leasehold.cluster.fault.Problem.Severity.UNKNOWN;
import static dev.leasehold.cluster.fault.Problem.Severity.WARNING;
import static dev.leasehold.cluster.fault.ProblemKind.Trait.DOWNTIME;
import static dev.leasehold.cluster.fault.ProblemKind.Trait.MAY_BE_MUTED;
import static dev.leasehold.cluster.fault.ProblemKind.Trait.OF_CLUSTER;
import static dev.leasehold.cluster.fault.Topic.CONFIGURATION;
import static dev.leasehold.cluster.fault.Topic.DAEMON;
import static dev.leasehold.cluster.fault.Topic.FAILOVER;
import static dev.leasehold.cluster.fault.Topic.HOST_ID;
import static dev.leasehold.cluster.fault.Topic.LIBVIRT;
import static dev.leasehold.cluster.fault.Topic.OUTAGE;
import static dev.leasehold.cluster.fault.Topic.PERMISSIONS;
import static dev.leasehold.cluster.fault.Topic.REPLICATION;
import static dev.leasehold.cluster.fault.Topic.SHARED;
import static dev.leasehold.cluster.fault.Topic.WATCHDOG;

import dev.leasehold.cluster.fault.Problem.Severity;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/**
 * Every kind of problem that a daemon reports, with its usual severity and its topic.
 *
 * <p>To add a kind of problem:
 *
 * <ol>
 *   <li>Add a constant here. Its name in lower case is the {@code kind} in JSON.
 *   <li>Give it a sentence in {@code ProblemText}; the compiler insists on that.
 *   <li>Add a row to the table in docs/reference/report.md; a test insists on that.
 *   <li>Report it from the daemon: in {@code Service.report} of the service that knows of it, or
 *       through {@code ProblemRegistry} if it belongs to no service.
 *   <li>Give it the trait {@code MAY_BE_MUTED}, unless it can mean a second writer.
 * </ol>
 *
 * <p>{@code Incidents} says of which incident a kind is a detail. {@code ProblemRules} says how
 * soon a kind is notified, and whether its end can be found without the lease store.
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
  STORAGE_SPLIT(CRITICAL, LIBVIRT),

  /** The watchdog will reset this host, and nothing can prevent that. */
  RESET_COMING(CRITICAL, WATCHDOG),

  /** This host has lost its leases in a lockspace, and has not joined it again. */
  LEASE_LOST(CRITICAL, OUTAGE),

  /** No renewal has succeeded for half of the time after which the leases are lost. */
  LEASE_AT_RISK(CRITICAL, OUTAGE),

  /** The last renewal has failed, and there is time for more attempts. */
  RENEWAL_FAILED(WARNING, OUTAGE),

  /** This host cannot join its lease store, so no guest can be started. */
  JOIN_FAILED(CRITICAL, DAEMON),

  /** This host has not joined its lease store yet, or is leaving it. A late join is a warning. */
  NOT_READY(NOTICE, DAEMON),

  /** The file of a joined lockspace was removed, or its directory was unmounted. */
  STORE_MISSING(CRITICAL, DAEMON),

  /** Renewals succeed, but the storage of the lease store answers late. */
  STORAGE_SLOW(WARNING, OUTAGE, MAY_BE_MUTED),

  /** No watchdog would reset this host, although the configuration does not disable it. */
  NO_WATCHDOG(WARNING, WATCHDOG),

  /** A guest runs on this host, and has never asked for its leases. */
  GUEST_WITHOUT_LEASES(CRITICAL, LIBVIRT),

  /** A guest on this host writes to a disk that can have no lease, and is not declared local. */
  DISK_WITHOUT_LEASE(CRITICAL, LIBVIRT),

  /** libvirt on this host starts guests without leases, or will after its next restart. */
  LIBVIRT_UNPROTECTED(CRITICAL, LIBVIRT),

  /** Another host reports {@link #LIBVIRT_UNPROTECTED}, so it can start this host's guests, too. */
  HOST_UNPROTECTED(CRITICAL, LIBVIRT, OF_CLUSTER),

  /**
   * A guest has a network disk, whose lease another host ignores: that host uses libvirt's sanlock
   * plugin.
   */
  HOST_IGNORES_LEASE(CRITICAL, LIBVIRT, OF_CLUSTER),

  /** A guest runs on this host while another holder has the lease of one of its disks. */
  SPLIT_BRAIN(CRITICAL, LIBVIRT),

  /**
   * A guest cannot get one of its leases. It is a warning while the guest is paused and nobody else
   * holds the lease.
   */
  GUEST_LACKS_LEASE(CRITICAL, LIBVIRT),

  /**
   * A guest has its leases only while its CPUs run, so nothing keeps another host from starting it
   * while it is paused.
   */
  GUEST_LEASES_LIMITED(WARNING, LIBVIRT),

  /** Writes of a stopped holder may still reach the storage. */
  LATE_WRITES(CRITICAL, LIBVIRT),

  /** A process whose leases are lost does not end. */
  HOLDER_STUCK(CRITICAL, DAEMON),

  /** The leases are lost because another host has written into this host's delta lease. */
  HOST_ID_CONFLICT(CRITICAL, HOST_ID),

  /** A guest has crashed, was lost or is halted, and does not run yet. */
  GUEST_DOWN(CRITICAL, FAILOVER, DOWNTIME, OF_CLUSTER, MAY_BE_MUTED),

  /** A guest that was told to shut down, for a stop or a cold move, still runs. */
  GUEST_NOT_SHUT_DOWN(WARNING, FAILOVER, OF_CLUSTER, MAY_BE_MUTED),

  /**
   * An I/O error, its own watchdog or a panic has stopped the CPUs of a guest of this host. It is
   * critical if libvirt has left the guest paused after a job such as a migration.
   */
  GUEST_HALTED(WARNING, FAILOVER, DOWNTIME, MAY_BE_MUTED),

  /** The storage of a disk of a guest of this host hangs, or answers with errors. */
  DISK_UNAVAILABLE(CRITICAL, DAEMON, DOWNTIME),

  /** The QEMU of a guest of this host may no longer write one of its shared images. */
  IMAGE_DENIED(CRITICAL, LIBVIRT),
  /** The image of a guest of this host was removed or replaced while the guest runs. */
  IMAGE_REMOVED(CRITICAL, LIBVIRT),
  /** A bridge or an interface of a host has no carrier, and guests of the cluster use it. */
  NO_CARRIER(WARNING, FAILOVER, OF_CLUSTER, MAY_BE_MUTED),
  /** A guest runs on a host on which it breaks one of the site's rules. */
  RULE_BROKEN(WARNING, FAILOVER, OF_CLUSTER, MAY_BE_MUTED),

  /** The heartbeat of another host has stopped. */
  HOST_SILENT(WARNING, FAILOVER, OF_CLUSTER),

  /** {@code fence_command} has failed to fence an unresponsive host. */
  FENCE_FAILED(WARNING, FAILOVER, OF_CLUSTER),

  /** An unresponsive host has the leases of holders of which the cluster keeps no record. */
  GUESTS_DOWN(CRITICAL, FAILOVER, DOWNTIME),

  /** Guests without HA were stopped here at a loss of leases, and were not started since. */
  GUESTS_STOPPED(WARNING, FAILOVER, DOWNTIME, MAY_BE_MUTED),

  /** A host that has taken part in failover is gone, and was neither drained nor retired. */
  HOST_OFFLINE(WARNING, FAILOVER, OF_CLUSTER, MAY_BE_MUTED),

  /** A host was drained for its maintenance, and takes no guests. */
  HOST_DRAINED(NOTICE, FAILOVER, OF_CLUSTER, MAY_BE_MUTED),

  /**
   * The definition of a guest cannot be written to the store, so failover could not restart the
   * guest.
   */
  DEFINITION_NOT_KEPT(WARNING, FAILOVER, MAY_BE_MUTED),

  /** A guest would be restarted without a device, a log file, or some of its snapshots. */
  RECORD_INCOMPLETE(WARNING, FAILOVER, MAY_BE_MUTED),

  /** A guest on this host has the UUID of another guest, and so has no HA. */
  DUPLICATE_UUID(WARNING, FAILOVER, OF_CLUSTER),

  /**
   * A definition on this host has the name and the disks of another host's guest, but never ran.
   */
  NAMESAKE(WARNING, FAILOVER, OF_CLUSTER, MAY_BE_MUTED),

  /** Two guests with one name and different UUIDs have both run on the same disks. */
  NAMESAKE_HAS_RUN(CRITICAL, FAILOVER, OF_CLUSTER),

  /** The failover record of a guest is damaged, forged, or older than one that was seen. */
  GUEST_RECORD_DAMAGED(WARNING, FAILOVER, OF_CLUSTER),

  /** If a host died now, some of its guests with high availability would stay down. */
  HOST_LOSS_NOT_COVERED(WARNING, FAILOVER, OF_CLUSTER, MAY_BE_MUTED),

  /** Another host uses the lease store, but keeps no records. */
  HOST_WITHOUT_HA(WARNING, FAILOVER, OF_CLUSTER, MAY_BE_MUTED),

  /** A member can take no guest: its libvirt or its disk fails. */
  HOST_UNFIT(WARNING, FAILOVER, OF_CLUSTER),

  /** This host has tried to log in to another host's libvirt for migrations, and has failed. */
  MIGRATION_FAILS(WARNING, LIBVIRT, MAY_BE_MUTED),

  /** Failover does not work on this host. */
  FAILOVER_FAILS(WARNING, FAILOVER),

  /**
   * The storage of a store does not answer, and the guests are kept running by the other hosts'
   * promises to wait.
   */
  STORAGE_OUTAGE(CRITICAL, OUTAGE),

  /** Renewals fail because a store's storage or its quota is full. The store can still be read. */
  STORAGE_FULL(CRITICAL, OUTAGE),

  /** The file system of a store has little free space, or a device little room for records. */
  STORAGE_NEARLY_FULL(WARNING, OUTAGE, MAY_BE_MUTED),

  /**
   * A store has Leasehold's format, but the guests would not survive an outage of its storage. If
   * the problem has the field {@code host}, it means something else, and applies to either format:
   * those hosts have stopped answering, so that split storage may go undetected.
   */
  OUTAGE_NOT_SURVIVED(WARNING, OUTAGE),

  /** The lease store is on storage that other hosts do not see. */
  STORE_NOT_SHARED(CRITICAL, SHARED),

  /** Other hosts see the disks of guests of this host, but not the store with their leases. */
  LEASES_HIDDEN(CRITICAL, SHARED),

  /**
   * A check of the storage has found a flaw. It is critical if the flaw is in a block device below
   * a store or a guest's disk, such as DRBD that can split.
   */
  STORAGE_UNSUITABLE(WARNING, REPLICATION),
  /** A share with the store or with images is mounted without nosymfollow or nodev. */
  MOUNT_OPTIONS_MISSING(WARNING, PERMISSIONS, MAY_BE_MUTED),
  /** A store has no room for another lease. */
  NO_ROOM_FOR_LEASES(WARNING, DAEMON, MAY_BE_MUTED),
  /** A command has found a flaw for which the daemon does not look. Its topic says where. */
  SETUP_FLAW(WARNING, DAEMON),

  /** A record of the cluster cannot be read or written. */
  RECORD_FAILS(WARNING, DAEMON),

  /** Settings of the cluster have changed, and wait for a restart of the daemon. */
  SETTINGS_PENDING(WARNING, CONFIGURATION),
  /**
   * A configuration key has a new value, which the daemon cannot apply while it keeps its host
   * lease.
   */
  SETTING_NOT_APPLIED(WARNING, CONFIGURATION),

  /** The socket to which libvirt connects does not lead to the daemon. */
  LIBVIRT_SOCKET_LOST(CRITICAL, LIBVIRT),

  /** SELinux keeps guests from the socket to which libvirt connects, so none can be started. */
  LIBVIRT_DENIED(CRITICAL, LIBVIRT),

  /** A service of the daemon could not be started, and is tried again. */
  SERVICE_UNAVAILABLE(WARNING, DAEMON, MAY_BE_MUTED),

  /** The configuration has a mistake, so the daemon uses the last valid configuration. */
  CONFIGURATION_IGNORED(WARNING, CONFIGURATION),

  /** The configuration is valid again, and takes effect when the daemon is restarted. */
  CONFIGURATION_PENDING(WARNING, CONFIGURATION, MAY_BE_MUTED),

  /** Files of another user were found in the run directory, and were set aside. */
  FOREIGN_FILES(WARNING, DAEMON),

  /** The journal of the previous daemon was missing or damaged. */
  JOURNAL_LOST(WARNING, DAEMON),

  /** The journal cannot be written, so no further lease is granted. */
  JOURNAL_UNWRITABLE(WARNING, DAEMON),

  /** The last mail, or the last run of {@code notify_command}, has failed. */
  NOTIFY_FAILS(WARNING, DAEMON, MAY_BE_MUTED),

  /** The daemon was told to exit, and keeps running while leases are in use. */
  DAEMON_ENDING(WARNING, DAEMON),

  /** No daemon runs on a host that needs one. */
  DAEMON_DOWN(CRITICAL, DAEMON),

  /** The daemon does not answer, or the user may not query it. */
  DAEMON_UNREACHABLE(UNKNOWN, DAEMON),

  /** The lease store could not be read for a command or for the status page. */
  STORE_UNREADABLE(UNKNOWN, DAEMON),

  /** Guests may be down, and the status page has not read all leases yet. */
  LEASES_UNREAD(WARNING, DAEMON),

  /** The daemon has reported a kind that this version of the command does not know. */
  OTHER(WARNING, DAEMON);

  /** What a kind can say beside its severity. The methods that ask for a trait explain it. */
  enum Trait {
    DOWNTIME,
    OF_CLUSTER,
    MAY_BE_MUTED
  }

  private final Severity severity;
  private final Topic topic;

  @SuppressWarnings("ImmutableEnumChecker") // Set.of makes an immutable set
  private final Set<Trait> traits;

  ProblemKind(Severity severity, Topic topic, Trait... traits) {
    this.severity = severity;
    this.topic = topic;
    this.traits = Set.of(traits);
  }

  /** Returns the topic of a problem of this kind that names none. */
  Topic topic() {
    return topic;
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
    return traits.contains(DOWNTIME);
  }

  /** Returns the name as it is written, e.g. {@code lease_at_risk}. */
  public String text() {
    return name().toLowerCase(Locale.ROOT);
  }

  /** Whether this kind is found in what the hosts have written to the store. */
  public boolean isOfCluster() {
    return traits.contains(OF_CLUSTER);
  }

  /**
   * Whether root may mute a problem of this kind. Give a kind that trait only if none of its
   * problems can mean that a disk has, or could get, a second writer.
   */
  public boolean canBeMuted() {
    return traits.contains(MAY_BE_MUTED);
  }

  /** Returns a problem of this kind about the guest with this name. */
  public Problem ofGuest(String name) {
    return problem().with(Problem.Field.GUEST, name);
  }

  /** Returns a problem of this kind about the host with this name. */
  public Problem ofHost(String name) {
    return problem().with(Problem.Field.HOST, name);
  }

  /** Returns a problem of this kind about the lease store at this path. */
  public Problem ofStore(String path) {
    return problem().with(Problem.Field.STORE, path);
  }

  /** Returns a problem of this kind with the usual severity, and without fields yet. */
  public Problem problem() {
    return new Problem(this, severity, Map.of());
  }
}
