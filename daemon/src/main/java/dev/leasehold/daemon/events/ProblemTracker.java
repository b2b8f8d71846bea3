// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.lease.Clock;
import dev.leasehold.report.ProblemText;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Follows each problem of this host, and records its beginning, its worsening and its end as
 * events. The producers of problems only say what is wrong now. A problem begins when it has
 * outlasted its {@linkplain ProblemRules#grace grace}. It ends when it has stayed away for a while
 * in which its producer would have found it. Thread-safe; never blocks.
 */
public final class ProblemTracker {
  /** For how long a problem must stay away. This triples whenever the problem soon comes back. */
  private static final Duration FIRST_HOLD = Duration.ofSeconds(3);

  private static final Duration MAX_HOLD = Duration.ofMinutes(10);

  /** A problem that comes back within this time after its end is flapping. */
  private static final Duration FLAPPING = Duration.ofMinutes(30);

  /** The producers of a new daemon have all polled twice within this time. */
  private static final Duration START = Duration.ofSeconds(15);

  /** The most problems of one kind that are notified within {@link #WINDOW}. The others wait. */
  static final int MAX_NOTIFIED = 10;

  /** The most problems of one kind that are recorded without a notification in that time. */
  private static final int MAX_QUIET = 500;

  private static final Duration WINDOW = Duration.ofMinutes(10);

  /** Beyond this number of problems of one kind, those that are not found now are forgotten. */
  private static final int MAX_TRACKED = 1000;

  /** {@code leasehold setup} starts the daemon, and is over within this time. */
  private static final Duration SETUP = Duration.ofMinutes(5);

  private final long startedAt;
  private final EventLog events;
  private final Clock clock;
  private final Mutes mutes = new Mutes();
  private final RateLimit notifications;
  private final RateLimit quietEvents;
  private final Map<String, Course> courses = new LinkedHashMap<>();

  /** The wait for inherited problems counts from the first poll, however long the start took. */
  private boolean hasPolled;

  private long polledAt;

  /** One problem from its beginning to its end. Times are nanoseconds of the boot-time clock. */
  private static final class Course {
    private final Instant since;
    private final Duration hold;
    private Problem problem;

    /** Whether only an earlier daemon has found the problem. */
    private boolean isInherited;

    /** When the problem was last found. */
    private long foundAt;

    /** Whether {@link #begin} has reported the problem, and no poll has found it since. */
    private boolean isUnpolled;

    /** The id of the incident in which the problem was recorded. */
    private String incident = "";

    private boolean isRecorded;
    private boolean wasNotified;
    private boolean hasEnded;

    /** A severity above this one is worth a notification. */
    private Severity notified = Severity.NOTICE;

    /** The cause that this daemon has last recorded or restated. */
    private Optional<String> cause = Optional.empty();

    /** Since when the problem has been listed, or has needed attention if it does. */
    private long risenAt;

    /** When the problem ends, unless it is found again. */
    private long endsAt;

    Course(Problem problem, Instant since, Duration hold, long now) {
      this.problem = problem;
      this.since = since;
      this.hold = hold;
      this.risenAt = now;
    }

    /** A producer that could not know may need as long as the grace to find the problem again. */
    void keepOpen(long now) {
      boolean hasProof =
          ProblemRules.isOfHostLease(problem.kind()) || problem.kind() == ProblemKind.GUEST_DOWN;
      Duration grace = ProblemRules.grace(problem, /* isDaemonNew= */ isInherited);
      Duration search = isInherited ? START.plus(grace) : grace;
      endsAt = now + (hasProof ? hold : hold.plus(search)).toNanos();
    }
  }

  ProblemTracker(EventLog events, Clock clock) {
    this.events = events;
    this.clock = clock;
    this.startedAt = clock.bootNanos();
    this.notifications = new RateLimit(clock, MAX_NOTIFIED, WINDOW);
    this.quietEvents = new RateLimit(clock, MAX_QUIET, WINDOW);
  }

  /** Returns the mutes that this tracker applies. */
  public Mutes mutes() {
    return mutes;
  }

  /** Continues the problems that earlier daemons have left open. The events are oldest first. */
  synchronized void resume(List<DaemonEvent> before) {
    for (DaemonEvent event : DaemonEvent.unresolved(before)) {
      Optional<Problem> problem = Facts.problem(event);
      if (problem.isPresent() && !event.isOfIncident()) {
        Course course = follow(problem.get());
        course.isInherited = true;
        course.isRecorded = true;
        course.incident = event.fact(DaemonEvent.INCIDENT);

        course.wasNotified = event.isUrgent();
        course.notified = event.isUrgent() ? problem.get().severity() : Severity.NOTICE;
      }
    }
  }

  /**
   * Records the beginning of a problem at once, unless that problem is open. This is for problems
   * that are urgent, or that may be over before the next poll. The polls then decide on its end.
   */
  public void begin(Problem problem) {
    begin(problem, ProblemText.sentence(problem));
  }

  /** Like {@link #begin(Problem)}, with another sentence for its event. */
  public synchronized void begin(Problem problem, String message) {
    Course course = follow(marked(List.of(problem)).getFirst());
    course.isUnpolled = true;
    announce(course, () -> message);
  }

  /** Like {@link #begin(Problem)}, but a new cause of an open problem counts as its worsening. */
  public synchronized void beginOrRestate(Problem problem) {
    current(problem)
        .filter(
            course -> course.cause.filter(it -> !it.equals(problem.get(Field.CAUSE))).isPresent())
        .ifPresent(course -> course.notified = Severity.NOTICE);
    begin(problem);
    current(problem).orElseThrow().cause = Optional.of(problem.get(Field.CAUSE));
  }

  /**
   * A problem that has outlasted its grace, and has not ended.
   *
   * @param problem as it is now. It is a mere notice while it is not found, but may come back
   * @param asAnnounced the problem without any worsening that has yet to outlast its grace
   */
  record Announced(Problem problem, Problem asAnnounced) {}

  synchronized List<Announced> announced() {
    List<Announced> all = new ArrayList<>();
    for (Course course : courses.values()) {
      if (!course.hasEnded && (course.wasNotified || course.problem.isMuted())) {
        boolean isFound =
            !course.isInherited
                && clock.bootNanos() - course.foundAt < FIRST_HOLD.toNanos()
                && (course.isUnpolled || course.foundAt >= polledAt);
        Problem problem = course.problem.noticeIf(!isFound);
        Problem told =
            problem.withSeverity(Collections.min(List.of(problem.severity(), course.notified)));
        all.add(new Announced(problem, told));
      }
    }
    return all;
  }

  boolean isDaemonNew() {
    return clock.bootNanos() - startedAt < SETUP.toNanos();
  }

  /** Whether the beginning of this problem was recorded, and its end was not. */
  public synchronized boolean isOpen(Problem problem) {
    return current(problem).filter(course -> course.isRecorded).isPresent();
  }

  /**
   * Takes the result of a poll, and records the events that are due. One thread calls this method.
   *
   * @param found all that is wrong now
   * @param mayPersist whether a problem that was not found may last all the same, because its
   *     producer cannot know at present
   */
  public void update(List<Problem> found, Predicate<Problem> mayPersist) {
    Map<String, Problem> worst = new LinkedHashMap<>();
    for (Problem problem : marked(found)) {
      worst.merge(
          ProblemRules.key(problem), problem, (a, b) -> rank(b).compareTo(rank(a)) > 0 ? b : a);
    }
    // Producers call begin() under their own locks, so they are asked without this object's lock.
    Set<String> undecided =
        openExcept(worst.keySet()).stream()
            .filter(mayPersist)
            .map(ProblemRules::key)
            .collect(Collectors.toSet());
    advance(worst, undecided);
  }

  private synchronized List<Problem> openExcept(Set<String> keys) {
    return courses.values().stream()
        .filter(course -> course.isRecorded && !course.hasEnded)
        .map(course -> course.problem)
        .filter(problem -> !keys.contains(ProblemRules.key(problem)))
        .toList();
  }

  private synchronized void advance(Map<String, Problem> found, Set<String> undecided) {
    long now = clock.bootNanos();
    polledAt = now;
    for (Problem problem : found.values()) {
      Course course = follow(problem);
      if (clock.bootNanos() - course.risenAt
          >= ProblemRules.grace(problem, isDaemonNew()).toNanos()) {
        announce(course, () -> ProblemText.sentence(problem));
      }
    }
    Map<ProblemKind, Integer> counts = new EnumMap<>(ProblemKind.class);
    courses.values().forEach(course -> counts.merge(course.problem.kind(), 1, Integer::sum));
    for (String key : List.copyOf(courses.keySet())) {
      Course course = Objects.requireNonNull(courses.get(key));
      boolean isSurplus = counts.merge(course.problem.kind(), -1, Integer::sum) >= MAX_TRACKED;
      if (undecided.contains(key) || (course.isInherited && !hasPolled)) {
        course.keepOpen(now);
      } else if (!course.hasEnded && now - course.endsAt >= 0) {
        end(course);
      }
      if ((isSurplus && !found.containsKey(key)) || now - course.endsAt > FLAPPING.toNanos()) {
        courses.remove(key);
      }
    }
    hasPolled = true;
  }

  private Optional<Course> current(Problem problem) {
    return Optional.ofNullable(courses.get(ProblemRules.key(problem))).filter(it -> !it.hasEnded);
  }

  /** Notes that a problem exists now, and returns its course. */
  private Course follow(Problem problem) {
    long now = clock.bootNanos();
    String key = ProblemRules.key(problem);
    Course course = courses.get(key);
    if (course == null || course.hasEnded) {
      Duration hold =
          course == null ? FIRST_HOLD : course.hold.multipliedBy(course.wasNotified ? 3 : 1);
      course = new Course(problem, sinceOf(problem), Collections.min(List.of(hold, MAX_HOLD)), now);
      courses.put(key, course);
    }

    if (problem.needsAttention() && !course.problem.needsAttention()) {
      course.risenAt = now;
    }
    if (problem.isMuted()) {
      course.notified = Severity.NOTICE; // The problem is notified anew when its mute ends.
    }
    course.problem = problem;
    course.foundAt = now;
    course.isUnpolled = false;
    course.isInherited = false;
    course.endsAt = now + (course.isRecorded ? course.hold : FIRST_HOLD).toNanos();
    return course;
  }

  private Instant sinceOf(Problem problem) {
    return problem.time(Field.SINCE).orElseGet(clock::wallTime).truncatedTo(ChronoUnit.SECONDS);
  }

  private static Severity rank(Problem problem) {
    return problem.needsAttention() ? problem.severity() : Severity.NOTICE;
  }

  /** Records that a problem has begun or has become worse, unless that is recorded already. */
  private void announce(Course course, Supplier<String> message) {
    Problem problem = course.problem;
    // A client of the sanlock socket must not use up the notifications about the lease store.
    String budget = problem.kind() + " " + StoreAddress.isStore(ProblemRules.lockspace(problem));
    Map<String, Object> facts = new LinkedHashMap<>();
    facts.put(DaemonEvent.SEVERITY, Facts.text(problem.severity()));
    boolean isWorse = rank(problem).compareTo(course.notified) > 0;
    // The other hosts learn only of announced problems, and one message tells of a whole storage.
    if (isWorse && (problem.kind() == ProblemKind.DISK_UNAVAILABLE || notifications.take(budget))) {

      course.notified = problem.severity();
      course.wasNotified = true;
      record(problem.kind().text(), course, facts, message.get() + notifications.note(budget));
    } else if (!course.isRecorded && quietEvents.take(budget)) {
      facts.put(DaemonEvent.QUIET, whyQuiet(problem));
      record(problem.kind().text(), course, facts, message.get());
    }
  }

  private static String whyQuiet(Problem problem) {
    return problem.isMuted() ? "muted" : problem.needsAttention() ? "flood" : "notice";
  }

  private void end(Course course) {
    course.hasEnded = true;
    if (course.isRecorded) {
      Map<String, Object> facts = new LinkedHashMap<>();
      facts.put(DaemonEvent.PROBLEM, course.problem.kind().text());
      if (!course.wasNotified) {
        facts.put(DaemonEvent.QUIET, "never notified");
      }
      record(DaemonEvent.RESOLVED, course, facts, ProblemText.end(course.problem));
    }
  }

  private void record(String name, Course course, Map<String, Object> state, String message) {
    Problem problem = course.problem;
    course.isRecorded = true;
    course.cause = Optional.of(problem.get(Field.CAUSE));
    course.endsAt = clock.bootNanos() + course.hold.toNanos();
    Map<String, Object> facts = Facts.of(problem.with(Field.SINCE, course.since));
    facts.putAll(state);
    facts.put(DaemonEvent.ABOUT, ProblemRules.key(problem));
    if (!course.hasEnded) {
      course.incident = events.incidents().idOf(problem);
    }
    if (course.wasNotified && !course.incident.isEmpty()) {
      facts.put(DaemonEvent.INCIDENT, course.incident);
    }
    events.add(name, ProblemRules.lockspace(problem), facts, message);
  }

  /**
   * Returns the list that reports show: the problems that were just found, with their beginnings
   * and their mutes. While this host has trouble with the lease store, the list also keeps the
   * problems of the cluster that this daemon has found before, unless they promise a time.
   */
  public synchronized List<Problem> shown(List<Problem> found) {
    List<Problem> all = new ArrayList<>(marked(found));
    boolean isCutOff =
        found.stream()
            .filter(it -> it.get(Field.LOCKSPACE).isEmpty() && it.isAlarming())
            .anyMatch(it -> ProblemRules.isOfHostLease(it.kind()));
    if (isCutOff) {
      openExcept(found.stream().map(ProblemRules::key).collect(Collectors.toSet())).stream()
          .filter(it -> it.kind().isOfCluster() && it.get(Field.UNTIL).isEmpty())
          .filter(it -> !current(it).orElseThrow().isInherited)
          .forEach(all::add);
    }
    return all;
  }

  private synchronized List<Problem> marked(List<Problem> found) {
    Instant now = clock.wallTime();
    return mutes.apply(
        found.stream().map(it -> ProblemRules.aged(withBeginning(it), now)).toList());
  }

  private Problem withBeginning(Problem problem) {
    return problem.fields().containsKey(Field.SINCE)
        ? problem
        : problem.with(
            Field.SINCE, current(problem).map(it -> it.since).orElseGet(() -> sinceOf(problem)));
  }
}
