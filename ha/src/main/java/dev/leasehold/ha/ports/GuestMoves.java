// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.ha.placement.Mobility;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.leases.Guest;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * The port through which a {@link Request} reaches libvirt, on this host and on others. Each call
 * blocks while libvirt or the guest's disks do. The names of hosts must come from sealed records or
 * from the user. Thread-safe.
 */
public interface GuestMoves {
  /** Examines a guest's process; empty if it has ended. */
  Optional<Mobility> mobility(Guest guest);

  /**
   * The result of trying the connections that a migration to one host needs.
   *
   * @param faults what is wrong in either direction, and how to mend it
   */
  record Connection(String host, boolean works, List<RequestOutcome> faults) {}

  /** Tries the connections to some hosts, and on request also those back from them. */
  List<Connection> connect(List<String> hosts, boolean triesWayBack);

  /** Says why this host would refuse a guest once that guest has been on another host. */
  Optional<String> obstacleToReturn(UUID guest, String host);

  /** Whether the libvirt of a host has another guest with this guest's name. */
  boolean hasNamesakeOn(Guest guest, String host) throws IOException;

  /** Whether the libvirt of a host has a persistent definition of a guest. */
  boolean isDefinedOn(UUID guest, String host);

  /** Asks the libvirt of a host for a guest's state. */
  DomainState stateOn(UUID guest, String host) throws IOException;

  /**
   * Activates the logical volumes of a guest that is about to migrate to this host, and puts its
   * namesake aside. libvirt would refuse the migration before it asks for any lease.
   */
  void prepareFor(GuestRecord guest) throws IOException;

  /** Removes a guest's snapshots from libvirt's list, provided that its archive has them all. */
  void forgetSnapshots(Guest guest, GuestArchive parked) throws IOException;

  /** A migration whose definitions are ready. Beginning it does not touch the guest's disks. */
  @FunctionalInterface
  interface PreparedMigration {
    /**
     * Begins the migration, which continues if the daemon ends.
     *
     * @param takenPorts the fixed ports of displays in place of which libvirt is to choose others
     */
    Libvirt.Migration begin(List<Long> takenPorts) throws IOException;
  }

  /** Checks a guest's images, and makes the definitions with which it migrates. */
  PreparedMigration prepareMigration(Guest guest, Optional<GuestRecord> record, String host)
      throws IOException;

  /** Whether a migration that has failed in this way may work later. */
  boolean isTemporary(IOException failure);

  /** Aborts a migration. libvirt refuses that once the guest switches over. */
  void abortMigration(UUID guest) throws IOException;

  /** Gives the host to which a guest has migrated its autostart setting. */
  void setAutostartOn(UUID guest, String host, boolean isEnabled) throws IOException;

  /** Disables the autostart of a guest on this host. */
  void disableAutostart(UUID guest) throws IOException;

  /** Returns the metadata of a guest's checkpoints on this host. */
  List<String> checkpoints(Guest guest) throws IOException;

  /** Gives a host the checkpoints of a guest, and returns a clause about a failure. */
  Optional<String> listCheckpointsOn(UUID guest, String host, List<String> checkpoints);

  /** Says why a running guest might not boot again with the images that it has open. */
  Optional<String> obstacleToBoot(Guest guest, GuestRecord record) throws IOException;

  /** Asks a guest to shut down, and does not wait until it has. */
  void shutDown(UUID guest) throws IOException;

  /** Ends a guest at once, as a power cut would. */
  void destroy(UUID guest) throws IOException;

  /**
   * Says why the definition of a guest that runs nowhere must not come to this host.
   *
   * @param isItsHostAlive whether the guest's last host can be asked what would stay behind
   */
  Optional<String> obstacleToFetch(RecordWithArchive kept, boolean isItsHostAlive)
      throws IOException;

  /** Says why the paths of a guest of this host do not lead to the disks that it had. */
  Optional<String> obstacleOfOwnDisks(RecordWithArchive kept) throws IOException;

  /** Returns a stopped guest's record with the files that have replaced its disks, if any have. */
  GuestRecord acceptingReplacedDisks(GuestRecord record);

  /**
   * Defines a guest that has no {@link #obstacleToFetch} on this host.
   *
   * @param notice takes lines for the administrator
   */
  Definition.Local fetch(RecordWithArchive kept, boolean isItsHostAlive, Consumer<String> notice)
      throws IOException;
}
