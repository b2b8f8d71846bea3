// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Namesake;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/** The port to what this host has of guests that need not run. Thread-safe. */
public interface LocalDefinitions {

  /** Returns a number that grows when a definition or an autostart setting may have changed. */
  long version();

  /**
   * Returns the persistent definition of a guest, under whichever name it is defined.
   *
   * @param name the name under which it is probably defined
   */
  Optional<Definition.Local> find(UUID guest, String name);

  /** Returns the names of all guests that have a persistent definition. */
  Map<UUID, String> names();

  /** Returns when a snapshot of the named guest was last taken, changed or removed. */
  default Optional<Instant> snapshotsChanged(String name) {
    return Optional.empty();
  }

  /** Returns the definition that has a guest's name and another UUID, if this host has one. */
  default Optional<Namesake> namesakeOf(GuestRecord guest) {
    return Optional.empty();
  }

  /** Returns the guests that libvirt is going to autostart; none if it has done so in this boot. */
  Map<UUID, GuestNote.Autostart> autostarts() throws IOException;

  /** Returns the disks of the persistent definition in an archive; empty for a transient guest. */
  Optional<List<String>> disksDefinedIn(GuestArchive archive) throws IOException;

  /**
   * Puts the definition and the snapshots of a guest that is shut off into its archive, and its
   * disks into its record. Blocks for as long as the storage of the disks does.
   *
   * @return empty if the definition names older images than the record does. For a guest that has
   *     not run, empty if it needs no lease, lacks a disk, or is held back by a recovery
   */
  Optional<RecordWithArchive> withDefinition(RecordWithArchive kept, Definition.Local edited)
      throws IOException;

  /**
   * Returns a record without its block job, if that job had switched to its target just before the
   * guest ended, and without the leases that a finished snapshot has left. The persistent
   * definition shows whether the job has switched, and whether the snapshot has finished.
   */
  GuestRecord afterPivot(GuestRecord record);

  /** Returns this host's files for the firmware state of the recorded run. */
  FirmwareFiles firmware(RecordWithArchive recorded) throws IOException;

  /**
   * Opens the local files with the firmware state of a running guest. Files on shared storage, and
   * files that cannot be opened, are left out. Finding out where a file is blocks while its storage
   * hangs.
   *
   * @param packed the archive that has just been made of the guest's process
   */
  OpenFirmware openFirmware(GuestArchive packed) throws IOException;

  /**
   * The firmware state of one process, which stays readable after libvirt has deleted its files.
   */
  interface OpenFirmware {

    /** Returns the archive with the content of the open files of these kinds. */
    GuestArchive save(GuestArchive archive, Set<FirmwareKind> kinds) throws IOException;

    /**
     * Whether the UEFI variables are open, and their path still leads to that same file. At a
     * guest's end libvirt may give the file to root, and it cannot be opened again then.
     */
    boolean holdsCurrentVariables();

    /** Closes the files. The content of a deleted file is then gone. */
    void close();
  }

  /** Returns the notes of what guests have left in their firmware files on this host. */
  FirmwareNotes firmwareNotes();

  /** Notes what an administrator has chosen for the next start of a guest, within an hour. */
  void chooseFirmware(UUID guest, FirmwareChoice choice) throws IOException;

  /**
   * Returns what an administrator has chosen for the next start of a guest on this host.
   *
   * @param lastStart when the guest last began to run, on any host. An earlier choice is void
   */
  Optional<FirmwareChoice> firmwareChoice(UUID guest, Instant lastStart);

  /** Forgets that choice, because the guest has started. */
  void forgetFirmwareChoice(UUID guest);

  /**
   * Whether a mount or a device that a defined guest needs is missing, or was a moment ago. Never
   * touches shared storage.
   */
  default boolean lacksStorage(String name) {
    return false;
  }

  /** Notes that a guest runs, so that a recovery no longer holds its autostart back. */
  default void noteStart(UUID guest) {}
}
