// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.linux.Target;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * Decides which leases a disk has. The first lease is always that of the disk's path as written.
 * Hosts with libvirt's sanlock plugin take that lease, so they are locked out whatever {@code
 * lease_identity} is. The other identities add a second lease, which all paths of one disk share
 * (docs/spec/libvirt-sanlock.md 8, row 10).
 *
 * <p>A disk in {@code local_directories} is the exception: its keys begin with the name of this
 * host ({@link LocalDisks}). Thread-safe.
 */
public record LeaseNaming(LeaseIdentity identity, LocalDisks localDisks) {
  /**
   * Returns the keys of a disk, its path first. The names of its leases are derived from them. This
   * accesses the disk if it is below a local directory, or if the identity is not {@link
   * LeaseIdentity#PATH}, and can then block for as long as its storage does not answer.
   *
   * @param path as libvirt gives it: absolute, not normalised; or the name of one of the {@link
   *     NetworkDisks}
   * @throws UnsafeIdentityException if hosts could come to different answers
   */
  public List<String> keys(String path) throws UnsafeIdentityException {
    if (NetworkDisks.is(path)) {
      return NetworkDisks.keys(localDisks.key(path));
    }
    String reason;
    String remedy;
    try {
      String first = localDisks.key(path);
      String second =
          switch (identity) {
            case PATH -> first;
            case CANONICAL -> localDisks.secondKey(path, canonical(path));
            case DEVICE ->
                localDisks.secondKey(
                    path, new DeviceKey(localDisks.facts()).of(Target.of(Path.of(path))));
          };
      return second.equals(first) ? List.of(first) : List.of(first, second);
    } catch (IOException e) {
      reason = "it cannot be inspected: " + Reason.of(e);
      remedy = "check the path";
    } catch (UnsafeIdentityException e) {
      reason = String.valueOf(e.getMessage());
      remedy =
          identity == LeaseIdentity.CANONICAL
              ? "use lease_identity = \"device\", or \"path\""
              : "use lease_identity = \"canonical\" or \"path\" on all hosts";
    }
    throw new UnsafeIdentityException(
        "disk %s: lease_identity = \"%s\" is not safe for it: %s; %s"
            .formatted(path, identity.name().toLowerCase(Locale.ROOT), reason, remedy));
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

  private String canonical(String path) throws IOException, UnsafeIdentityException {
    String resolved = localDisks.facts().canonical(path);
    if (!resolved.equals(path) && resolved.startsWith("/dev/")) {
      throw new UnsafeIdentityException(
          "it leads to " + resolved + ", a name that the kernel gives anew on every host");
    }
    return resolved;
  }
}
