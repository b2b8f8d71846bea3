// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.linux.Mounts;
import java.io.IOException;
import java.nio.file.Path;

/**
 * The mounts on which {@code leasehold verify-storage} has passed together with another host. Each
 * host keeps this list on its own disk, because the result also depends on how this host has
 * mounted the storage. Another storage at the same mount point does not count. Blocks while the
 * storage hangs.
 */
public record VerifiedStorage(HostSystem host) {
  private static final String TOPIC = "verified-storage";
  private static final RecordKind KIND = new RecordKind("verified-storage", 1);

  /** Records that the mount of a directory has passed. */
  public void remember(String directory) throws IOException {
    String mount = mountOf(directory);
    host.memory(TOPIC)
        .replace(LeaseName.ofPath(mount), KIND.encode(new Fields().put("mount", mount)));
  }

  /** Forgets that the mount of a directory has passed. */
  public void forget(String directory) throws IOException {
    if (has(directory)) {
      host.memory(TOPIC).remove(LeaseName.ofPath(mountOf(directory)));
    }
  }

  /** Whether the mount of a directory has passed; false if that cannot be found out. */
  boolean has(String directory) {
    try {
      return host.memory(TOPIC).read(LeaseName.ofPath(mountOf(directory)), KIND).isPresent();
    } catch (IOException e) {
      return false;
    }
  }

  private static String mountOf(String directory) throws IOException {
    return Mounts.own()
        .above(Path.of(directory).toRealPath().toString())
        .map(mount -> "%s on %s type %s".formatted(mount.source(), mount.point(), mount.type()))
        .orElseThrow(() -> new IOException("the mount table does not have " + directory));
  }
}
