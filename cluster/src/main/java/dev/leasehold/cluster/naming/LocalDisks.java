// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.linux.Target;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Decides which disks belong to this host alone, according to {@code local_directories}
 * (docs/reference/configuration.md). The key of such a disk is {@code HOST:PATH}, so that different
 * files with the same path on two hosts have different leases.
 *
 * <p>A shared disk that is mistaken for a local one has no protection against other hosts. In every
 * case of doubt a disk therefore keeps its plain path as its key.
 *
 * <p>Each call examines the host anew. None touches shared storage. Thread-safe.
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
    return isLocal(path) ? scoped(host, path) : path;
  }

  /** Returns the key of a device's identity, which is limited to this host if its path is local. */
  String key(String path, String identity) {
    return isLocal(path) ? scoped(host, identity) : identity;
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

  /** Whether a disk is in a local directory, and nothing suggests that another host reaches it. */
  public boolean isLocal(String path) {
    if (directories.isEmpty() || !path.startsWith("/")) {
      return NetworkDisks.socket(path).filter(this::declares).isPresent();
    }
    Exposure exposure = new Exposure(facts);
    return exposure.resolve(path).filter(real -> isNamed(Path.of(path), real, exposure)).isPresent()
        && exposure.of(path).isEmpty();
  }

  /**
   * A device must be named by a directory below /dev, such as that of its volume group, or by its
   * own path.
   */
  private boolean isNamed(Path written, Path real, Exposure exposure) {
    if (Exposure.blockDevice(real).isPresent() || real.startsWith("/dev")) {
      return directories.stream()
          .map(Path::of)
          .filter(it -> it.startsWith("/dev") && it.getNameCount() > 1)
          .anyMatch(written.normalize()::startsWith);
    }
    return covers(written, exposure) && covers(real, exposure);
  }

  private boolean covers(Path file, Exposure exposure) {
    return directories.stream()
        .flatMap(
            it -> Stream.concat(Stream.of(Path.of(it).normalize()), exposure.resolve(it).stream()))
        .anyMatch(file.normalize()::startsWith);
  }

  /** Says why another host may reach a disk or a directory, in words that follow "is". */
  public Optional<String> exposure(String path) {
    return new Exposure(facts).of(path);
  }

  /**
   * Whether a path leads below a mount point of this host's configuration at which nothing is
   * mounted.
   */
  public boolean lacksMount(String path) {
    Exposure exposure = new Exposure(facts);
    return exposure.resolve(path).flatMap(exposure::missingMount).isPresent();
  }

  /**
   * Returns a value that is equal for all paths of one file or device of this host, also for hard
   * links.
   */
  public Object identityOf(String path) {
    Optional<Path> real = new Exposure(facts).resolve(path);
    try {
      return real.isPresent() ? Target.of(real.get()) : path;
    } catch (IOException e) {
      return real.orElseThrow(); // The file is yet to be created.
    }
  }

  /**
   * Returns the directories that must be added to {@code local_directories} to make an image local.
   * The list is empty if the image is local already, or does not look local.
   */
  public List<String> missingDirectories(String path) {
    Exposure exposure = new Exposure(facts);
    Optional<Path> real =
        exposure.resolve(path).filter(it -> !it.startsWith("/dev") && exposure.of(path).isEmpty());
    List<String> all = new ArrayList<>(directories);
    for (Path file : real.map(it -> List.of(Path.of(path).normalize(), it)).orElse(List.of())) {
      if (!new LocalDisks(host, all, facts).covers(file, exposure)) {
        all.add(String.valueOf(file.getParent()));
      }
    }
    return List.copyOf(all.subList(directories.size(), all.size()));
  }

  /** Whether a directory, which need not exist yet, is on a file system of a local kind. */
  public boolean isOnLocalFileSystem(String directory) {
    return new Exposure(facts).resolve(directory).isPresent();
  }

  /**
   * Whether a local guest may use a disk without a lease: under another path, or because the disk
   * was local a moment ago.
   */
  public boolean mayBeOfLocalGuest(String path) {
    return !directories.isEmpty()
        && (path.startsWith("/") ? isOnLocalFileSystem(path) : isLocal(path));
  }

  /**
   * Returns the directories by which this host's own file servers export a path. An export of the
   * operating system itself, as for a backup, does not count, because whoever may write there is
   * root anyway.
   */
  public static Set<Path> exportsOf(Path path, DiskFacts facts) {
    Exposure exposure = new Exposure(facts);
    return exposure
        .resolve(path.toString())
        .filter(it -> !it.startsWith("/dev"))
        .map(exposure::exportsOf)
        .orElse(Set.of());
  }

  /**
   * Like {@link #exportsOf}, but follows no link, because the writer of an export can replace each
   * part of a path by one.
   *
   * @param path an absolute path without "." and ".."
   */
  public static Set<Path> exportsByText(Path path, DiskFacts facts) {
    Exposure exposure = new Exposure(facts);
    return exposure.isOnLocalMount(path) && !path.startsWith("/dev")
        ? exposure.exportsOf(path)
        : Set.of();
  }

  /**
   * Whether the configuration of a file server names one of the {@link #exportsOf exports} of a
   * path. A brick does not count, because whoever writes a directory can make it look like one.
   */
  public static boolean isInListedExport(Path path, DiskFacts facts) {
    Exposure exposure = new Exposure(facts);
    return exposure.resolve(path.toString()).stream()
        .flatMap(exposure::listedExportsOf)
        .findAny()
        .isPresent();
  }
}
