// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.Report.Guest;
import java.time.Instant;
import java.util.List;

/** The texts in the columns of the table of guests. */
public final class GuestText {
  private GuestText() {}

  /** Returns the state, with the time of a failover that is coming. */
  public static String state(Guest guest, Instant now) {
    String state = guest.state().displayName();
    String preposition = guest.state() == GuestState.WAITING_FOR_HOST ? " until " : " at ";
    return state + guest.failoverAt().map(at -> preposition + ClockTime.of(at, now)).orElse("");
  }

  /** Says whether leases keep other hosts off the guest's disks, or the disks need no lease. */
  public static String disks(Guest guest) {
    if (!guest.isProtected()) {
      return "NOT PROTECTED";
    }
    return guest.localDisk().isPresent() ? "local" : "protected";
  }

  /** Says whether the guest has high availability, and whether that would work now. */
  public static String ha(Guest guest) {
    return switch (guest.ha()) {
      case OFF -> "off";
      case ON -> guest.state() == GuestState.FAILED ? "not restarted" : "on";
      case BLOCKED -> "cannot fail over";
    };
  }

  /** Collects the names of guests, to list them in a sentence. */
  public static HolderNames names(List<Guest> guests) {
    HolderNames names = new HolderNames();
    guests.forEach(it -> names.addGuest(it.name()));
    return names;
  }
}
