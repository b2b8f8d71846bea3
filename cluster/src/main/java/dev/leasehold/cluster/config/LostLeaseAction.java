// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

/**
 * How a guest is ended when its leases are lost. Pausing is not offered: a paused QEMU writes to
 * its images when it is ended later, and by then another host may be using them.
 */
public enum LostLeaseAction {
  /** libvirt destroys the guest. QEMU gets SIGKILL if it still runs after the grace period. */
  POWEROFF,
  /** QEMU gets SIGTERM at once, and SIGKILL if it still runs after the grace period. */
  KILL
}
