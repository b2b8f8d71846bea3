// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.GuestRecord;
import java.util.Optional;
import java.util.UUID;

/**
 * A guest that needs a host.
 *
 * @param machine the id of the host on which the guest runs, or has last run
 * @param memory the guest's memory in MiB
 * @param record empty for a guest without leases, which no other host has checked
 */
public record Subject(
    UUID uuid, String name, String machine, long memory, Optional<GuestRecord> record) {

  /** Returns the subject for a guest with a record. */
  public static Subject of(GuestRecord guest) {
    return new Subject(
        guest.uuid(),
        guest.guest().name(),
        guest.run().machine(),
        guest.guest().memory(),
        Optional.of(guest));
  }
}
