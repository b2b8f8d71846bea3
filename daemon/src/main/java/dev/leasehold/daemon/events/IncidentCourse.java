// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.events.GuestOutages.Outage;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import dev.leasehold.lease.Clock;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.status.Incident;
import dev.leasehold.report.status.Incidents;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/** What {@link IncidentTracker} remembers of one incident that lasts. Not thread-safe. */
final class IncidentCourse {
  /**
   * How long before an incident was found its guests may have been down. A host that is reset and
   * comes back quickly is noticed only by the restarts of its guests.
   */
  private static final Duration LOOK_BACK = Duration.ofMinutes(2);

  /** Hosts find the same failure of a host within this time. */
  private static final Duration SAME_FAILURE = Duration.ofSeconds(30);

  final String id;

  /** The keys of the problems that were the cause. The incident lasts while one of them is open. */
  final Set<String> causes = new HashSet<>();

  /** The names of the guests that the problems were about. */
  final Set<String> subjects = new HashSet<>();

  Instant since;
  Problem cause = ProblemKind.OTHER.problem();

  /** Whether a poll of this daemon has found the incident. */
  boolean wasFound;

  /** The last message that this host has recorded. */
  Optional<Message> last = Optional.empty();

  /** The cause that the last message has named. The message of the end names it again. */
  Optional<Problem> toldCause = Optional.empty();

  /** The highest step of all messages. */
  int worstStep;

  /**
   * Whether an earlier daemon has seen the beginning, so that the host may have been reset since.
   */
  boolean isResumed;

  /** Whether the end is worth a message even if the beginning has had none. */
  boolean hasRestarts;

  /** The step that waits for its message, and since when, in nanoseconds of the boot-time clock. */
  int pendingStep;

  long pendingSince;

  /** When the incident was last as bad as its last message has said. */
  long confirmedAt;

  /** Messages from before this time are about an earlier absence of the incident's host. */
  Instant toldAfter = Instant.MIN;

  private Instant foundAt;

  private final Map<String, Outage> outages = new TreeMap<>();

  IncidentCourse(String id, Instant since, Clock clock) {
    this.id = id;
    this.since = since.truncatedTo(ChronoUnit.SECONDS);
    this.foundAt = clock.wallTime();
    this.confirmedAt = clock.bootNanos();
  }

  int toldStep() {
    return last.map(Message::step).orElse(0);
  }

  /** Notes the incident as a poll has found it. */
  void follow(Incident incident) {
    cause = incident.problems().getFirst();
    wasFound = true;
    causes.add(ProblemRules.key(cause));
    since = incident.since().filter(since::isAfter).orElse(since);

    for (Problem problem : incident.problems()) {
      subjects.add(problem.get(Problem.Field.GUEST));
    }
  }

  /**
   * Begins the steps anew if the host has failed again since the last message. A guest that stays
   * down keeps the incident open after its host is back.
   */
  void followNewAbsence(Instant now) {
    boolean isAbsent =
        cause.kind() == ProblemKind.HOST_SILENT || cause.kind() == ProblemKind.HOST_OFFLINE;
    // The time may come from the clock of the absent host, which may have been ahead.
    Instant failedAt = cause.time(Problem.Field.SINCE).filter(now::isAfter).orElse(Instant.MIN);
    if (isAbsent && cause.needsAttention() && failedAt.isAfter(last.orElseThrow().at())) {
      last = Optional.of(new Message(id, 0, since, failedAt, false, ""));
      toldAfter = failedAt.minus(SAME_FAILURE);
      foundAt = now;
      hasRestarts = false;
      outages.clear();
    }
  }

  /** Keeps the outages of this incident's guests. A later outage does not replace an ended one. */
  void follow(GuestOutages all) {
    outages.values().removeIf(it -> it.end().isEmpty()); // The guest may have been deleted since.
    for (Outage outage : all.lastingUntil(hasRestarts ? foundAt.minus(LOOK_BACK) : foundAt)) {
      boolean belongs =
          id.equals(Incidents.STORAGE)
              || Incidents.hostOf(id).equals(Optional.of(outage.host()))
              || (cause.kind().isDowntime() && subjects.contains(outage.row().name()));
      if (belongs) {
        outages.merge(outage.row().name(), outage, (old, now) -> old.end().isPresent() ? old : now);
      }
    }
  }

  /**
   * Returns the host that has found the incident on itself. That host is the first to send the
   * messages. An incident that all hosts can find has no such host.
   */
  Optional<String> finder(String ownName) {
    return Optional.of(cause.reporter().orElse(ownName))
        .filter(_ -> ProblemRules.isPublished(cause) && !Incidents.isFoundByAll(cause.kind()));
  }

  /** Whether the incident keeps this host from seeing what the other hosts write to the store. */
  boolean isOfOwnStorage() {
    return id.equals(Incidents.STORAGE)
        || id.startsWith(Incidents.STORAGE + " in ")
        || cause.kind() == ProblemKind.STORAGE_SPLIT;
  }

  boolean hasGuests() {
    return !outages.isEmpty();
  }

  boolean awaitsGuests() {
    return outages.values().stream().anyMatch(Outage::isAwaited);
  }

  /** Returns a text, followed by what has happened to each guest. */
  String withGuests(String text) {
    List<String> clauses = new ArrayList<>(List.of(text));
    clauses.addAll(
        GuestOutages.describe(outages.values(), toldAfter.isAfter(since) ? foundAt : since));
    return ProblemText.oneLine(String.join("; ", clauses));
  }
}
