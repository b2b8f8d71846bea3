// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.libvirt.check.Finding.Topic;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.disklease.KnownDirectory;
import dev.leasehold.libvirt.disklease.LeaseDevices;
import dev.leasehold.libvirt.disklease.LeaseFailure;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** What a lease directory is on: whether other hosts see it, and whether there is room in it. */
public final class LeaseStorage {
  private static final Set<String> LOCAL =
      Set.of(
          "btrfs",
          "ext2",
          "ext3",
          "ext4",
          "f2fs",
          "overlay",
          "ramfs",
          "squashfs",
          "tmpfs",
          "xfs",
          "zfs");

  /** What a lease takes at least. */
  private static final long ONE_LEASE = 1 << 20;

  private LeaseStorage() {}

  /** Whether hosts share file systems of a type, as far as that tells. */
  public enum Sharing {
    /** They do. */
    SHARED("which hosts share"),
    /** They do not. */
    LOCAL("which no other host sees"),
    /** Some of the type are shared, as those of FUSE. */
    UNKNOWN("which does not tell whether other hosts see it");

    private final String words;

    Sharing(String words) {
      this.words = words;
    }

    /** Of a type. */
    public static Sharing of(String type) {
      return KnownDirectory.SHARED_TYPES.contains(type)
          ? SHARED
          : LeaseStorage.LOCAL.contains(type) ? LOCAL : UNKNOWN;
    }

    /** Of the file system that a file is on; blocks for as long as that does. */
    public static Sharing ofFile(String path) {
      try {
        return of(Files.getFileStore(Path.of(path)).type());
      } catch (IOException | InvalidPathException e) {
        return UNKNOWN;
      }
    }

    /** Behind the type and a comma. */
    public String words() {
      return words;
    }
  }

  /** Looks at it; blocks for as long as its storage does. */
  public static List<Finding> findings(String directory) {
    if (Place.isBelowDev(directory) || LeaseDevices.is(directory)) {
      return List.of(); // no file system tells anything of it
    }
    List<Finding> findings = new ArrayList<>();
    try {
      FileStore store = Files.getFileStore(Path.of(directory));
      findings.add(sharing(directory, store.type()));
      full(directory, store.getUsableSpace()).ifPresent(findings::add);
    } catch (IOException e) {
      findings.add(
          Finding.unsafe(
              Topic.SHARED,
              "the file system of " + directory + " cannot be told: " + Reason.of(e),
              "look at /proc/mounts"));
    }
    return findings;
  }

  /** Whether there is no room for another lease. */
  public static Optional<Finding> full(String directory, Storage storage) {
    try {
      if (LeaseDevices.is(directory)) {
        return full(directory, new LeaseDevices(storage, directory).room() * ONE_LEASE);
      }
      return full(directory, Files.getFileStore(Path.of(directory)).getUsableSpace());
    } catch (IOException | LeaseFailure e) {
      return Optional.empty(); // that is said by those who read it
    }
  }

  private static Optional<Finding> full(String directory, long usable) {
    return usable >= ONE_LEASE
        ? Optional.empty()
        : Optional.of(
            Finding.warning(
                Topic.DIRECTORY,
                directory + " is full: no guest can be started whose disk has no lease yet",
                "make room there; \"leasehold cleanup\" removes the leases of deleted disks"));
  }

  static Finding sharing(String directory, String type) {
    Sharing sharing = Sharing.of(type);
    String words = directory + " is on " + type + ", " + sharing.words();
    return switch (sharing) {
      case SHARED -> Finding.ok(Topic.SHARED, words);
      case LOCAL ->
          Finding.unsafe(
              Topic.SHARED,
              words + ": the leases protect on this host only",
              "mount storage there that all hosts share (NFS, GFS2, OCFS2 …); if this host is"
                  + " alone, say --accept shared");
      case UNKNOWN ->
          Finding.warning(
              Topic.SHARED,
              words,
              "run \"leasehold verify-storage\" there on two hosts at the same time");
    };
  }
}
