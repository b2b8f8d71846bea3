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

  /** Whether that is the name of such a disk. No file has it: paths of disks are absolute. */
  public static boolean is(String disk) {
    return disk.startsWith(PREFIX);
  }

  /** The name of the disk. */
  public String disk() {
    return PREFIX + guest;
  }

  /** The {@code <key>} of the element, which is the name of the lease. */
  public String key() {
    return LeaseName.ofPath(disk());
  }
}
