// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

/**
 * What this host uses a lease store for. {@code status} begins with these words if nothing is
 * wrong.
 *
 * @param isProtected whether this host renews leases, which protect the disks of its holders
 */
public record LeaseUsage(boolean isProtected, String words) {
  /** This host should use the store, and one of its problems says why it renews no lease there. */
  public static final LeaseUsage NOT_RENEWING =
      new LeaseUsage(false, "this host does not renew its leases");

  /** No daemon uses the store, and none has to. */
  public static final LeaseUsage WITHOUT_DAEMON =
      new LeaseUsage(false, "no daemon of this host uses this directory");
}
