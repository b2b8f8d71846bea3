// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.check;

import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.guests.GuestDisks;
import dev.leasehold.linux.Mounts;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * Finds the shares on which this host follows symbolic links. libvirt follows such links as root
 * when it starts a guest, and whoever can write to the share can provoke a restart by HA or after
 * an outage (SECURITY.md). This check does not touch the shared storage.
 */
public final class SymbolicLinkCheck {
  private SymbolicLinkCheck() {}

  /**
   * Returns a warning for each share without {@code nosymfollow} that has an image of this host's
   * guests or the store. The store's share counts because a new host has no guests yet.
   */
  public static List<Finding> of(Path root, String store) {
    return of(root, Stream.concat(Stream.of(store), GuestDisks.ofThisHost().stream()).toList());
  }

  static List<Finding> of(Path root, List<String> paths) {
    Mounts mounts = Mounts.below(root);
    return paths.stream()
        .filter(path -> path.startsWith("/"))
        .flatMap(path -> mounts.above(path).stream())
        .filter(mount -> mount.followsLinks() && Sharing.of(mount.type()) == Sharing.SHARED)
        .distinct()
        .map(
            mount ->
                Finding.warning(
                    Finding.Topic.PERMISSIONS,
                    mount.point()
                        + " is mounted without nosymfollow, so whoever can write there can have"
                        + " libvirt give a file of root's to a guest that is restarted",
                    "add nosymfollow to its options in /etc/fstab, and mount it again"))
        .toList();
  }
}
