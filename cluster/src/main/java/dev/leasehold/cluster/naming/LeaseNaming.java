// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.linux.Target;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Decides which leases a disk has (docs/decisions/0063-a-disk-is-known-by-what-it-is.md).
 *
 * <p>The first lease is that of the disk's path as it is written, which is the only one that
 * libvirt's sanlock plugin takes. The further leases make all paths of one disk exclude each other:
 * that of the resolved path, and that of the {@linkplain DeviceKey device} or the {@linkplain
 * FileKey file} itself. A disk has only those that are safe for it, and needs none of them.
 *
 * <p>A disk in {@code local_directories} is the exception: its keys begin with the name of this
 * host ({@link LocalDisks}). Thread-safe.
 *
 * @param store the path of the lease store
 */
public record LeaseNaming(LocalDisks localDisks, String store) {
  /**
   * Returns the names of a disk's leases, that of its path first. This accesses the disk, and can
   * block for as long as its storage does not answer.
   *
   * @param path as libvirt gives it: absolute, not normalised; or the name of one of the {@link
   *     NetworkDisks}
   * @throws IOException if the storage reports that it has got no answer
   */
  public List<String> names(String path) throws IOException {
    return keys(path).stream().map(LeaseName::ofPath).toList();
  }

  /** Returns the texts whose digests are the {@link #names}. */
  public List<String> keys(String path) throws IOException {
    if (NetworkDisks.is(path)) {
      return NetworkDisks.keys(localDisks.key(path));
    }
    Set<String> keys = new LinkedHashSet<>(List.of(localDisks.key(path)));
    if (!path.startsWith("/")) {
      return List.copyOf(keys);
    }
    Path written = Path.of(path);
    Path real = DiskFacts.resolve(written);
    Optional<Target> target = targetOf(real);
    DiskFacts facts = localDisks.facts();
    if (target.orElse(null) instanceof Target.Block(Target.Device device)) {
      keys.add(localDisks.key(withoutDots(written)));
      new DeviceKey(facts).unique(device).ifPresent(id -> keys.add(localDisks.key(path, id)));
    } else if (real.startsWith("/dev")) {
      keys.add(localDisks.key(withoutDots(written)));
    } else {
      keys.add(localDisks.key(real.toString()));
      Optional<Target.Regular> file =
          target.filter(Target.Regular.class::isInstance).map(Target.Regular.class::cast);
      new FileKey(facts, store).of(real, file).ifPresent(keys::add);
    }
    return List.copyOf(keys);
  }

  private static Optional<Target> targetOf(Path file) throws IOException {
    try {
      return Optional.of(Target.of(file));
    } catch (IOException e) {
      DiskFacts.requireAnswer(e);
      return Optional.empty();
    }
  }

  /**
   * Returns a device's path without doubled slashes and ".". Its links are not resolved, because
   * they lead to a name such as /dev/sdb, which another host gives to another disk.
   */
  private static String withoutDots(Path device) {
    return device.toString().replaceAll("/\\.(?=/)", "");
  }

  /**
   * Returns advice to append when another host holds the lease of a disk. The advice is present if
   * the disk is on a file system that looks local and {@code local_directories} does not cover it.
   * This method accesses the disk, and can block as {@link #keys} does.
   */
  public Optional<String> localDirectoryHint(String diskPath) {
    List<String> missing = localDisks.missingDirectories(diskPath);
    if (missing.isEmpty()) {
      return Optional.empty();
    }
    boolean one = missing.size() == 1;
    return Optional.of(
        ("if %s %s on each host, and these are two different files, add %s to local_directories in"
                + " /etc/leasehold/leasehold.conf and restart the daemon")
            .formatted(
                String.join(" and ", missing),
                one ? "is a local directory" : "are local directories",
                one ? "it" : "them"));
  }
}
