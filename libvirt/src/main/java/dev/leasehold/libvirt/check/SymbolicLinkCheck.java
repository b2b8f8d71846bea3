// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.linux.Mounts;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Finds the shares on which this host follows symbolic links or opens device nodes. libvirt does
 * both as root when it starts a guest, and whoever can write to the share can provoke a restart by
 * HA or after an outage (SECURITY.md). This check does not touch the shared storage.
 */
public final class SymbolicLinkCheck {
  private SymbolicLinkCheck() {}

  /**
   * Returns a warning for each share that lacks {@code nosymfollow} or {@code nodev}, and has an
   * image of this host's guests or the store. The store's share counts because a new host has no
   * guests yet.
   */
  public static List<Problem> of(Path root, String store) {
    // "status" runs this check, and parsing all guests takes long.
    if (Mounts.below(root).byId().values().stream().allMatch(it -> warning(it).isEmpty())) {
      return List.of();
    }
    return of(root, OutageCheck.storeAndImages(store));
  }

  static List<Problem> of(Path root, List<String> paths) {
    return Mounts.below(root).aboveAny(paths).flatMap(mount -> warning(mount).stream()).toList();
  }

  private static Optional<Problem> warning(Mounts.Mount mount) {
    String missing =
        Stream.of("nosymfollow", "nodev")
            .filter(flag -> !mount.flags().contains(flag))
            .collect(Collectors.joining(" and "));
    if (missing.isEmpty() || Sharing.of(mount.type()) != Sharing.SHARED) {
      return Optional.empty();
    }
    return Optional.of(
        Topic.PERMISSIONS.warning(
            "%s is mounted without %s, so whoever controls that share can have libvirt give data of this host to a guest that is restarted"
                .formatted(mount.point(), missing),
            "add " + missing + " to its options in /etc/fstab, and mount it again"));
  }
}
