// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import java.util.UUID;

/**
 * The single lease that protects all network disks of a guest. libvirt does not report network
 * disks to a lock manager, so the guest has a {@code <lease>} element instead. Leasehold treats
 * this lease as the lease of an imaginary disk named {@code network:UUID}, so that it is created,
 * shown, cleaned up and taken over like that of any other disk.
 */
public record GuestLease(UUID guest) {
  private static final String PREFIX = "network:";

  /**
   * Whether {@code disk} has the form {@code network:UUID}. No file has such a name, as disk paths
   * are absolute.
   */
  public static boolean is(String disk) {
    return disk.startsWith(PREFIX);
  }

  /** Returns the name {@code network:UUID}, which stands for the guest's network disks. */
  public String disk() {
    return PREFIX + guest;
  }

  /** The {@code <key>} of the element, which is the name of the lease. */
  public String key() {
    return LeaseName.ofPath(disk());
  }
}
