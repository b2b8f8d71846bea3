// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.leases.Guest;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * The port through which controllers have libvirt start guests. A start blocks until the guest
 * runs, and throws an {@link IOException} if it does not; see {@link LibvirtException#isRefusal}.
 * Thread-safe.
 */
public interface GuestStarts {
  /** The end of a message about a guest whose backing files are in doubt. */
  String BEWARE_OF_HEADERS =
      "; a header may be forged, so check that each file which \"qemu-img info -U --backing-chain"
          + " IMAGE\" names is the guest's own before you start it";

  /** Whether a call would be answered now. libvirt's socket starts a daemon that is dormant. */
  boolean canCallLibvirt();

  /** Whether libvirt has answered this daemon. It answers nobody before its autostart has ended. */
  boolean hasLibvirtAnswered();

  /**
   * Whether an NFS 4 server still has a file lock on one of a lost guest's images, or does not say.
   * QEMU would refuse such an image. Blocks for some seconds at most.
   */
  default boolean isImageLocked(GuestRecord lost) {
    return false;
  }

  /** Where a lost guest comes from. */
  enum Origin {
    /** The guest was lost on another host. */
    OTHER_HOST,

    /** The guest was lost on this host, whose files are then the newest. */
    THIS_HOST,

    /** This host has stopped the guest to reboot, and starts it as libvirt-guests would. */
    REBOOT
  }

  /** A restart for which libvirt has the guest's definition and snapshots. */
  interface Restart {
    /** Returns what the guest had and does not get, each as a clause for people. */
    List<String> leftOut();

    /**
     * Starts the guest, and gives up when that start hangs. libvirt may still continue it then.
     *
     * @param isRecording whether the guest's record is being updated, for which the start waits
     * @param isCalledOff whether the start is to be given up at once
     */
    void run(BooleanSupplier isRecording, BooleanSupplier isCalledOff) throws LibvirtException;

    /**
     * Says what has ended the start, after libvirt has refused it with this error. The answer is
     * {@code DESTROYED} if the guest's log shows a {@code virsh destroy}, and {@code UNKNOWN} if
     * QEMU has died without a word, as it does of an early destroy (docs/spec/libvirt-api.md). For
     * any other failure it is {@code START_FAILED}.
     */
    GuestWatch.Ending endingOf(LibvirtException refusal);

    /**
     * Kills the process of a start that libvirt has not answered, because its leases would keep
     * every other host from starting the guest.
     *
     * @param killing is told of each process before it is killed
     * @return false if the guest runs after all, or if its process is still there
     */
    boolean abandon(Consumer<Guest> killing);
  }

  /**
   * Checks that this host has what a lost guest needs, and defines the guest.
   *
   * @param lostAt when the guest's host was last known to be alive
   */
  Restart prepare(RecordWithArchive lost, Origin origin, Optional<Instant> lostAt)
      throws IOException;

  /**
   * Starts a guest by its persistent definition, as libvirt's autostart would.
   *
   * @return see {@link Restart#leftOut}
   */
  List<String> autostart(UUID guest, String name) throws IOException;

  /**
   * Like {@link #autostart}, and leaves out a CD whose path leads to another medium on this host.
   *
   * @param elsewhere the identities from the host from which the guest has just been fetched
   */
  default List<String> start(UUID guest, String name, List<DiskIdentity> elsewhere)
      throws IOException {
    return autostart(guest, name);
  }

  /**
   * Starts a guest by its persistent definition, with the backing files that it had.
   *
   * @param images see {@link GuestProcess#images}
   * @return see {@link Restart#leftOut}
   */
  List<String> startAfterOutage(String name, String images) throws IOException;

  /**
   * Gives libvirt a guest's parked list of snapshots, in place of any list from an earlier stay.
   *
   * @return a warning if libvirt has refused a snapshot
   */
  default Optional<String> restoreSnapshots(RecordWithArchive parked) throws IOException {
    throw new IOException("this host has no snapshots");
  }

  /** Enables the autostart of a persistent guest. */
  void enableAutostart(UUID guest) throws LibvirtException;

  /**
   * Puts this host's definition of a guest aside, and undefines the guest. Its firmware state
   * stays.
   */
  void undefine(UUID guest, Definition.Local left) throws IOException;
}
