// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.report.GuestText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/** The table of the cluster's guests, as {@code status} and {@code guests} print it. */
public final class GuestTable {
  private GuestTable() {}

  /** Returns the table of these guests; empty if there are none. */
  public static Optional<String> of(List<Guest> guests, Instant now) {
    Table table = new Table("GUEST", "STATE", "HOST", "DISKS", "HA", "NOTE");
    for (Guest guest : guests) {
      table.row(
          guest.name(),
          GuestText.state(guest, now),
          guest.host(),
          GuestText.disks(guest),
          GuestText.ha(guest),
          guest.cause());
    }
    return table.text();
  }

  /**
   * Returns the table for {@code status}, or an empty string on a host that keeps no records of
   * guests.
   *
   * @param all whether stopped guests are listed, and not only counted
   * @param leftOut how many guests of other hosts are missing in the report
   * @param isCurrent whether the store can be read, so that those guests are known to run well
   */
  static String inStatus(Report report, boolean all, int leftOut, boolean isCurrent, Instant now) {
    if (leftOut == 0 && !report.hasGuestRecords()) {
      return "";
    }
    List<Guest> shown =
        report.guests().stream().filter(it -> all || it.state() != Guest.State.STOPPED).toList();
    int stopped = report.guests().size() - shown.size();
    String those =
        isCurrent
            ? "guests that run well on other hosts"
            : "guests of other hosts, whose present states are not known";
    return of(shown, now).orElse("")
        + (leftOut == 0 ? "" : "%s: %s; --all lists them\n".formatted(those, leftOut))
        + (stopped == 0 ? "" : "stopped guests: %s; --all lists them\n".formatted(stopped));
  }
}
