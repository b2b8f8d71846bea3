// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

import dev.leasehold.cluster.state.StoredTime;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.EnumMap;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * One thing that is wrong on a host. {@link ProblemKind#problem} creates a problem, and {@code
 * ProblemText} makes a sentence of it.
 *
 * @param fields what the problem is about; docs/reference/report.md lists the fields of each kind
 */
public record Problem(ProblemKind kind, Severity severity, Map<Field, String> fields)
    implements CheckResult {
  /** How bad a problem is, the worst last. */
  public enum Severity {
    /** The state is shown, but is ordinary: it sends no notification and changes no exit code. */
    NOTICE,
    /** The disks of guests are protected, but an administrator has something to do. */
    WARNING,
    /** It cannot be found out whether the disks of guests are protected. */
    UNKNOWN,
    /** The disks of guests are not protected, or guests are down or cannot be started. */
    CRITICAL
  }

  /** The fields that a problem can have. The name in lower case is the member's name in JSON. */
  public enum Field {
    /** The name of a guest. */
    GUEST,
    /** The name of a host. */
    HOST,
    /** The id of a host in the lease store. */
    HOST_ID,
    /** The path of a lease store, or of a lockspace that a client of sanlock has joined. */
    STORE,
    /** The name of a lockspace other than that of this host's lease store. */
    LOCKSPACE,
    /** The path of a file or a socket. */
    FILE,
    /** The id of a process on this host. */
    PID,
    /** The name of a service of the daemon. */
    SERVICE,
    /** Keys of the configuration, separated by spaces. */
    SETTINGS,
    /** The value of a key that is in effect, or the number of the guests in {@link #HOLDER}. */
    VALUE,
    /** The options of the command that mends the problem, separated by spaces. */
    OPTIONS,

    /** How a guest has ended, if not with its host: {@code crashed}, for example. */
    END,

    /** What has halted a guest: {@code no_space}, for example. */
    HALT,
    /** The time at which the problem began, in ISO 8601. */
    SINCE,
    /** The time at which guests are stopped at the latest, or fail over, in ISO 8601. */
    UNTIL,
    /** The time at which guests are stopped if no further promise arrives, in ISO 8601. */
    EARLIEST,
    /** Whether a host or a storage answers: {@code true} or {@code false}. */
    REACHABLE,
    /** Who holds or held leases, in words for people. */
    HOLDER,
    /** The storage to which a holder wrote, in words for people. */
    STORAGE,
    /** The heading under which {@code leasehold check} prints the problem. */
    TOPIC,
    /** Why the problem exists, in words for people. */
    CAUSE,
    /** What an administrator can do, in words for people. */
    REMEDY,
    /** The other host that has found and published the problem. */
    REPORTED_BY,
    /** Present only while the problem is muted: the time of the mute, in ISO 8601. */
    MUTED
  }

  /** Copies the fields. */
  public Problem {
    fields = Map.copyOf(fields);
  }

  /**
   * Returns the problem of a host that cannot join its lease store.
   *
   * @param cause says why, and what to do
   * @param hangs whether the cause is storage that does not answer
   */
  public static Problem joinFailed(String cause, boolean hangs) {
    return ProblemKind.JOIN_FAILED.problem().because(cause).with(Field.REACHABLE, !hangs);
  }

  /** Returns this problem with a field set to the text of a value. */
  public Problem with(Field field, Object value) {
    Map<Field, String> all = new EnumMap<>(Field.class);
    all.putAll(fields);
    all.put(field, value.toString());
    return new Problem(kind, severity, all);
  }

  /**
   * Returns the guest, host, file, store, service or setting that the problem is about, or an empty
   * text if it is about this host as a whole. Kind and subject together identify a problem.
   */
  public String subject() {
    // The other fields of these kinds are lists or examples, which change while the problem lasts.
    if (kind == ProblemKind.LEASES_HIDDEN
        || kind == ProblemKind.OUTAGE_NOT_SURVIVED
        || kind == ProblemKind.SETTINGS_PENDING) {
      return get(Field.STORE);
    }
    return Stream.of(
            Field.GUEST, Field.HOST, Field.FILE, Field.STORE, Field.SERVICE, Field.SETTINGS)
        .map(this::get)
        .filter(value -> !value.isEmpty())
        .findFirst()
        .orElse("");
  }

  /** Whether the other problem has the same kind and subject. */
  public boolean isSameAs(Problem other) {
    return kind == other.kind
        && subject().equals(other.subject())
        && reporter().equals(other.reporter());
  }

  /** Returns the other host that has found this problem; empty if this host has found it. */
  public Optional<String> reporter() {
    return Optional.ofNullable(fields.get(Field.REPORTED_BY));
  }

  /** Whether this problem is critical or of unknown severity, be it muted or not. */
  public boolean isAlarming() {
    return severity == Severity.CRITICAL || severity == Severity.UNKNOWN;
  }

  /** Whether disks are not protected, or no guest can be started, or that is not known. */
  public boolean isDanger() {
    return isAlarming() && !kind.isDowntime();
  }

  /** Whether the host or the storage that this problem is about is known not to answer. */
  public boolean isUnreachable() {
    return get(Field.REACHABLE).equals("false");
  }

  /** Whether root has muted this problem. */
  public boolean isMuted() {
    return fields.containsKey(Field.MUTED);
  }

  /** Whether this problem counts for the headline, exit codes, alerts and notifications. */
  public boolean needsAttention() {
    return severity != Severity.NOTICE && !isMuted();
  }

  @Override
  public Topic topic() {
    return Topic.named(get(Field.TOPIC)).orElse(kind.topic());
  }

  @Override
  public String cause() {
    return get(Field.CAUSE);
  }

  /** Returns the field {@link Field#REMEDY}. {@code ProblemText} has the remedy of every kind. */
  @Override
  public String remedy() {
    return get(Field.REMEDY);
  }

  /** Returns this problem with a cause. */
  public Problem because(String cause) {
    return with(Field.CAUSE, cause);
  }

  /** Returns this problem with another severity than the usual one of its kind. */
  public Problem withSeverity(Severity other) {
    return new Problem(kind, other, fields);
  }

  /** Returns this problem as a mere notice if it is expected, as during planned maintenance. */
  public Problem noticeIf(boolean isExpected) {
    return isExpected ? withSeverity(Severity.NOTICE) : this;
  }

  /** Returns the time in a field; empty if the problem has no valid time there. */
  public Optional<Instant> time(Field field) {
    try {
      return Optional.of(StoredTime.parse(get(field)));
    } catch (DateTimeParseException e) {
      return Optional.empty();
    }
  }

  /** Returns the value of a field, or an empty text if the problem does not have the field. */
  public String get(Field field) {
    return fields.getOrDefault(field, "");
  }
}
