// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Target;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Decides which disks belong to this host alone, according to {@code local_directories}
 * (docs/reference/configuration.md). The key of such a disk is {@code HOST:PATH}, so that different
 * files with the same path on two hosts have different leases.
 *
 * <p>A shared disk that is mistaken for a local one has no protection against other hosts. In every
 * case of doubt a disk therefore keeps its plain path as its key.
 *
 * <p>The mount table is consulted before a path is resolved, so a disk on a shared mount is not
 * touched. A method can still block if a symbolic link leads to storage that hangs. Thread-safe.
 *
 * @param host the name of this host
 * @param directories the absolute paths in {@code local_directories}
 */
public record LocalDisks(String host, List<String> directories, DiskFacts facts) {
  /** Copies the list. */
  public LocalDisks {
    directories = List.copyOf(directories);
  }

  /** Returns the name of the lease that a disk has if it is local to the given host. */
  public static String leaseNameOn(String host, String path) {
    return LeaseName.ofPath(scoped(host, path));
  }

  /** Returns the name of the lease that belongs to a disk's path on this host. */
  public String leaseName(String path) {
    return LeaseName.ofPath(key(path));
  }

  /** Returns {@code HOST:PATH} for a local disk, and the unchanged path for any other disk. */
  String key(String path) {
    boolean local = NetworkDisks.socket(path).map(this::declares).orElseGet(() -> isLocal(path));
    return local ? scoped(host, path) : path;
  }

  /**
   * Returns the second key of a disk, which {@code lease_identity} adds. Only the real path decides
   * whether the key is limited to this host, so that all paths of one local file get the same key.
   */
  String secondKey(String path, String identity) throws IOException {
    boolean local = !directories.isEmpty() && isLocal(facts.canonical(path));
    return local ? scoped(host, identity) : identity;
  }

  /**
   * Whether {@code local_directories} covers the socket or the character device of a disk. Such a
   * file is always on this host, so only the administrator knows whether the storage behind it is,
   * too.
   */
  public boolean declares(String file) {
    return directories.stream()
        .map(directory -> directory.endsWith("/") ? directory : directory + "/")
        .anyMatch((file + "/")::startsWith);
  }

  private static String scoped(String host, String key) {
    return host + ":" + key;
  }

  private boolean isLocal(String path) {
    if (directories.isEmpty() || !path.startsWith("/")) {
      return false;
    }
    try {
      Mounts mounts = facts.mounts();
      List<Path> named = namedDirectories(mounts);
      if (!isBelow(Path.of(path), named)) {
        return false;
      }
      Optional<Path> real = unsharedRealPath(path, mounts).filter(file -> isBelow(file, named));
      return real.isPresent() && isOnOwnFileSystem(real.get(), named, mounts);
    } catch (InvalidPathException e) {
      return false;
    }
  }

  /**
   * Whether a file is on a local file system, or on the file system of a named directory. The type
   * of a file system such as CIFS or FUSE does not tell whether it is shared. By naming a directory
   * the administrator vouches for that directory's file system, but not for other file systems that
   * are mounted below it.
   */
  private static boolean isOnOwnFileSystem(Path file, List<Path> named, Mounts mounts) {
    Optional<Mounts.Mount> mount = mounts.above(file.toString());
    return mount.isPresent()
        && (Sharing.of(mount.get().type()) == Sharing.LOCAL
            || named.stream()
                .filter(file::startsWith)
                .anyMatch(directory -> mounts.above(directory.toString()).equals(mount)));
  }

  /**
   * Returns the directories that must be added to {@code local_directories} to make a disk local.
   * The list is empty if the disk is local already, or if its file system does not look local.
   */
  public List<String> missingDirectories(String path) {
    if (!path.startsWith("/")) {
      return List.of();
    }
    try {
      Mounts mounts = facts.mounts();
      Optional<Path> real =
          unsharedRealPath(path, mounts).filter(file -> sharing(file, mounts) == Sharing.LOCAL);
      if (real.isEmpty()) {
        return List.of();
      }
      List<Path> named = namedDirectories(mounts);
      List<String> missing = new ArrayList<>();
      for (Path file : List.of(Path.of(path).normalize(), real.get())) {
        Path parent = file.getParent();
        if (parent != null && !isBelow(file, named)) {
          missing.add(parent.toString());
          named = Stream.concat(named.stream(), spellings(parent.toString(), mounts)).toList();
        }
      }
      return List.copyOf(missing);
    } catch (InvalidPathException e) {
      return List.of();
    }
  }

  /** Tells whether other hosts see the file system of a directory, which need not exist yet. */
  public Sharing sharingOf(String directory) {
    try {
      Mounts mounts = facts.mounts();
      return sharing(spellings(directory, mounts).toList().getLast(), mounts);
    } catch (InvalidPathException e) {
      return Sharing.UNKNOWN;
    }
  }

  private List<Path> namedDirectories(Mounts mounts) {
    return directories.stream().flatMap(directory -> spellings(directory, mounts)).toList();
  }

  /** Returns a directory as it is written, followed by its real path unless it is shared. */
  private Stream<Path> spellings(String directory, Mounts mounts) {
    Path written = Path.of(directory).normalize();
    try {
      return sharing(written, mounts) == Sharing.SHARED
          ? Stream.of(written)
          : Stream.of(written, Path.of(facts.canonical(written.toString())));
    } catch (IOException e) {
      return Stream.of(written);
    }
  }

  /**
   * Resolves the path of a disk. The result is empty if the path cannot be resolved, if the disk is
   * on a shared file system, or if it is a device: the location of a device node does not tell
   * which hosts reach the device.
   */
  private Optional<Path> unsharedRealPath(String path, Mounts mounts) {
    if (sharing(Path.of(path).normalize(), mounts) == Sharing.SHARED) {
      return Optional.empty();
    }
    try {
      Path real = Path.of(facts.canonical(path));
      if (real.startsWith("/dev") || sharing(real, mounts) == Sharing.SHARED) {
        return Optional.empty();
      }
      // The device number also reveals a shared file system that is mounted over other mounts.
      boolean mayBeShared =
          switch (Target.of(Files.exists(real) ? real : real.resolveSibling("."))) {
            case Target.Block _ -> true;
            case Target.Regular file -> isShared(file.fileSystem(), mounts);
            case Target.Other other -> isShared(other.fileSystem(), mounts);
          };
      return mayBeShared ? Optional.empty() : Optional.of(real);
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  private static boolean isShared(Target.Device fileSystem, Mounts mounts) {
    return sharing(mounts.ofDevice(fileSystem.toString())) == Sharing.SHARED;
  }

  private static Sharing sharing(Path path, Mounts mounts) {
    return sharing(mounts.above(path.toString()));
  }

  private static Sharing sharing(Optional<Mounts.Mount> mount) {
    return mount.map(Mounts.Mount::type).map(Sharing::of).orElse(Sharing.UNKNOWN);
  }

  private static boolean isBelow(Path file, List<Path> directories) {
    return directories.stream().anyMatch(file.normalize()::startsWith);
  }
}
