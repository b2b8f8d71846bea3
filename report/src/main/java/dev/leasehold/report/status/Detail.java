// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

/**
 * Says what a command is going to show, which decides what is read for its report. The hosts are
 * read for every report.
 */
public enum Detail {
  /** Only the hosts. The verdict may lack guests that are down on other hosts. */
  HOSTS,
  /** The hosts, and the records of the guests. */
  GUESTS,
  /** All leases if a guest may be down, because the verdict then depends on them. */
  VERDICT,
  /** Like {@link #VERDICT}, and all leases unless there are too many to be listed. */
  STATUS,
  /** All leases. */
  ALL_LEASES,
  /** The leases that a {@link LeaseQuery} asks for, and the record of the guest that it names. */
  QUERY
}
