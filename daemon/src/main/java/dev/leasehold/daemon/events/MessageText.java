// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import dev.leasehold.ha.record.PublishedAlarms.Restart;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Absence;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.status.HostAbsent;
import dev.leasehold.report.status.Incident;
import dev.leasehold.report.status.Incidents;
import java.time.Instant;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.StringJoiner;

/** Puts the facts of a message into words. Each clause states a field, and adds nothing to it. */
final class MessageText {
  /** A message names no more restarts than this one by one. */
  private static final int MAX_RESTARTS = 10;

  private MessageText() {}

  /** Says what an incident is, which guests were restarted, and what to do. */
  static String of(Incident incident, List<Restart> restarts, Instant now) {
    String state = incident.summary();
    if (incident instanceof HostAbsent absent && absent.host().kind() != Absence.Kind.REJOINED) {
      state +=
          absent
              .host()
              .lastHeartbeat()
              .map(at -> "; its last heartbeat was seen at " + ClockTime.of(at, now))
              .orElse("");
    }
    String remedy = incident.remedy().map(it -> ". What to do: " + it.text()).orElse("");
    return ProblemText.oneLine(withRestarts(state, restarts, now) + remedy);
  }

  /**
   * Says that the incident of a message is over.
   *
   * @param finders the hosts that have found the incident on themselves, and are alive
   */
  static String end(Message before, List<String> finders, Report report, Instant now) {
    Optional<Guest> guest = guestOf(before, report);
    if (guest.isPresent()) {
      String name = "guest " + guest.get().name();
      return guest.get().hasProcess()
          ? name + " is " + guest.get().state().displayName() + " on " + guest.get().host()
          : name + " is stopped";
    }
    Map<Field, String> fields = new EnumMap<>(Field.class);
    fields.putAll(before.cause().fields());
    fields.remove(Field.REPORTED_BY);
    if (!finders.isEmpty() && !finders.equals(List.of(report.host().name()))) {
      fields.put(Field.REPORTED_BY, String.join(", ", finders));
    }
    return ProblemText.end(new Problem(before.cause().kind(), before.cause().severity(), fields))
        + "; this incident began at "
        + ClockTime.of(before.since(), now);
  }

  /** Returns the guest that a message has reported as down, if that guest still exists. */
  static Optional<Guest> guestOf(Message message, Report report) {
    String name = message.cause().get(Field.GUEST);
    if (message.cause().kind() != ProblemKind.GUEST_DOWN
        || !message.id().equals(Incidents.ofGuest(name))) {
      return Optional.empty();
    }
    // A stopped guest may have left its name to a new one.
    return report.guests().stream()
        .filter(it -> it.name().equals(name))
        .min(Comparator.comparing(it -> it.state() == GuestState.STOPPED));
  }

  /** Returns a clause, which may be empty, followed by one for each restart. */
  static String withRestarts(String state, List<Restart> restarts, Instant now) {
    StringJoiner text = new StringJoiner("; ");
    if (!state.isEmpty()) {
      text.add(state);
    }
    restarts.stream().limit(MAX_RESTARTS).forEach(it -> text.add(of(it, now)));
    if (restarts.size() > MAX_RESTARTS) {
      text.add("\"leasehold events\" lists further restarts");
    }
    return ProblemText.oneLine(text.toString());
  }

  private static String of(Restart restart, Instant now) {
    String after =
        switch (restart.end()) {
          case NONE ->
              restart
                  .silence()
                  .map(it -> " after about " + it.toSeconds() + " s without a heartbeat,")
                  .orElse(" after its host had lost its leases,");
          case CRASHED -> " after its QEMU had crashed or was killed,";
          case STORE_LOST -> " after the outage had stopped it,";
          case HOST_SHUTDOWN, DRAINED, ON_PURPOSE, MIGRATED, UNKNOWN -> "";
        };
    return "guest %s was restarted on %s%s at %s%s"
        .formatted(
            restart.guest(),
            restart.host(),
            after,
            ClockTime.of(restart.at(), now),
            restart.note().isEmpty() ? "" : "; " + restart.note());
  }
}
