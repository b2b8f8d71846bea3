// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report.Guest;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Remembers the last time in which each guest was not known to run, so that the messages of an
 * incident can say what has happened to each guest. Not thread-safe.
 */
final class GuestOutages {
  /** A message names no more guests than this one by one. */
  private static final int MAX_LISTED = 10;

  private final Map<String, Outage> outages = new TreeMap<>();

  /** The row of each guest at the last poll at which the guest ran. */
  private final Map<String, Guest> running = new HashMap<>();

  /**
   * The time in which a guest was not known to run.
   *
   * @param host the host that had the guest before
   * @param formerStart since when the guest had been running there
   * @param row the present row of the guest, or the first one after the outage
   */
  record Outage(
      String host, Instant since, Optional<Instant> formerStart, Guest row, Optional<Instant> end) {
    boolean isAwaited() {
      return end.isEmpty() && row.state() == Guest.State.FAILING_OVER;
    }

    private Optional<Instant> restart() {
      return row.runningSince()
          .filter(it -> formerStart.map(former -> !former.equals(it)).orElse(it.isAfter(since)))
          .filter(_ -> end.isPresent());
    }
  }

  /** Takes the guests of a report. */
  void observe(List<Guest> guests, Instant now) {
    for (Guest guest : guests) {
      boolean isWell =
          switch (guest.state()) {
            case PAUSED, ACTIVE, STOPPED -> true;
            default -> guest.state().runs();
          };
      Outage open = outages.get(guest.name());
      if (open != null && open.end().isEmpty()) {
        Optional<Instant> end = Optional.of(now).filter(_ -> isWell);
        outages.put(
            guest.name(), new Outage(open.host(), open.since(), open.formerStart(), guest, end));
      } else if (!isWell) {
        Optional<Instant> start =
            Optional.ofNullable(running.get(guest.name())).flatMap(Guest::runningSince);
        outages.put(guest.name(), new Outage(guest.host(), now, start, guest, Optional.empty()));
      }
      if (isWell) {
        running.put(guest.name(), guest);
      }
    }
    Set<String> names = guests.stream().map(Guest::name).collect(Collectors.toSet());
    running.keySet().retainAll(names);
    outages.keySet().retainAll(names);
  }

  /** Returns the outages that have lasted until a time, or longer. */
  List<Outage> lastingUntil(Instant time) {
    return outages.values().stream()
        .filter(it -> it.end().filter(time::isAfter).isEmpty())
        .toList();
  }

  /**
   * Says what has happened to the guests, in one clause for each.
   *
   * @param began when the incident began. The guests were found to be down only later
   */
  static List<String> describe(Iterable<Outage> outages, Instant began) {
    List<String> down = new ArrayList<>();
    List<String> restarted = new ArrayList<>();
    HolderNames continued = new HolderNames();
    for (Outage outage : outages) {
      Guest guest = outage.row();
      Instant since = began.isBefore(outage.since()) ? began : outage.since();
      if (outage.end().isEmpty()) {
        down.add(
            "%s has %s since %s (see: %s)"
                .formatted(
                    guest.name(),
                    guest.state() == Guest.State.UNKNOWN ? "not been seen running" : "been down",
                    ClockTime.of(since, since),
                    ProblemText.why(guest.name())));
      } else if (guest.state() == Guest.State.STOPPED) {
        restarted.add(guest.name() + " is stopped");
      } else if (outage.restart().isPresent()) {
        long seconds = Math.max(0, Duration.between(since, outage.restart().get()).toSeconds());
        // After a power cut of the whole site, no daemon has seen the beginning of the outage.
        String bound = outage.formerStart().isPresent() ? "about" : "at least";
        restarted.add(
            "%s was restarted on %s after %s %d s"
                .formatted(guest.name(), guest.host(), bound, seconds));
      } else {
        continued.addGuest(guest.name());
      }
    }
    down.addAll(restarted);
    List<String> clauses = new ArrayList<>(down.stream().limit(MAX_LISTED).toList());
    if (down.size() > MAX_LISTED) {
      clauses.add("\"leasehold events\" tells of " + (down.size() - MAX_LISTED) + " more guests");
    }
    if (!continued.isEmpty()) {
      clauses.add(continued.describe() + " continued without a restart");
    }
    return clauses;
  }
}
