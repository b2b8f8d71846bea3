// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.cleanup;

import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.linux.Mounts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Finds the disk that a lease is for. A lease's name is a digest and cannot be reversed, but a
 * candidate path can be checked against it.
 */
public final class KnownDisks {
  private final Map<String, String> byLease = new HashMap<>();

  /** Only this host's own local disks count: those of other hosts would look deleted from here. */
  private final String host = LastStart.localDisks().host();

  private final Mounts mounts = Mounts.own();

  private KnownDisks() {}

  /** Creates the lookup for these paths, and for the paths that holder notes name. */
  public static KnownDisks of(Collection<String> paths) {
    KnownDisks known = new KnownDisks();
    for (String path : paths) {
      known.byLease.put(LeaseName.ofPath(path), path);
      known.byLease.put(LocalDisks.leaseNameOn(known.host, path), path);
    }
    return known;
  }

  /**
   * The disk of a lease.
   *
   * @param noted what the last holder's note says, empty if it says nothing
   */
  Optional<String> of(String leaseName, String noted) {
    boolean right =
        !noted.isEmpty()
            && (LeaseName.ofPath(noted).equals(leaseName)
                || LocalDisks.leaseNameOn(host, noted).equals(leaseName));
    if (right) {
      return Optional.of(noted);
    }
    return Optional.ofNullable(byLease.get(leaseName))
        .or(() -> Optional.of(noted).filter(this::isOnSharedStorage));
  }

  /** The lease of a shared disk's identity is not named after a path, so only its note tells. */
  private boolean isOnSharedStorage(String noted) {
    return noted.startsWith("/")
        && mounts.above(noted).filter(it -> Sharing.of(it.type()) != Sharing.LOCAL).isPresent();
  }

  /**
   * Whether a directory seems to be mounted, because it is not empty. Without this check a disk on
   * unmounted storage would look like a deleted one.
   */
  private static boolean isMounted(Path directory) {
    try (Stream<Path> files = Files.list(directory)) {
      return files.findAny().isPresent();
    } catch (IOException e) {
      return false;
    }
  }

  /** Whether a disk provably does not exist any more, as far as this host can see. */
  public static boolean isGone(String disk) {
    return state(Optional.of(disk)) == Item.DiskState.GONE;
  }

  static Item.DiskState state(Optional<String> disk) {
    if (disk.isEmpty() || NetworkDisks.is(disk.get())) {
      return Item.DiskState.UNKNOWN;
    }
    try {
      Path path = Path.of(disk.get());
      if (Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
        return Item.DiskState.EXISTS;
      }
      Path parent = path.getParent();
      // A device may only be inactive.
      boolean seen = parent != null && !path.startsWith("/dev") && isMounted(parent);
      return seen && Files.notExists(path) ? Item.DiskState.GONE : Item.DiskState.UNKNOWN;
    } catch (InvalidPathException e) {
      return Item.DiskState.UNKNOWN;
    }
  }
}
