// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import java.util.UUID;

/**
 * The one lease for all network disks of a guest, for which libvirt asks no lock manager. A {@code
 * <lease>} element with its key stands for a disk that is called {@code network:UUID}: so the lease
 * is made, shown, cleaned up and taken over as that of any disk.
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
