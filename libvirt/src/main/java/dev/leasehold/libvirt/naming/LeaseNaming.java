// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.naming;

import dev.leasehold.linux.Target;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;

/**
 * Which leases a disk has. The first is always the one of its path as written: that is what hosts
 * with libvirt's C plugin take, so they are kept off whatever {@code lease_identity} is. The other
 * identities add a second one, by which paths that lead to one disk meet (libvirt-sanlock.md 8, row
 * 10). Thread-safe.
 */
public record LeaseNaming(LeaseIdentity identity, DiskFacts facts) {
  /** On this host. */
  public LeaseNaming(LeaseIdentity identity) {
    this(identity, new DiskFacts());
  }

  /**
   * What the disk is known by, one or two texts, its path first; the names of its leases are made
   * of them. Looks at the disk unless the identity is {@link LeaseIdentity#PATH}; that can block as
   * long as its storage does not answer.
   *
   * @param path as libvirt gives it: absolute, not normalised
   * @throws UnsafeIdentityException if hosts could come to different answers
   */
  public List<String> keys(String path) throws UnsafeIdentityException {
    String reason;
    String remedy;
    try {
      String more =
          switch (GuestLease.is(path) ? LeaseIdentity.PATH : identity) {
            case PATH -> path;
            case CANONICAL -> canonical(path);
            case DEVICE -> new DeviceKey(facts).of(Target.of(Path.of(path)));
          };
      return more.equals(path) ? List.of(path) : List.of(path, more);
    } catch (IOException e) {
      reason = "it cannot be looked at: " + Reason.of(e);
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

  private String canonical(String path) throws IOException, UnsafeIdentityException {
    String resolved = facts.canonical(path);
    if (!resolved.equals(path) && resolved.startsWith("/dev/")) {
      throw new UnsafeIdentityException(
          "it leads to " + resolved + ", a name that the kernel gives anew on every host");
    }
    return resolved;
  }
}
