// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.libvirt.leases.Guest;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.IntPredicate;

/**
 * The libvirt of one host. Implementations are thread-safe.
 *
 * <p>Each call blocks, and has a deadline. It throws a {@link LibvirtException} if libvirt refuses
 * it or does not answer in time. While a start waits for a lease, libvirt answers no call about
 * that guest.
 *
 * <p>Nothing that libvirt says proves that a guest has ended, or what its definition is, because
 * libvirt believes files that QEMU's user can forge (SECURITY.md).
 */
public interface Libvirt extends Capabilities {
  /** Is told what libvirt does. One thread calls it, which it must not block. */
  interface Listener {
    /** The connection has changed. Events are lost while it is not {@code CONNECTED}. */
    void availability(Availability now);

    /** An attempt to listen to an unresponsive libvirt has failed with this error. */
    void refused(String error);

    /** libvirt has sent an event about the guest with this name. */
    void event(String guest, LifecycleEvent event);
  }

  /** A connection for events, which is opened again whenever it is lost, until it is closed. */
  interface Subscription extends AutoCloseable {
    @Override
    void close();
  }

  /**
   * Begins to listen to this host's libvirt, and returns at once. From then on, all calls fail at
   * once while libvirt {@linkplain Availability#isUnavailable is unavailable}.
   */
  Subscription subscribe(Listener listener);

  /** Returns the state of a guest, which need not exist. */
  DomainState state(UUID guest) throws LibvirtException;

  /** Whether a defined or running guest has this name, but another UUID than {@code guest}. */
  boolean hasOtherCalled(String name, UUID guest) throws LibvirtException;

  /** Returns the persistent definition of a guest, with its passwords. */
  String persistentXml(UUID guest) throws LibvirtException;

  /** Returns the definition with which a guest runs, in a form that another host accepts. */
  String migratableXml(UUID guest) throws LibvirtException;

  /** Stores the persistent definition of a guest. */
  void define(String xml) throws LibvirtException;

  /**
   * Removes the persistent definition of a guest, its saved memory, and the metadata of its
   * snapshots and checkpoints. Its disks, its UEFI variables and its TPM state stay.
   *
   * @param hasTpm whether the guest has an emulated TPM. libvirt before 8.9 refuses the call then
   */
  void undefine(UUID guest, boolean hasTpm) throws LibvirtException;

  /** Enables or disables the autostart of a persistent guest. */
  void setAutostart(UUID guest, boolean isEnabled) throws LibvirtException;

  /** Adds a snapshot that exists in a guest's images to libvirt's list. */
  void redefineSnapshot(UUID guest, String xml, boolean isCurrent) throws LibvirtException;

  /** Returns the names of a guest's snapshots, each one after its parent. */
  List<String> snapshotNames(UUID guest) throws LibvirtException;

  /** Removes a snapshot from libvirt's list. Its data stays in the guest's images. */
  void forgetSnapshot(UUID guest, String name) throws LibvirtException;

  /** Returns the metadata of a guest's checkpoints, each one after its parent. */
  List<String> checkpoints(UUID guest) throws LibvirtException;

  /** Adds a checkpoint whose bitmaps exist in a guest's images to libvirt's list. */
  void redefineCheckpoint(UUID guest, String xml) throws LibvirtException;

  /** Removes a checkpoint from libvirt's list. Its bitmaps stay in the guest's images. */
  void forgetCheckpoint(UUID guest, String name) throws LibvirtException;

  /**
   * Returns the bitmaps of each image of a running guest, by the image's name in QEMU. libvirt
   * marks the guest as tainted until it stops.
   */
  Map<String, List<Bitmap>> bitmaps(UUID guest) throws LibvirtException;

  /** Has a guest's QEMU remove bitmaps from its images. */
  void removeBitmaps(UUID guest, List<Bitmap> bitmaps) throws LibvirtException;

  /** Refreshes a storage pool unless libvirt knows this volume of it. */
  void findVolume(String pool, String volume) throws LibvirtException;

  /**
   * Starts a guest by a definition, and leaves its persistent definition and its saved memory as
   * they are.
   *
   * @param isGivenUp is polled, and ends the wait. It does not end the start.
   */
  void create(String xml, BooleanSupplier isGivenUp) throws LibvirtException;

  /**
   * Starts a persistent guest.
   *
   * @param discardsMemory whether the guest boots although it has saved memory
   * @param isGivenUp see {@link #create}
   */
  void start(UUID guest, boolean discardsMemory, BooleanSupplier isGivenUp) throws LibvirtException;

  /** Returns the definition in the saved memory of a persistent guest, with its passwords. */
  String savedXml(UUID guest) throws LibvirtException;

  /**
   * Starts a guest with saved memory, by another definition than the saved one. The file stays as
   * it is.
   *
   * @param isGivenUp see {@link #create}
   */
  void restore(Path memory, String xml, BooleanSupplier isGivenUp) throws LibvirtException;

  /** Removes the saved memory of a persistent guest, if it has any. */
  void discardMemory(UUID guest) throws LibvirtException;

  /** Stops the CPUs of a guest. */
  void suspend(UUID guest) throws LibvirtException;

  /** Lets the CPUs of a paused guest run. libvirt asks for the guest's leases first. */
  void resume(UUID guest) throws LibvirtException;

  /** Asks a guest to shut down, and does not wait until it has. */
  void shutdown(UUID guest) throws LibvirtException;

  /** Ends a guest at once, as a power cut would. */
  void destroy(UUID guest) throws LibvirtException;

  /**
   * Ends the process of a guest that may run on another host. The process writes nothing more, and
   * the guest's files keep their owners. This takes ten seconds, and libvirt then reports the guest
   * as migrated. libvirt refuses it for a guest whose snapshots it lists.
   *
   * @param signal sends a signal to exactly that process, and returns whether it could
   */
  void endCopy(Guest guest, IntPredicate signal) throws LibvirtException;

  /**
   * Begins a live migration. It is the one call without a deadline, so the caller must watch it.
   *
   * @param destination the URI of the other host's libvirt
   * @param runningXml a file with the definition by which the other host runs the guest
   * @param persistentXml the definition that the other host stores; empty for a transient guest
   * @param options further options of {@code virsh migrate}, from the configuration
   */
  Migration migrate(
      UUID guest,
      String destination,
      Path runningXml,
      Optional<String> persistentXml,
      List<String> options)
      throws LibvirtException;

  /** Aborts the migration of a guest. libvirt refuses that once the guest switches over. */
  void abortJob(UUID guest) throws LibvirtException;

  /** A migration that is under way. Not thread-safe. */
  interface Migration {
    /**
     * Waits for a tenth of a second, and returns whether the migration has succeeded.
     *
     * @throws LibvirtException if it has failed, or if the connection was lost
     */
    boolean isDone() throws LibvirtException;

    /** Returns how many percent of the migration are done. */
    int percent();

    /** Closes the connections, which cuts the migration off at any point. */
    void cutOff();
  }
}
