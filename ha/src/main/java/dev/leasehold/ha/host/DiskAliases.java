// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.linux.Mounts;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Finds the recorded guests that use a disk, also by another path, as through a symbolic link or a
 * second mount. The leases let two such guests run if their hosts know the disk by different
 * identities, as when one of them is the file server. The methods block for as long as the storage
 * of the disks does.
 *
 * @param leases the lease store
 */
public record DiskAliases(Path leases) {

  /**
   * Says why a definition must not be started while the runs of some records may last.
   *
   * @param name the guest's name on this host
   */
  Optional<String> refusal(String name, Domain domain, List<GuestRecord> records) {
    List<String> images = GuestDisks.images(domain);
    DiskIdentities identities = new DiskIdentities(leases);
    for (String path : images.stream().filter(it -> it.startsWith("/")).toList()) {
      Optional<DiskIdentity> here = identities.find(path);
      for (GuestRecord record : records) {
        boolean isOwn = record.uuid().equals(domain.uuid());
        Optional<String> same =
            record.guest().disks().stream()
                // If the definition has the recorded path too, the lease of that path refuses it.
                .filter(
                    disk -> record.run().end() == GuestRecord.End.NONE && !images.contains(disk))
                .filter(disk ->
                    // An inode number alone may be that of another guest's removed image. The
                    // guest's own recorded path may exist only on the other host.
                    isOwn
                        ? hasIdentity(record, disk, here) || isSameFile(disk, path)
                        : hasIdentity(record, disk, here) && isSameFile(disk, path))
                .findFirst();
        if (same.isPresent()) {
          return Optional.of(message(name, path, same.get(), record, isOwn));
        }
      }
    }
    return Optional.empty();
  }

  /** See {@link dev.leasehold.ha.ports.GuestProcess#usersOf}. */
  public List<GuestRecord> usersOf(String image, List<GuestRecord> records) {
    Optional<DiskIdentity> here =
        NetworkDisks.is(image) ? Optional.empty() : new DiskIdentities(leases).find(image);
    return records.stream()
        .filter(record ->
            record.guest().images().stream()
                .anyMatch(path ->
                    path.equals(image)
                        ? isSameStorage(record, image, here)
                        : hasIdentity(record, path, here) && isSameFile(path, image)))
        .toList();
  }

  /**
   * Whether a path leads to the same storage here as on the host of a record. The inode does not
   * count, because the recorded guest would start on whichever file has that path.
   */
  private static boolean isSameStorage(
      GuestRecord record, String path, Optional<DiskIdentity> here) {
    Optional<DiskIdentity> had =
        record.guest().identities().stream().filter(it -> it.path().equals(path)).findFirst();
    if (had.isEmpty() || here.isEmpty()) {
      return Sharing.ofDisk(path, Mounts.own()) == Sharing.SHARED;
    }
    return had.get().isOnSameStorage(here.get())
        || had.get().isSame(here.get(), /* isSameHost= */ false);
  }

  private static String message(
      String name, String path, String recordedPath, GuestRecord record, boolean isOwn) {
    String remedy =
        isOwn
            ? "to replace this definition with the one of that run: leasehold guests %s --xml | virsh define /dev/stdin"
                .formatted(ShellWord.of(record.guest().name()))
            : "give this guest a disk of its own, or name that disk by the same path: virsh edit "
                + ShellWord.of(name);
    return ("disk %s of guest %s is the same as %s, on which guest %s may still run on host %s."
            + " Both could write to that disk; %s")
        .formatted(path, name, recordedPath, record.guest().name(), record.run().host(), remedy);
  }

  private static boolean hasIdentity(GuestRecord record, String disk, Optional<DiskIdentity> here) {
    return here.isPresent()
        && record.guest().identities().stream()
            .anyMatch(had -> had.path().equals(disk) && isSurelySame(had, here.get()));
  }

  /** Whether two paths lead to one file on this host. False if one of them leads nowhere. */
  static boolean isSameFile(String one, String other) {
    try {
      return one.startsWith("/")
          && other.startsWith("/")
          && Files.isSameFile(Path.of(one), Path.of(other));
    } catch (IOException | InvalidPathException e) {
      return false;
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
    return isKnown && had.isSame(here, /* isSameHost= */ false);
  }
}
