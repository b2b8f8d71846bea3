// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.libvirt.domain.Hardware;
import dev.leasehold.libvirt.leases.Guest;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The port to one QEMU process of this host, as libvirt described it at one moment. Two objects are
 * equal if that description is. The methods up to {@link #neededForRestart} answer from memory. The
 * others may block for as long as the guest's storage does.
 */
public interface GuestProcess {

  /** Returns the guest, with the pid of this process. */
  Guest guest();

  /** Returns the pid and the start time of the process. */
  RunId id();

  /** Whether libvirt is still setting the process up, or loading its memory. */
  boolean isStarting();

  /** Whether the guest is moving to this host or away from it. */
  boolean migrates();

  /** Whether the guest is moving to this host. */
  boolean isArriving();

  /** Whether the guest's migration copies a disk, which then has another path on this host. */
  boolean copiesStorage();

  /** Whether the guest's CPUs run. */
  boolean isRunning();

  /** Whether the guest is paused, and not only for a moment of a start or a migration. */
  boolean isPaused();

  /** Whether the guest is suspended or being saved, by a person or for a shutdown of the host. */
  boolean isSuspended();

  /** Whether a guest agent has opened its channel, which shows that the guest has booted. */
  boolean hasConnectedAgent();

  /** Whether a display of the guest has a port that libvirt is not free to choose. */
  boolean hasFixedPort();

  /** Returns the guest's declared memory in MiB; 0 if it has huge pages. */
  long memory();

  /** Whether the guest has UEFI variables or an emulated TPM. */
  boolean hasFirmware();

  /** Returns the disks that the guest alone writes to, without the targets of block jobs. */
  List<String> disks();

  /** Returns the backing files of the {@link #disks}. */
  List<String> backingImages();

  /** Returns the hardware that the process has. */
  Hardware hardware();

  /**
   * Returns those of the process's leases that a restart needs, which excludes a backup's files.
   */
  List<RecordedLease> neededForRestart(List<RecordedLease> held);

  // ---- for the guest's record ----

  /** Whether the guest is the transient helper of a program, which gets no record. */
  boolean isHelper();

  /**
   * Returns a value that changes with anything on which the safety of a failover depends, such as
   * the disks. Only an administrator can change it.
   */
  Object outline();

  /**
   * Returns a value that changes with all else that goes into the guest's archive. The guest itself
   * can change this value as often as it likes, by its UEFI variables or its memory balloon.
   */
  Object details();

  /**
   * What the traits of the guest's next record depend on, beside the process.
   *
   * @param before the guest's last record
   * @param isSameProcess whether that record is about this process
   * @param linksAtStart the result of {@link GuestProcess#links}, if this daemon has seen the start
   * @param newDisk the disk that libvirt is giving the guest, which may be a new file at a path
   *     that the record knows
   */
  record History(
      Optional<GuestRecord> before,
      boolean isSameProcess,
      Optional<List<PathLinks>> linksAtStart,
      Optional<String> newDisk,
      Definition definition,
      Optional<Definition.Local> defined) {}

  /** Returns the traits for the guest's next record, before {@link Traits#packed}. */
  Traits describe(History history) throws IOException;

  /**
   * What another host needs to start a guest.
   *
   * @param firmware when each file of the firmware state that was packed had been written
   * @param fault why the archive lacks the firmware state that the guest has now, if it does
   * @param leftOut what a restart would lack of the guest's hardware and snapshots, each as a
   *     clause for people
   */
  record Packed(
      GuestArchive archive,
      Map<FirmwareKind, Instant> firmware,
      Optional<String> fault,
      List<String> leftOut,
      Optional<UnfitReason> unfit) {}

  /**
   * Puts the guest's definitions, snapshots and firmware state into an archive. Recorded firmware
   * state stays in it unless a file of this host replaces it.
   *
   * @param withFirmware whether this host's files have the guest's firmware state
   * @param parking the id under which the list of snapshots is to be {@link GuestArchive#PARKED}
   */
  Packed pack(GuestArchive recorded, boolean withFirmware, Optional<String> parking)
      throws IOException;

  /**
   * Returns what {@link GuestStarts#startAfterOutage} needs to know of the guest's images. Does not
   * touch their storage.
   *
   * @param earlier the last result for this process; the empty string if there is none
   */
  String images(String earlier);

  // ---- for its start ----

  /**
   * Returns the symbolic links in the paths of a new process, for its record.
   *
   * @param last the record of the guest's last run
   * @throws LeaseFailure if the process would follow a link that may have been planted
   */
  List<PathLinks> links(Optional<GuestRecord> last) throws LeaseFailure;

  /**
   * Says why a new process must not open its images, if a header on shared storage names a file of
   * this host that is in neither the persistent definition nor an earlier run.
   *
   * @param earlierRuns definitions that the guest has run with, as XML
   * @param records the records of all guests
   */
  Optional<String> foreignFile(List<byte[]> earlierRuns, List<GuestRecord> records)
      throws IOException;

  /**
   * Like {@link #foreignFile}, for an image that the running process is about to get. There is no
   * objection to an image that the process has already.
   *
   * @param recorded the symbolic links in the guest's record
   */
  Optional<String> foreignFileBelow(
      String image, List<PathLinks> recorded, List<GuestRecord> records) throws IOException;

  /** Whether the guest is the appliance of a libguestfs program, such as guestfish. */
  boolean isAppliance();

  /**
   * Returns those records that name an image of this host as a disk or a backing file. A file that
   * only has the same path on another host's own disk is not that image.
   */
  List<GuestRecord> usersOf(String image, List<GuestRecord> records);

  /**
   * Says why the process must not start, if it names older images than the recorded run had, or if
   * a backing file of that run was replaced.
   */
  Optional<String> olderDisks(GuestRecord record);

  /**
   * Says why the process must not start, if it reaches a disk of a recorded run by another path.
   * That path has another lease, which the recorded run does not hold.
   */
  Optional<String> diskUnderAnotherPath(List<GuestRecord> records);

  /** Returns the files of the process's firmware state, as they relate to the guest's record. */
  FirmwareFiles firmware(Optional<RecordWithArchive> recorded) throws IOException;

  /** Whether no other host reaches any disk of the guest. Such a guest gets no record. */
  boolean isLocal();
}
