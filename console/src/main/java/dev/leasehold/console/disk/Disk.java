// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.Printable;
import dev.leasehold.linux.Target;
import dev.leasehold.linux.Target.Device;
import java.io.IOException;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A disk that a command uses, or a {@linkplain #named named lease} that takes the place of a disk.
 *
 * @param path the absolute path, from which the name of the lease is derived
 * @param file the identity of the file or device, see {@link #fileAt}; empty if it does not exist
 *     yet
 * @param leases the names of the leases that are to be taken for the disk; empty stands for the
 *     lease of its path
 */
public record Disk(String path, DiskMode mode, Optional<String> file, List<String> leases) {
  /** Creates a disk that has only the lease of its path. */
  public Disk(String path, DiskMode mode, Optional<String> file) {
    this(path, mode, file, List.of());
  }

  /** Returns this disk with all the leases that it has in a directory. Blocks on its storage. */
  Disk leasedIn(LeaseDirectory directory) throws IOException {
    List<String> all = DiskLeaseNames.all(path, directory);
    return all.size() == 1 ? this : new Disk(path, mode, file, all);
  }

  /** Returns this disk once for each of its leases, with only that lease. */
  public Stream<Disk> perLease() {
    return leases.isEmpty()
        ? Stream.of(this)
        : leases.stream().map(lease -> new Disk(path, mode, file, List.of(lease)));
  }

  /**
   * Returns a named lease. Its {@code path} is the name of its lease file, which cannot be mistaken
   * for the absolute path of a disk.
   *
   * @throws IllegalArgumentException if the name is not valid
   */
  public static Disk named(String name, DiskMode mode) {
    return new Disk(LeaseName.ofName(name), mode, Optional.empty());
  }

  /** Whether this is a named lease and no real disk. */
  public boolean isNamed() {
    return LeaseName.isNamed(path);
  }

  /** Returns the path with control characters escaped, for messages. */
  public String displayPath() {
    return Printable.line(path);
  }

  /** Whether {@code other} is the same disk, perhaps under another name. */
  public boolean isSameAs(Disk other) {
    return path.equals(other.path)
        || (file.isPresent() && file.equals(other.file))
        || !Collections.disjoint(leases, other.leases);
  }

  /** Returns this disk with its file looked up again, if none was known. */
  public Disk seenAgain() {
    return file.isPresent() ? this : new Disk(path, mode, fileAt(path), leases);
  }

  /** Returns a copy whose file has this device and inode number, as stat(2) reports them. */
  public Disk withInode(long device, long inode) {
    return new Disk(
        path, mode, Optional.of(text(new Target.Regular(Device.of(device), inode))), leases);
  }

  /** Returns the name of the disk's first lease, which is also that of the lease file. */
  public String leaseName() {
    if (!leases.isEmpty()) {
      return leases.getFirst();
    }
    return isNamed() ? path : leaseName(path);
  }

  /**
   * The name of the lease of a disk: the MD5 of the path's bytes in UTF-8, as 32 lower-case
   * hexadecimal digits (docs/spec/libvirt-sanlock.md section 4). For a disk in {@code
   * local_directories} it is the MD5 of {@code HOST:PATH}.
   */
  public static String leaseName(String path) {
    return DiskLeaseNames.of(path);
  }

  /**
   * Identifies the file or device at a path. The text is the same for all its names on this
   * machine, until the next reboot. The result is empty if the path cannot be examined.
   */
  public static Optional<String> fileAt(String path) {
    try {
      return Optional.of(text(Target.of(Path.of(path))));
    } catch (IOException | InvalidPathException e) {
      return Optional.empty(); // a name in another character set is not a valid path here
    }
  }

  static String text(Target target) {
    return switch (target) {
      case Target.Block block -> "device " + block.device();
      case Target.Regular file -> "file " + file.fileSystem() + " " + file.inode();
      case Target.Other other -> "file " + other.fileSystem() + " " + other.inode();
    };
  }
}
