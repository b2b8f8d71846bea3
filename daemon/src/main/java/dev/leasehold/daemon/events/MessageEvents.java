// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import dev.leasehold.ha.record.PublishedAlarms.Restart;
import dev.leasehold.lease.Member;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.zip.CRC32C;

/** Writes the messages of incidents as events, and reads messages and restarts from events. */
final class MessageEvents {
  private static final String SERIAL = "serial";
  private static final String FINDERS = "finders";
  private static final String TOLD = "told";

  private MessageEvents() {}

  /**
   * Records a message as an event.
   *
   * @param quiet why the event is not passed to {@code notify_command}; empty if it is
   */
  static void record(EventLog events, Message message, String stage, Optional<String> quiet) {
    Problem cause = message.cause();
    Map<String, Object> facts =
        new LinkedHashMap<>(Map.of(DaemonEvent.PROBLEM, cause.kind().text()));
    facts.put(DaemonEvent.INCIDENT, message.id());
    facts.put(DaemonEvent.STAGE, stage);
    facts.put(SERIAL, message.serial());
    facts.putAll(Facts.of(cause.with(Field.SINCE, message.since())));
    facts.put(FINDERS, String.join(",", message.finders()));
    facts.put(TOLD, String.join(",", message.told()));
    if (!message.isEnd()) {
      facts.put(DaemonEvent.SEVERITY, Facts.text(cause.severity()));
    }
    quiet.ifPresent(why -> facts.put(DaemonEvent.QUIET, why));
    events.add(DaemonEvent.INCIDENT, ProblemRules.lockspace(cause), facts, message.text());
  }

  /** Returns the message that an event records. One of an earlier version has the serial 0. */
  static Optional<Message> messageIn(DaemonEvent event) {
    // An earlier version had one incident of lost cover for each host, which must not seem to end.
    if (!event.isOfIncident()
        || event.fact(DaemonEvent.INCIDENT).startsWith(ProblemKind.HOST_LOSS_NOT_COVERED.text())) {
      return Optional.empty();
    }
    Problem cause = Facts.problem(event).orElseGet(ProblemKind.OTHER::problem);
    Instant at = event.at().truncatedTo(ChronoUnit.SECONDS);
    return Optional.of(
        new Message(
            event.fact(DaemonEvent.INCIDENT),
            number(event, SERIAL).orElse(0L),
            event.isEnd(),
            cause.time(Field.SINCE).orElse(at),
            at,
            Facts.identity(cause),
            items(event, FINDERS),
            items(event, TOLD),
            event.message()));
  }

  /** Returns the restart that an event of this host records, if an incident is to tell of it. */
  static Optional<Restart> restartIn(DaemonEvent event, String host) {
    Optional<Long> hostId = number(event, "host_id").filter(it -> it > 0);
    if (!event.is(EventName.GUEST_RESTARTED)
        || hostId.isEmpty()
        || event.fact(DaemonEvent.INCIDENT).isEmpty()) {
      return Optional.empty();
    }
    return Optional.of(
        new Restart(
            event.fact(DaemonEvent.INCIDENT),
            event.fact("guest"),
            host,
            event.at(),
            endIn(event.facts()),
            new Member(hostId.get(), number(event, "generation").orElse(0L)),
            number(event, "silent_seconds").map(Duration::ofSeconds),
            event.fact("note")));
  }

  /** Returns how the run before a restart has ended. */
  static GuestRecord.End endIn(Map<String, Object> facts) {
    return Stream.of(GuestRecord.End.values())
        .filter(it -> Facts.text(it).equals(facts.get("end")))
        .findFirst()
        .orElse(GuestRecord.End.UNKNOWN);
  }

  private static Optional<Long> number(DaemonEvent event, String key) {
    return event.facts().get(key) instanceof Number it
        ? Optional.of(it.longValue())
        : Optional.empty();
  }

  private static List<String> items(DaemonEvent event, String key) {
    return Stream.of(event.fact(key).split(",", -1)).filter(it -> !it.isEmpty()).toList();
  }

  /** Returns the short forms in which a message lists the facts that it has told. */
  static Set<String> checksums(Stream<String> facts) {
    return facts.map(MessageEvents::checksum).collect(Collectors.toCollection(TreeSet::new));
  }

  /**
   * Returns the checksum of the fact that tells of each restart. One fact stands for all restarts
   * that one host has made after one failure of a host, because there may be hundreds.
   *
   * @param restarts the restarts of one incident, the oldest first
   */
  static Map<Restart, String> checksumsOf(List<Restart> restarts) {
    Map<List<?>, String> ofGroups = new HashMap<>();
    Map<Restart, String> checksums = new HashMap<>();
    for (Restart it : restarts.reversed()) {
      List<?> group =
          it.end() == GuestRecord.End.CRASHED
              ? List.of(it)
              : List.of(it.host(), it.lost(), it.end());
      checksums.put(
          it,
          ofGroups.computeIfAbsent(
              group, _ -> checksum("restart on " + it.host() + " at " + it.at())));
    }
    return checksums;
  }

  private static String checksum(String fact) {
    CRC32C sum = new CRC32C();
    sum.update(fact.getBytes(StandardCharsets.UTF_8));
    return Long.toHexString(sum.getValue());
  }
}
