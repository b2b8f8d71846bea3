// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.linux.FileHandles;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.linux.Target;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Finds a key that identifies a file on shared storage, wherever a host has mounted that storage.
 * The key names the server and the file on that server.
 *
 * <p>Two files must never get one key, or a guest would be refused its own disk. So the server is
 * always a part of the key: the ids of NFS exports are often set by hand, and a clone of a server
 * has the handles of the original. A file on a local file system has no key, because cloned hosts
 * have equal UUIDs and inode numbers.
 *
 * @param store the path of the lease store
 */
record FileKey(DiskFacts facts, String store) {
  /**
   * The source of a mount that names a server: {@code SERVER:/EXPORT} or {@code //SERVER/SHARE}.
   */
  private static final Pattern REMOTE = Pattern.compile("(?<server>[^/]+:|//[^/]+)(?<export>/.*)");

  /** Stands for the server of the lease store, which hosts may reach at different addresses. */
  private static final String STORE_SERVER = "store";

  /** File systems on a shared device. An inode is not reused while any host has its file open. */
  private static final Set<String> ON_SHARED_DEVICE = Set.of("gfs2", "ocfs2");

  /** File systems that show all clients the same inode numbers, and never reuse one. */
  private static final Set<String> WITH_LASTING_INODES =
      Set.of("ceph", "fuse.ceph-fuse", "fuse.glusterfs", "lustre");

  /**
   * Returns the key of a file; empty if it has none.
   *
   * @param file a path without symbolic links
   * @param target empty if the file does not exist yet, or its server does not show it to this user
   * @throws IOException if the storage does not answer
   */
  Optional<String> of(Path file, Optional<Target.Regular> target) throws IOException {
    Mounts mounts = facts.mounts();
    Optional<Mount> found = mounts.above(file.toString());
    if (found.isEmpty() || Sharing.of(found.get().type()) == Sharing.LOCAL) {
      return Optional.empty();
    }
    Mount mount = found.get();
    if (ON_SHARED_DEVICE.contains(mount.type())) {
      return target.flatMap(it ->
          facts
              .fileSystemKey(mount.type(), it.fileSystem())
              .map(id -> "file:" + id + ":" + Long.toUnsignedString(it.inode())));
    }
    Optional<String> server = hasStore(mount, mounts) ? Optional.of(STORE_SERVER) : serverOf(mount);
    if (server.isEmpty()) {
      return Optional.empty();
    }
    return Optional.of("file:" + server.get() + ":" + onServer(file, target, mount));
  }

  /** Whether the lease store is on the same server as a mount. */
  private boolean hasStore(Mount mount, Mounts mounts) throws IOException {
    Optional<String> server = serverOf(mount);
    return mounts
        .above(DiskFacts.resolve(Path.of(store)).toString())
        .filter(it ->
            it.device().equals(mount.device())
                || (server.isPresent() && server.equals(serverOf(it))))
        .isPresent();
  }

  private static Optional<String> serverOf(Mount mount) {
    if (mount.isNfs()) {
      return mount.option("addr").map(address -> "nfs:" + address);
    }
    Matcher source = REMOTE.matcher(mount.source());
    // The monitors of one Ceph cluster can serve several file systems.
    String volume = mount.option("mds_namespace").orElse("");
    return source.matches()
        ? Optional.of(mount.type() + ":" + source.group("server") + volume)
        : Optional.empty();
  }

  /** Names a file by what survives a rename, if its file system has that, and else by its path. */
  private static String onServer(Path file, Optional<Target.Regular> target, Mount mount)
      throws IOException {
    Matcher source = REMOTE.matcher(mount.source());
    String export = source.matches() ? source.group("export") : "/";
    if (target.isPresent() && WITH_LASTING_INODES.contains(mount.type())) {
      return "inode:" + export + ":" + Long.toUnsignedString(target.get().inode());
    }
    if (target.isPresent() && mount.isNfs()) {
      try {
        return "handle:" + FileHandles.of(file);
      } catch (IOException e) {
        DiskFacts.requireAnswer(e);
      }
    }
    return Path.of(export, mount.root(), Path.of(mount.point()).relativize(file).toString())
        .toString();
  }
}
