// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import java.util.List;
import java.util.Optional;

/**
 * The leases that a command asks for with {@link Detail#QUERY}. These names come from a client, so
 * the daemon only compares them with the names that it has listed itself.
 *
 * @param leases the names of leases. The first name is the lease that the command's operand has if
 *     that operand is a disk
 * @param guest the guest that the user means if that disk has no lease. The daemon then reads every
 *     lease, because only the holder notes say which leases a guest has had
 */
public record LeaseQuery(List<String> leases, Optional<String> guest) {
  /** The empty query, which goes with every detail other than {@link Detail#QUERY}. */
  public static final LeaseQuery NOTHING = new LeaseQuery(List.of(), Optional.empty());

  /**
   * Drops the guest from this query if the store lists the first lease, because the command's
   * operand is then a disk.
   */
  LeaseQuery given(List<String> listed) {
    return leases.stream().limit(1).anyMatch(listed::contains)
        ? new LeaseQuery(leases, Optional.empty())
        : this;
  }
}
