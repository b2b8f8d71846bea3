// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import dev.leasehold.console.Printable;
import dev.leasehold.linux.Target;
import dev.leasehold.linux.Target.Device;
import java.io.IOException;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.Optional;

/**
 * A disk that a command uses.
 *
 * @param path absolute; what the lease is named after
 * @param file the file or device itself, as {@link #fileAt} has it; empty if there is none yet
 */
public record Disk(String path, DiskMode mode, Optional<String> file) {

  /** The path, safe to show. */
  public String shown() {
    return Printable.line(path);
  }

  /** Whether the other is this disk, perhaps by another name. */
  public boolean isSameAs(Disk other) {
    return path.equals(other.path) || (file.isPresent() && file.equals(other.file));
  }

  /** The same, with the file that is there now if none was known. */
  public Disk seenAgain() {
    return file.isPresent() ? this : new Disk(path, mode, fileAt(path));
  }

  /** The same, once it is a file with these numbers, as stat(2) has them. */
  public Disk madeAs(long device, long inode) {
    return new Disk(path, mode, Optional.of(text(new Target.Regular(Device.of(device), inode))));
  }

  /** The name of its lease and of the lease's file. */
  public String leaseName() {
    return leaseName(path);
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
   * What a path leads to: the same text for every name of one file or device on this machine, until
   * it is started anew. Empty if nothing can be seen there.
   */
  public static Optional<String> fileAt(String path) {
    try {
      return Optional.of(text(Target.of(Path.of(path))));
    } catch (IOException | InvalidPathException e) {
      return Optional.empty(); // a name in another character set can be no path here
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
