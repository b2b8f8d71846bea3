// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

/** What resets this host if the leases of a lockspace are lost and their holders do not end. */
public enum ResetKind {
  /** No watchdog. */
  NONE,
  /** wdmd, through the connection of the lockspace's test. */
  WDMD,
  /** The watchdog device, which the guard has opened. */
  DEVICE
}
