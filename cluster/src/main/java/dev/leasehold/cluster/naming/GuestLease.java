// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import java.util.UUID;

/**
 * The lease with which version 0.2.0 protected all network disks of a guest: the guest had a {@code
 * <lease>} element for it. A guest that still has the element gets this lease beside those of its
 * {@link NetworkDisks}, because its failover record names only this lease. It is treated as the
 * lease of an imaginary disk named {@code network:UUID}.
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
