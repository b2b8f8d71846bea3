// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.io.IOException;
import java.util.List;
import java.util.Optional;

/**
 * A connection to a Ceph cluster as one of its clients, which only asks questions. Each method
 * waits for at most some seconds. Not thread-safe.
 */
public interface Ceph extends AutoCloseable {
  /**
   * How a client reaches its cluster. Ceph's configuration can make the process load code and write
   * files, so none of this may come from a user whom the process does not trust.
   *
   * @param user the name of the client without {@code client.}; empty for Ceph's default
   * @param monitors addresses such as {@code mon1:3300}; none if the configuration file has them
   * @param configuration the path of that file; empty for Ceph's usual files
   * @param key the client's key in Base64; empty if a keyring has it
   */
  record Login(
      Optional<String> user,
      List<String> monitors,
      Optional<String> configuration,
      Optional<String> key) {
    /** Copies the list. */
    public Login {
      monitors = List.copyOf(monitors);
    }

    /** Leaves the key out. */
    @Override
    public String toString() {
      return "client." + user.orElse("admin");
    }
  }

  /** Opens connections. */
  @FunctionalInterface
  interface Connector {
    /** Connects through Ceph's own libraries. */
    Connector REAL = Librados::connect;

    /** Connects to a cluster; the message of a failure is a clause that says why. */
    Ceph connect(Login login) throws IOException;
  }

  /** Whether the client's capabilities let it put other clients on Ceph's blocklist. */
  boolean mayBlocklist() throws IOException;

  /** Whether the client's configuration has it blocklist the owner of a lock that it breaks. */
  boolean blocklistsOnBreakingALock() throws IOException;

  /**
   * Whether an RBD image has the feature exclusive-lock.
   *
   * @param image {@code POOL/IMAGE} or {@code POOL/NAMESPACE/IMAGE}
   */
  boolean hasExclusiveLock(String image) throws IOException;

  @Override
  void close();
}
