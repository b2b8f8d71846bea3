// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.ClusterLog;
import dev.leasehold.engine.resource.ResourceLocation;

/** The administrator's log of what happens to the leases of guests. Thread-safe. */
@FunctionalInterface
public interface Log extends ClusterLog {
  /**
   * Reports a split brain: a guest runs here while another holder has the lease of one of its
   * disks.
   *
   * @param cause names the disk and its holder
   */
  default void splitBrain(Guest guest, String cause) {
    log(System.Logger.Level.ERROR, "split brain of " + guest + ": " + cause);
  }

  /** Reports that a guest that ran without a lease has acquired it. */
  default void acquiredLate(Guest guest, String message) {
    warn(message);
  }

  /** Reports that the file of a held lease was removed or replaced, and is in order again. */
  default void leaseRestored(ResourceLocation lease, String message) {
    log(System.Logger.Level.ERROR, message);
  }

  /** Reports that another host may reach a disk of a running guest which was local. */
  default void diskShared(Guest guest, String message) {
    warn(message);
  }
}
