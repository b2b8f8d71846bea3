// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The part of a {@link Bulletin} with which the hosts show the same problems, and send each message
 * only once (docs/decisions/0125-one-incident-one-message.md). Immutable.
 *
 * @param problems those that only the publishing host can find. A problem that seems to be over,
 *     but may come back, is published as a notice
 * @param canNotify whether the host has a {@code notify_command}
 * @param messages the last message of each incident that the host knows of
 */
public record PublishedAlarms(List<Problem> problems, boolean canNotify, List<Message> messages) {
  /** The part of a host that has published nothing. */
  public static final PublishedAlarms NONE = new PublishedAlarms(List.of(), false, List.of());

  /** The most problems, and the most messages, in one offer. */
  private static final int MAX_ITEMS = 60;

  private static final int MAX_TEXT = 2000;

  /** Copies the lists, without the items that do not fit into an offer. */
  public PublishedAlarms {
    problems = problems.stream().limit(MAX_ITEMS).toList();
    messages = messages.stream().limit(MAX_ITEMS).toList();
  }

  /**
   * A message about an incident.
   *
   * @param id the id of the incident
   * @param step rises with each message of one incident, and is {@link #OVER} for its end
   * @param since when the incident began
   * @param at when the incident reached that step
   * @param isDelivered whether the {@code notify_command} of some host has taken the message
   * @param summary what has happened; empty unless the incident is over
   */
  public record Message(
      String id, int step, Instant since, Instant at, boolean isDelivered, String summary) {
    /** The step of the last message. */
    public static final int OVER = Integer.MAX_VALUE;

    /** Whether this message tells of the end of its incident. */
    public boolean isEnd() {
      return step == OVER;
    }

    /** Returns this message as one that was delivered. */
    public Message delivered() {
      return new Message(id, step, since, at, true, summary);
    }

    private Fields fields() {
      return new Fields()
          .put("id", id)
          .put("step", step)
          .put("since", since)
          .put("at", at)
          .put("delivered", isDelivered)
          .put("summary", cut(summary));
    }

    private static Message in(Fields message) throws DamagedRecordException {
      return new Message(
          message.text("id"),
          message.get("step", Integer::parseInt),
          message.get("since", StoredTime::parse),
          message.get("at", StoredTime::parse),
          message.get("delivered", Boolean::parseBoolean),
          message.text("summary"));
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
      for (Fields message : offer.items("message")) {
        messages.add(Message.in(message));
      }
      return new PublishedAlarms(problems, offer.find("can_notify").isPresent(), messages);
    } catch (DamagedRecordException e) {
      Problem unknown =
          ProblemKind.RECORD_FAILS
              .problem()
              .because("its alarms cannot be read here: " + e.getMessage());
      return new PublishedAlarms(List.of(unknown), false, List.of());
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
        .orElseGet(
            () ->
                new Problem(ProblemKind.OTHER, severity, fields)
                    .because("it has the problem " + kind + "; run \"leasehold status\" there"));
  }

  void putInto(Fields offer) {
    offer.putItems("problem", problems.stream().map(PublishedAlarms::fieldsOf).toList());
    offer.putItems("message", messages.stream().map(Message::fields).toList());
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
