// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.lease.Member;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The part of a {@link Bulletin} with which the hosts show the same problems, and send each message
 * only once (docs/decisions/0137-incidents-and-their-messages.md). Immutable.
 *
 * @param problems those that only the publishing host can find
 * @param open the ids of the incidents whose end this host has not seen yet
 * @param canNotify whether the host can send messages
 * @param messages the last message of each incident that some host has delivered
 * @param restarts the restarts that this host has made in the last day, the latest first
 */
public record PublishedAlarms(
    List<Problem> problems,
    List<String> open,
    boolean canNotify,
    List<Message> messages,
    List<Restart> restarts) {
  /** The part of a host that has published nothing. */
  public static final PublishedAlarms NONE =
      new PublishedAlarms(List.of(), List.of(), false, List.of(), List.of());

  /** The most items of each list in one offer. */
  private static final int MAX_ITEMS = 60;

  /** The other hosts take an incident for over that is left out, and ids need little room. */
  private static final int MAX_OPEN = 1000;

  private static final int MAX_TEXT = 2000;

  /** Copies the lists, without the items that do not fit into an offer. */
  public PublishedAlarms {
    problems = problems.stream().limit(MAX_ITEMS).toList();
    open = open.stream().limit(MAX_OPEN).toList();
    messages = messages.stream().limit(MAX_ITEMS).toList();
    restarts = restarts.stream().limit(MAX_ITEMS).toList();
  }

  /**
   * A message about an incident.
   *
   * @param serial rises with each message of this id, and so orders messages without a clock
   * @param since when the incident began
   * @param cause the kind and the subject of the incident's chief problem
   * @param finders the hosts that alone can see the end of the incident; empty if any host can
   * @param told the checksums of the facts that this message and the earlier ones have told
   */
  public record Message(
      String id,
      long serial,
      boolean isEnd,
      Instant since,
      Instant at,
      Problem cause,
      List<String> finders,
      List<String> told,
      String text) {
    /**
     * Returns the later of two messages with one id, or their sum if neither follows the other. If
     * one host has sent an end while another has sent an alarm, that alarm may have arrived last.
     * So it counts as the later one, and keeps its incident open.
     */
    public Message merge(Message other) {
      int order =
          Comparator.comparingLong(Message::serial)
              .thenComparing(it -> !it.isEnd())
              .compare(this, other);
      if (order != 0) {
        return order > 0 ? this : other;
      }
      Message first =
          Comparator.comparing(Message::at).thenComparing(Message::text).compare(this, other) <= 0
              ? this
              : other;
      return new Message(
          id,
          serial,
          isEnd,
          first.since,
          first.at,
          first.cause,
          union(finders, other.finders),
          union(told, other.told),
          first.text);
    }

    private static List<String> union(List<String> some, List<String> others) {
      return Stream.concat(some.stream(), others.stream()).distinct().sorted().toList();
    }

    private Fields fields() {
      return new Fields()
          .put("id", id)
          .put("serial", serial)
          .put("end", isEnd)
          .put("since", since)
          .put("at", at)
          .putItems("cause", List.of(fieldsOf(cause)))
          .putAll("finder", finders)
          .putAll("told", told)
          .put("text", cut(text));
    }

    private static Message in(Fields item) throws DamagedRecordException {
      List<Fields> cause = item.items("cause");
      if (cause.isEmpty()) {
        throw new DamagedRecordException("a message has no cause");
      }
      return new Message(
          item.text("id"),
          item.get("serial", Long::parseLong),
          item.get("end", Boolean::parseBoolean),
          item.get("since", StoredTime::parse),
          item.get("at", StoredTime::parse),
          problemIn(cause.getFirst()),
          item.all("finder"),
          item.all("told"),
          item.text("text"));
    }
  }

  /**
   * A restart of a guest, as the host that has made it has recorded it.
   *
   * @param incident the id of the incident whose messages tell of this restart
   * @param host the host on which the guest was restarted
   * @param end how the former run has ended according to its record
   * @param lost the delta lease under which the former run was
   * @param silence for how long this host had seen no heartbeat of the guest's absent host
   * @param note what the guest lacks since, in words for people; may be empty
   */
  public record Restart(
      String incident,
      String guest,
      String host,
      Instant at,
      GuestRecord.End end,
      Member lost,
      Optional<Duration> silence,
      String note) {
    private Fields fields() {
      return new Fields()
          .put("incident", incident)
          .put("guest", guest)
          .put("host", host)
          .put("at", at)
          .put("end", end)
          .put("lost", RecordFormat.text(lost))
          .putAll("silence", silence.map(Duration::toSeconds).stream().toList())
          .put("note", cut(note));
    }

    private static Restart in(Fields item) throws DamagedRecordException {
      return new Restart(
          item.text("incident"),
          item.text("guest"),
          item.text("host"),
          item.get("at", StoredTime::parse),
          item.get("end", GuestRecord.End::valueOf),
          item.get("lost", RecordFormat::member),
          item.find("silence", Long::parseLong).map(Duration::ofSeconds),
          item.text("note"));
    }
  }

  /** Returns the problems, each with the name of the host that has published them. */
  public List<Problem> problemsOf(String host) {
    return problems.stream().map(it -> it.with(Field.REPORTED_BY, host)).toList();
  }

  /** Alarms that cannot be parsed are left out, because failover needs the rest of the offer. */
  static PublishedAlarms in(Fields offer) {
    try {
      List<Problem> problems = new ArrayList<>();
      for (Fields problem : offer.items("problem")) {
        problems.add(problemIn(problem));
      }
      List<Message> messages = new ArrayList<>();
      for (Fields message : offer.items("delivered")) {
        messages.add(Message.in(message));
      }
      List<Restart> restarts = new ArrayList<>();
      for (Fields restart : offer.items("restart")) {
        restarts.add(Restart.in(restart));
      }
      return new PublishedAlarms(
          problems,
          offer.all("open_incident"),
          offer.find("can_notify").isPresent(),
          messages,
          restarts);
    } catch (DamagedRecordException e) {
      Problem unknown =
          ProblemKind.RECORD_FAILS
              .problem()
              .because("its alarms cannot be read here: " + e.getMessage());
      return new PublishedAlarms(List.of(unknown), List.of(), false, List.of(), List.of());
    }
  }

  /** A later version may publish kinds and fields that this version does not know. */
  private static Problem problemIn(Fields item) throws DamagedRecordException {
    Map<Field, String> fields = new EnumMap<>(Field.class);
    for (Field field : Field.values()) {
      item.find(keyOf(field)).ifPresent(value -> fields.put(field, value));
    }
    String kind = item.text("kind");
    Problem.Severity severity = item.get("severity", Problem.Severity::valueOf);
    return Stream.of(ProblemKind.values())
        .filter(it -> it.text().equals(kind))
        .map(it -> new Problem(it, severity, fields))
        .findFirst()
        .orElseGet(() ->
            new Problem(ProblemKind.OTHER, severity, fields)
                .because("it has the problem " + kind + "; run \"leasehold status\" there"));
  }

  void putInto(Fields offer) {
    offer.putItems("problem", problems.stream().map(PublishedAlarms::fieldsOf).toList());
    offer.putAll("open_incident", open);
    offer.putItems("delivered", messages.stream().map(Message::fields).toList());
    offer.putItems("restart", restarts.stream().map(Restart::fields).toList());
    if (canNotify) {
      offer.put("can_notify", true);
    }
  }

  private static Fields fieldsOf(Problem problem) {
    Fields item =
        new Fields().put("kind", problem.kind().text()).put("severity", problem.severity());
    problem.fields().forEach((field, value) -> item.put(keyOf(field), cut(value)));
    return item;
  }

  private static String keyOf(Field field) {
    return field.name().toLowerCase(Locale.ROOT);
  }

  private static String cut(String text) {
    return text.length() <= MAX_TEXT ? text : text.substring(0, MAX_TEXT) + " …";
  }
}
