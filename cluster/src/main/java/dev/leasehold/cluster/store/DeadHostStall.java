// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Topic;
import java.util.Optional;

/**
 * A file system on which the death of one host stalls the renewals of all other hosts, until the
 * server has given the dead client up. docs/spec/cluster-file-systems.md has the measurements, and
 * says why Leasehold cannot avoid the stall.
 *
 * <p>A dead host promises nothing, so the survivors keep their guests only if their own leases
 * outlast the stall. That takes a long io timeout, and rules fast failover out.
 *
 * @param fileSystem the name of the file system, for messages
 * @param seconds the usual stall with the server's default timeouts
 * @param ioTimeout the shortest io timeout, in seconds, that outlasts the stall with a margin
 */
public record DeadHostStall(String fileSystem, int seconds, int ioTimeout) {
  /**
   * The metadata server waits 60 s for a client, and checks that every 5 s. On an overloaded
   * machine it has waited twice as long. A lease outlasts a stall of 6 io timeouts, which covers
   * that.
   */
  private static final DeadHostStall CEPHFS = new DeadHostStall("CephFS", 65, 25);

  /**
   * The bricks of a replicated volume keep the write lock of a dead client for 42 s. A client
   * cannot tell from its mount whether the volume is replicated.
   */
  private static final DeadHostStall GLUSTERFS = new DeadHostStall("GlusterFS", 42, 10);

  /** The stall on a type of file system, such as {@code ceph}; empty if none is known. */
  public static Optional<DeadHostStall> ofType(String type) {
    return switch (type) {
      case "ceph", "fuse.ceph-fuse" -> Optional.of(CEPHFS);
      case "fuse.glusterfs" -> Optional.of(GLUSTERFS);
      default -> Optional.empty();
    };
  }

  /** Says what happens, as a clause for messages. */
  public String description() {
    return "on %s the death of one host can stall the renewals of all other hosts for about %d s"
        .formatted(fileSystem, seconds);
  }

  /** Judges whether the leases of a host with this io timeout, in seconds, outlast the stall. */
  public CheckResult evaluate(int actualIoTimeout) {
    return actualIoTimeout >= ioTimeout
        ? Topic.LOCKSPACE.ok(
            "%s; an io timeout of %d s outlasts that".formatted(description(), actualIoTimeout))
        : Topic.LOCKSPACE.warning(
            "%s; with an io timeout of %d s, that can stop their guests"
                .formatted(description(), actualIoTimeout),
            ("run \"leasehold settings io_timeout %d\", then stop and start the daemon on each host"
                    + " while that host has no guests")
                .formatted(ioTimeout));
  }

  /** Says why there is no fast failover, as a clause for messages. */
  public String againstFastFailover() {
    return description() + ", and fast failover would stop their guests after 16 s";
  }
}
