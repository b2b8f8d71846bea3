// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import dev.leasehold.cluster.fault.ProblemKind;
import java.time.Instant;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * One event of the daemon: something that has happened at one moment, or the beginning, the
 * worsening or the end of a {@code Problem}.
 *
 * @param name the text of an {@link EventName} or of a {@link ProblemKind}, {@link #RESOLVED} or
 *     {@link #INCIDENT}. Other versions of the daemon have written other names, too
 * @param lockspace the name of the lockspace; {@code -} if the event is not about one
 * @param facts the event's fields, texts and numbers, in the order in which they are written
 * @param message a sentence for people, which needs nothing else to be understood
 */
public record DaemonEvent(
    Instant at, String name, String lockspace, Map<String, Object> facts, String message) {
  /** The name of the event that ends a problem. */
  public static final String RESOLVED = "resolved";

  /** The fact that has the kind of a problem that has ended. */
  public static final String PROBLEM = "problem";

  /** The fact that has the severity of a problem that has begun or has become worse. */
  public static final String SEVERITY = "severity";

  /** The fact that says why an event of a problem notifies nobody. */
  public static final String QUIET = "quiet";

  /** The fact that has the key of a problem, which is the same for its beginning and its end. */
  public static final String ABOUT = "about";

  /**
   * The name of the messages of an incident, and the fact that has the id of an event's incident.
   */
  public static final String INCIDENT = "incident";

  /** The fact that says whether an incident has begun, is worse, has settled, or is over. */
  public static final String STAGE = "stage";

  /** The last stage of an incident. */
  public static final String OVER = "over";

  private static final String EVENT = "event";
  private static final String LOCKSPACE = "lockspace";
  private static final String MESSAGE = "msg";

  /** Matches the name of an event or of a kind of problem. */
  private static final Pattern WORD = Pattern.compile("[a-z_]{1,40}");

  /** Matches one field: a key, an equals sign, and either a quoted text or a bare word. */
  private static final Pattern FACT =
      Pattern.compile("(?s)([^=]*)=(?:\"((?:[^\"\\\\]|\\\\.)*+)\"|([^\" ]+)) ?");

  /** Copies the facts, and keeps their order. */
  public DaemonEvent {
    facts = Collections.unmodifiableMap(new LinkedHashMap<>(facts));
  }

  /** Creates an event that has happened at one moment. */
  public DaemonEvent(
      Instant at, EventName name, String lockspace, Map<String, Object> facts, String message) {
    this(at, name.text(), lockspace, facts, message);
  }

  /** Whether this event has that name. */
  public boolean is(EventName other) {
    return name.equals(other.text());
  }

  /** Whether a problem or an incident has ended with this event. */
  public boolean isEnd() {
    return name.equals(RESOLVED) || (isOfIncident() && fact(STAGE).equals(OVER));
  }

  /** Whether this event says that something is in order again. */
  public boolean isGoodNews() {
    return isEnd() || is(EventName.GUEST_RESTARTED) || is(EventName.GUEST_PROTECTED);
  }

  /**
   * Returns the event's name, or the kind of the problem that has ended or has caused the incident.
   */
  public String topic() {
    return isEnd() || isOfIncident() ? fact(PROBLEM) : name;
  }

  /** Returns the text of a fact, or an empty text if the event does not have that fact. */
  public String fact(String key) {
    return facts.getOrDefault(key, "").toString();
  }

  /**
   * Returns the level of the event's line in the log. The end of a notified problem is a warning,
   * so that a log which shows the beginning also shows the end.
   */
  public System.Logger.Level level() {
    if (facts.containsKey(QUIET)) {
      return System.Logger.Level.INFO;
    }
    return switch (fact(SEVERITY)) {
      case "critical", "unknown" -> System.Logger.Level.ERROR;
      default -> moment().map(EventName::level).orElse(System.Logger.Level.WARNING);
    };
  }

  private Optional<EventName> moment() {
    return Stream.of(EventName.values()).filter(this::is).findFirst();
  }

  /** Whether an administrator has to learn of this event. */
  public boolean isUrgent() {
    return level() != System.Logger.Level.INFO;
  }

  /** Whether this event is one of the messages of an incident. */
  public boolean isOfIncident() {
    return name.equals(INCIDENT);
  }

  /** Whether each host of the cluster records this event, as it does the death of another host. */
  public boolean isSeenByAllHosts() {
    return is(EventName.HOST_DEAD)
        || is(EventName.HOST_FENCED)
        || Stream.of(ProblemKind.values())
            .anyMatch(it -> it.isOfCluster() && it.text().equals(topic()));
  }

  /**
   * Whether the event is passed to {@code notify_command}. The messages of an incident stand for
   * the events of its problems, and for the other events that belong to it.
   */
  public boolean notifies() {
    return isUrgent() && (isOfIncident() || (moment().isPresent() && !facts.containsKey(INCIDENT)));
  }

  /**
   * Returns the event's subject as a key. Of two events with the same key, the later one gives the
   * present state.
   */
  public String about() {
    if (isOfIncident()) {
      return INCIDENT + " " + fact(INCIDENT);
    }
    return facts.containsKey(ABOUT) ? fact(ABOUT) : moment().map(this::subjectOf).orElse(name);
  }

  private String subjectOf(EventName moment) {
    return switch (moment) {
      case HOST_DEAD, HOST_FENCED -> lockspace + " host " + fact("host_id");
      case HOLDER_KILLED -> lockspace + " process " + fact("pid");
      case LEASE_TAKEN_OVER, UNKNOWN_LEASE_FORMAT ->
          facts.containsKey("lease") ? lockspace + " lease " + fact("lease") : lockspace;
      case GUEST_CRASHED, GUEST_RESTARTED, GUEST_MOVED -> "guest " + fact("uuid");
      case SETTING_CHANGED -> "setting " + fact("setting");
      case COMMAND_RUN, COMMAND_FAILED -> "command " + fact("command");
      case SSH_LOGINS_CHANGED -> "ssh logins";
      case SETTINGS_REFUSED -> "settings";
      case GUEST_PROTECTED -> "leases of " + fact("guest");
      case DISK_SHARED -> "disks of " + fact("guest");
      case LEASE_RESTORED -> "lease file " + fact("file");
      case AUTOSTART_SKIPPED -> "autostart " + fact("uuid");
      case LOCKSPACE_JOINED, LOCKSPACE_RESUMED, LOCKSPACE_LEFT -> lockspace;
    };
  }

  /**
   * Returns one event for each problem and each incident that has begun and not ended. Of a
   * problem, that is the last urgent event, or else the first one.
   *
   * @param events the events of one host, oldest first
   */
  public static List<DaemonEvent> unresolved(List<DaemonEvent> events) {
    Map<String, DaemonEvent> open = new LinkedHashMap<>();
    for (DaemonEvent event : events) {
      if (event.isEnd()) {
        open.remove(event.about());
      } else if (event.facts.containsKey(SEVERITY)) {
        open.merge(
            event.about(),
            event,
            (earlier, later) -> later.isUrgent() || later.isOfIncident() ? later : earlier);
      }
    }
    return List.copyOf(open.values());
  }

  /** One structured line: {@code event=NAME lockspace="…" KEY=VALUE… msg="…"}. */
  public String line() {
    StringBuilder line = new StringBuilder(EVENT + "=" + name);
    Map<String, Object> rest = new LinkedHashMap<>(facts);
    if (WORD.matcher(fact(PROBLEM)).matches()) {
      line.append(" " + PROBLEM + "=").append(rest.remove(PROBLEM));
    }
    line.append(written(LOCKSPACE, lockspace));
    rest.forEach((key, value) -> line.append(written(key, value)));
    return line + written(MESSAGE, message);
  }

  private static String written(String key, Object value) {
    String text = value.toString().replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", " ");
    return " " + key + "=" + (value instanceof Number ? text : '"' + text + '"');
  }

  /**
   * Parses what {@link #line} has written.
   *
   * @return empty if the line is malformed
   */
  public static Optional<DaemonEvent> parse(Instant at, String line) {
    try {
      Map<String, Object> facts = new LinkedHashMap<>();
      Matcher fact = FACT.matcher(line);
      int end = 0;
      while (fact.region(end, line.length()).lookingAt()) {
        String key = fact.group(1);
        if (fact.group(2) != null) {
          facts.put(key, fact.group(2).replaceAll("(?s)\\\\(.)", "$1"));
        } else {
          boolean isWord = key.equals(EVENT) || key.equals(PROBLEM);
          facts.put(key, isWord ? fact.group(3) : Long.valueOf(fact.group(3)));
        }
        end = fact.end();
      }
      if (end < line.length() || !facts.keySet().containsAll(List.of(EVENT, LOCKSPACE, MESSAGE))) {
        return Optional.empty();
      }
      String name = String.valueOf(facts.remove(EVENT));
      String lockspace = String.valueOf(facts.remove(LOCKSPACE));
      String message = String.valueOf(facts.remove(MESSAGE));
      return Optional.of(new DaemonEvent(at, name, lockspace, facts, message))
          .filter(_ -> WORD.matcher(name).matches());
    } catch (IllegalArgumentException e) {
      return Optional.empty();
    }
  }

  /** An event as the status page and {@code leasehold events --json} have it. */
  public record AsJson(
      Instant time,
      String event,
      System.Logger.Level level,
      String lockspace,
      Map<String, Object> facts,
      String words) {}

  /** Returns the documented form of this event, in which each fact is a number or a text. */
  public AsJson json() {
    Map<String, Object> plain = new LinkedHashMap<>(facts);
    plain.replaceAll((_, value) -> value instanceof Number ? value : value.toString());
    return new AsJson(at, name, level(), lockspace, plain, message);
  }
}
