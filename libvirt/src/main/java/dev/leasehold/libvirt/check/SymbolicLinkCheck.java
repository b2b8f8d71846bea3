// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.ondisk.ShellWord;
import java.nio.file.Path;
import java.util.List;

/**
 * Finds the shares on which this host follows symbolic links or opens device nodes. libvirt does
 * both as root when it starts a guest, and whoever can write to the share can provoke a restart by
 * HA or after an outage (SECURITY.md). This check does not touch the shared storage.
 */
public final class SymbolicLinkCheck {
  /** The mount option that stops symbolic links. */
  public static final String NOSYMFOLLOW = "nosymfollow";

  /** The mount options that a share needs. */
  public static final List<String> OPTIONS = List.of(NOSYMFOLLOW, "nodev");

  private SymbolicLinkCheck() {}

  /**
   * Returns a warning for each share that lacks {@code nosymfollow} or {@code nodev}, and has an
   * image of this host's guests or the store. The store's share counts because a new host has no
   * guests yet.
   */
  public static List<Problem> of(Path root, String store) {
    // The daemon repeats this check, and parsing all guests takes long.
    if (Mounts.below(root).byId().values().stream()
        .allMatch(it -> !isShare(it) || missing(it).isEmpty())) {
      return List.of();
    }
    return of(root, store, OutageCheck.storeAndImages(store));
  }

  static List<Problem> of(Path root, String store, List<String> paths) {
    return sharesOf(root, paths).stream()
        .filter(mount -> !missing(mount).isEmpty())
        .map(mount -> warning(mount, store))
        .toList();
  }

  /** Returns the mounts of shared file systems that contain any of these paths. */
  public static List<Mount> sharesOf(Path root, List<String> paths) {
    return Mounts.below(root).aboveAny(paths).filter(SymbolicLinkCheck::isShare).toList();
  }

  /** Returns those of the {@link #OPTIONS} that a mount lacks. */
  public static List<String> missing(Mount mount) {
    return OPTIONS.stream().filter(option -> !mount.flags().contains(option)).toList();
  }

  private static boolean isShare(Mount mount) {
    return Sharing.of(mount.type()) == Sharing.SHARED;
  }

  private static Problem warning(Mount mount, String store) {
    String missing = String.join(" and ", missing(mount));
    return Topic.PERMISSIONS
        .warning(
            ProblemKind.MOUNT_OPTIONS_MISSING,
            "%s is mounted without %s, so whoever controls that share can have libvirt give data of this host to a guest"
                .formatted(mount.point(), missing),
            "mount it with %s, and restart the daemon; \"leasehold setup %s\" does both while guests run"
                .formatted(missing, ShellWord.of(store)))
        .with(Field.FILE, mount.point());
  }
}
