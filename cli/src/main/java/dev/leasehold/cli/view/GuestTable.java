// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.Printable;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.GuestText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/** The table of the cluster's guests, as {@code status} and {@code guests} print it. */
public final class GuestTable {
  private GuestTable() {}

  /** Returns the table of these guests; empty if there are none. */
  public static Optional<String> of(List<Guest> guests, Instant now) {
    return rows(guests, now).map(table -> table + rules(guests) + away(guests));
  }

  private static Optional<String> rows(List<Guest> guests, Instant now) {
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

  /** Returns a line for each guest that has placement rules. */
  private static String rules(List<Guest> guests) {
    StringBuilder text = new StringBuilder();
    for (Guest guest : guests) {
      guest
          .rules()
          .map(it -> "rules of " + guest.name() + ": " + String.join("; ", it.phrases()))
          .ifPresent(line -> text.append(Printable.line(line)).append('\n'));
    }
    return text.toString();
  }

  /** Names the guests that are away from each home; an empty string if all are at home. */
  private static String away(List<Guest> guests) {
    Map<String, String> byHome = new TreeMap<>();
    guests.stream()
        .filter(Guest::isAway)
        .forEach(it -> byHome.merge(it.home().orElseThrow(), it.name(), (a, b) -> a + ", " + b));
    StringBuilder text = new StringBuilder();
    byHome.forEach((home, names) ->
        text.append(Printable.line("away from " + home + ": " + names)).append('\n'));
    return byHome.isEmpty() ? "" : text + "to send guests home: leasehold home\n";
  }

  /** False if the table of leases tells all that this host knows of running guests. */
  static boolean isInStatus(Report report) {
    return report.hasGuestRecords()
        || report.guests().stream().anyMatch(it -> it.localDisk().isPresent());
  }

  /**
   * Returns the table for {@code status}, or an empty string unless it {@link #isInStatus}.
   *
   * @param all whether stopped guests are listed, and not only counted
   * @param leftOut how many guests of other hosts are missing in the report
   * @param isCurrent whether the store can be read, so that those guests are known to run well
   */
  static String inStatus(Report report, boolean all, int leftOut, boolean isCurrent, Instant now) {
    if (leftOut == 0 && !isInStatus(report)) {
      return "";
    }
    List<Guest> shown =
        report.guests().stream().filter(it -> all || it.state() != GuestState.STOPPED).toList();
    int stopped = report.guests().size() - shown.size();
    String those =
        isCurrent
            ? "guests that run well on other hosts"
            : "guests of other hosts, whose present states are not known";
    return rows(shown, now).orElse("")
        + away(report.guests())
        + (leftOut == 0 ? "" : "%s: %s; --all lists them\n".formatted(those, leftOut))
        + (stopped == 0 ? "" : "stopped guests: %s; --all lists them\n".formatted(stopped));
  }
}
