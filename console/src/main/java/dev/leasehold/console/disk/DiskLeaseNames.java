// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.naming.LeaseNaming;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.ondisk.HolderNote;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * Names the leases of disks as this host's daemon does, including {@code local_directories}. The
 * configuration is read once and each name is remembered, so a long {@code leasehold run} keeps the
 * lease that it has taken even if files or mounts change. Thread-safe.
 */
public final class DiskLeaseNames {
  private static final LocalDisks LOCAL_DISKS = LastStart.localDisks();
  private static final Map<String, String> BY_PATH = new ConcurrentHashMap<>();

  private static final Map<List<String>, List<String>> FOR_DISPLAY = new ConcurrentHashMap<>();

  private DiskLeaseNames() {}

  /**
   * Returns the names of all leases that a disk has in a directory, that of its path first. Blocks
   * while the disk's storage hangs.
   */
  static List<String> all(String path, LeaseDirectory directory) throws IOException {
    return directory.isDefault()
        ? List.of(of(path))
        : new LeaseNaming(LOCAL_DISKS, directory.path()).names(path);
  }

  /**
   * Like {@link #all}, for a command that takes no lease. If the disk's storage does not answer in
   * time, the result has only the lease of the path.
   */
  public static List<String> known(String path, LeaseDirectory directory) {
    List<String> ofPath = List.of(of(path));
    Supplier<List<String>> all =
        () -> {
          try {
            return all(path, directory);
          } catch (IOException e) {
            return ofPath;
          }
        };
    return FOR_DISPLAY.computeIfAbsent(
        List.of(path, directory.path()), _ -> TimedFileAccess.call(all, ofPath));
  }

  static String of(String path) {
    return BY_PATH.computeIfAbsent(path, LOCAL_DISKS::leaseName);
  }

  /**
   * Tells whether a lease is named after the disk path in a holder's note, either as a shared disk
   * or as a local disk of the holder's host. A note has the kernel's host name and not {@code
   * host_name}, so this host's configured name is tried too. The disk is not touched.
   */
  public static boolean isNamedAfter(String lease, HolderNote note) {
    String path = note.diskPath();
    return lease.equals(LeaseName.ofPath(path))
        || lease.equals(LocalDisks.leaseNameOn(note.hostName(), path))
        || lease.equals(LocalDisks.leaseNameOn(LOCAL_DISKS.host(), path));
  }

  /** Whether a local guest may use a disk without a lease. */
  public static boolean mayBeOfLocalGuest(String path) {
    return LOCAL_DISKS.mayBeOfLocalGuest(path);
  }
}
