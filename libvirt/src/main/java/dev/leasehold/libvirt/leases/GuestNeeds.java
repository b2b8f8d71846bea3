// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * What a guest needs leases for at one moment.
 *
 * @param status the guest's status file; empty if it is missing or of an unknown shape
 * @param listed what the status file lists
 * @param wanted what is listed, together with the {@link Announcements}
 */
record GuestNeeds(
    Optional<DomainStatus> status, Map<Wanted.Key, Wanted> listed, Map<Wanted.Key, Wanted> wanted) {

  /** The {@link #limitation} of a guest without a status file. */
  static final String NO_STATUS =
      "libvirt's status file of it, which alone names network disks, is missing or cannot be read";

  /** Whether libvirt is busy with this operation. */
  boolean is(Operation operation) {
    return status.filter(it -> it.is(operation)).isPresent();
  }

  /** Whether the guest's CPUs run. */
  boolean runs() {
    return status.filter(DomainStatus::isRunning).isPresent();
  }

  /** Whether libvirt is still setting the process up. */
  boolean isStarting() {
    return status.filter(DomainStatus::isStarting).isPresent();
  }

  /** Whether everything that QEMU has open is known, so that any other lease can be given up. */
  boolean isComplete() {
    return limitation().isEmpty();
  }

  /** The reason why not everything that QEMU has open is known, as a message. */
  Optional<String> limitation() {
    return status.isEmpty()
        ? Optional.of(NO_STATUS)
        : status.get().domain().unresolvedVolumes().stream()
            .findFirst()
            .map(volume -> "the path of its volume %s cannot be found".formatted(volume));
  }

  /** The images and lease elements that the guest needs exclusively. */
  List<Wanted> exclusive() {
    return wanted.values().stream().filter(thing -> !thing.shared()).toList();
  }

  /**
   * Whether an image or lease element is a device of the guest, and not only a backing file or the
   * image of a block job.
   */
  boolean isDevice(Wanted thing) {
    return Planner.isImage(thing)
        ? disks().anyMatch(disk -> thing.key().equals(new Wanted.DiskKey(disk.path())))
        : !(thing instanceof Wanted.Backing);
  }

  /** Whether a disk of the guest is based on an image; a commit may be writing to it even so. */
  boolean isBackingFile(String path) {
    return disks().anyMatch(disk -> disk.backing().contains(path));
  }

  private Stream<DomainDisk> disks() {
    return status.stream().flatMap(it -> it.domain().disks().stream());
  }
}
