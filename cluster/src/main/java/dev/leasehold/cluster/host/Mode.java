// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.key.ClusterKey;
import java.nio.file.Path;

/**
 * The two ways in which a host uses Leasehold (docs/decisions/0133-two-modes.md). A daemon or a
 * command asks for the mode once, when its parts are put together. The parts never ask.
 */
public enum Mode {
  /**
   * The host gives its guests' disks leases, as libvirt's {@code auto_disk_leases} does. It has no
   * cluster key, keeps no records of guests, and takes no requests.
   */
  LOCKS_ONLY,

  /**
   * The host is a member of a cluster, and keeps the records of its guests whether they have HA or
   * not. If it lacks the cluster key, it reports that as a problem.
   */
  CLUSTER;

  /**
   * Returns the mode of this host: it is a member if it has a cluster key, or if {@code
   * restart_guests} is set. This reads no shared storage. Only root gets a reliable answer, because
   * other users cannot see the key.
   *
   * @param config the configuration, with this host's copy of the cluster's settings
   */
  public static Mode of(LeaseholdConfig config, Path keyFile) {
    return config.restarts().isSet() || ClusterKey.exists(keyFile) ? CLUSTER : LOCKS_ONLY;
  }
}
