// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Says what the records of a cluster know of a guest that a lease names. A lease says only that a
 * disk is free. It does not say that the guest has a local disk, was lost in a block job, or is
 * being restarted. So advice must come from the leases only for a guest whose state is not
 * {@linkplain #isKnown known}.
 *
 * @param report the report of this host's daemon; empty if there is none
 */
public record RecordedGuests(Optional<Report> report) {

  private Stream<Guest> named(String name) {
    return report.stream()
        .flatMap(it -> it.guests().stream())
        .filter(guest -> guest.uuid().isPresent() && guest.name().equals(name));
  }

  /** Whether the cluster has the state of the guest with this name. */
  public boolean isKnown(String guest) {
    return named(guest).findAny().isPresent();
  }

  /**
   * Whether an administrator has forgotten or undefined the guest, which ends each alarm about it.
   */
  public boolean isDeleted(String guest) {
    return !isKnown(guest) && report.filter(it -> it.deletedGuests().contains(guest)).isPresent();
  }

  /** Returns the host that has the guest with this name, or that had it last. */
  public Optional<String> lastHost(String guest) {
    return named(guest).map(Guest::host).findFirst();
  }

  /** Whether the guest is known to be paused, for example by {@code virsh suspend}. */
  public boolean isPaused(String guest) {
    return named(guest).anyMatch(it -> it.state() == GuestState.PAUSED);
  }

  /** Whether the guest has high availability, so that nobody is advised to start it by hand. */
  public boolean hasHa(String guest) {
    return named(guest).anyMatch(it -> it.ha() != Guest.Ha.OFF);
  }
}
