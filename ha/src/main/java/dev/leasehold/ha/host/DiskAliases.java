// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Finds a definition that reaches a disk of a guest's recorded run by another path, as through a
 * symbolic link or a second mount. A lease belongs to a path, so the leases would let both run. The
 * methods block for as long as the storage of the disks does.
 *
 * @param leases the lease store
 */
record DiskAliases(GuestRecord record, Path leases) {

  /**
   * Says why a definition must not be started while the recorded run may last.
   *
   * @param name the guest's name on this host
   */
  Optional<String> refusal(String name, Domain domain) {
    if (record.run().end() != GuestRecord.End.NONE) {
      return Optional.empty();
    }
    List<String> images = files(GuestDisks.images(domain));
    // The lease refuses a definition that also has the recorded path.
    List<String> lacking =
        files(record.guest().disks()).stream().filter(disk -> !images.contains(disk)).toList();
    for (String path : images) {
      Optional<String> same = lacking.stream().filter(disk -> isSame(disk, path)).findFirst();
      if (same.isPresent()) {
        return Optional.of(
            ("disk %s of guest %s is the same as %s, on which guest %s may still run on host %s."
                    + " Each path has a lease of its own, so both could write to that disk; to"
                    + " replace this definition with the one of that run: leasehold guests %s --xml"
                    + " | virsh define /dev/stdin")
                .formatted(
                    path,
                    name,
                    same.get(),
                    record.guest().name(),
                    record.run().host(),
                    ShellWord.of(record.guest().name())));
      }
    }
    return Optional.empty();
  }

  private static List<String> files(List<String> disks) {
    return disks.stream().filter(disk -> disk.startsWith("/")).toList();
  }

  private boolean isSame(String recordedDisk, String path) {
    // The recorded path may exist only on the other host, or lead to another mount of the share.
    Optional<DiskIdentity> here = new DiskIdentities(leases).find(path);
    return isSameFile(recordedDisk, path)
        || record.guest().identities().stream()
            .filter(had -> had.path().equals(recordedDisk))
            .anyMatch(had -> here.filter(it -> isSurelySame(had, it)).isPresent());
  }

  private static boolean isSameFile(String one, String other) {
    try {
      return Files.isSameFile(Path.of(one), Path.of(other));
    } catch (IOException e) {
      return false; // A path that leads nowhere on this host is left to its recorded identity.
    }
  }

  /** Unlike {@link DiskIdentity#isSame}, this takes nothing that is unknown for a match. */
  private static boolean isSurelySame(DiskIdentity had, DiskIdentity here) {
    boolean isKnown =
        had.type().equals(DiskIdentity.DEVICE)
            ? !had.id().isEmpty()
            : had.inode() != 0
                && had.inode() == here.inode()
                && (Sharing.of(had.type()) != Sharing.UNKNOWN || had.id().equals(here.id()));
    return isKnown && had.isSame(here, false);
  }
}
