// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.FailureMessages;
import dev.leasehold.console.command.ConfiguredCommand;
import dev.leasehold.console.command.ConfiguredCommand.Children;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.log.SlowQueue;
import dev.leasehold.lease.Clock;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Sends one event after the other through the host's channels, {@code notify_mail} and {@code
 * notify_command}. An event is delivered when all channels have taken it. A channel that fails is
 * retried, because the fault that cuts a host off from its storage may also keep it from sending a
 * notification. The next text counts the events that were given up. One thread delivers, and may
 * block for minutes; any thread may call {@link #test} and {@link #problem}.
 */
public final class Notifier implements SlowQueue.Sink<DaemonEvent> {
  private static final long MAX_SECONDS = 60;

  /** The most subjects whose events wait for a retry. */
  static final int MAX_UNSENT = 20;

  /** Events that are older than this, as after a command that hung, wait behind newer events. */
  private static final Duration MAX_EVENT_AGE = Duration.ofMinutes(10);

  private static final Duration FIRST_PAUSE = Duration.ofSeconds(10);

  private static final Duration MAX_PAUSE = Duration.ofMinutes(10);

  /** An event that is delivered later than this says when it happened. */
  private static final Duration LATE = Duration.ofMinutes(1);

  private final Optional<Mail> mail;
  private final Optional<String> command;
  private final String host;
  private final Clock clock;
  private final Consumer<String> warning;

  /**
   * The unsent events by {@link DaemonEvent#about}, in the order in which they are tried: of each
   * subject the last error, and the last event after that error.
   */
  private final SequencedMap<String, List<DaemonEvent>> unsent = new LinkedHashMap<>();

  /** The channels that have taken an unsent event, and that a retry therefore skips. */
  private final Map<DaemonEvent, Set<Key>> taken = new HashMap<>();

  /** The event that the queue repeats to ask for a retry. */
  private Optional<DaemonEvent> newest = Optional.empty();

  /** The number of earlier events that were not delivered. */
  private int undelivered;

  private volatile Consumer<DaemonEvent> caughtUp = _ -> {};

  private volatile Consumer<DaemonEvent> delivered = _ -> {};

  private Duration pause = FIRST_PAUSE;
  private volatile Optional<Problem> problem = Optional.empty();

  /**
   * Creates the notifier, which needs at least one of its two channels.
   *
   * @param command the command for /bin/sh
   * @param host the name of this host, for people
   * @param warning takes lines for the log
   */
  public Notifier(
      Optional<Mail> mail,
      Optional<String> command,
      String host,
      Clock clock,
      Consumer<String> warning) {
    this.mail = mail;
    this.command = command;
    this.host = host;
    this.clock = clock;
    this.warning = warning;
  }

  /**
   * Reports the progress of deliveries, from which the next daemon resumes.
   *
   * @param listener takes the newest event whenever a delivery leaves none unsent; must not block
   */
  void resume(Consumer<DaemonEvent> listener) {
    caughtUp = listener;
  }

  /** Sets the listener for each event that is delivered. It must not block. */
  void onDelivery(Consumer<DaemonEvent> listener) {
    delivered = listener;
  }

  /**
   * Delivers an event.
   *
   * @param leftOut how many earlier events the queue has dropped
   */
  @Override
  public void take(DaemonEvent event, int leftOut) {
    boolean isNew = !newest.equals(Optional.of(event));
    undelivered += leftOut;
    if (isNew) {
      newest = Optional.of(event);
      pause = FIRST_PAUSE;
      add(event);
    }
    giveUpSurplus();
    taken.keySet().retainAll(unsent.values().stream().flatMap(List::stream).toList());
    if (isNew && age(event).compareTo(MAX_EVENT_AGE) > 0) {
      return;
    }
    // A retry continues after a quick failure, because the command may refuse only some events.
    long end = clock.bootNanos() + FIRST_PAUSE.toNanos();
    for (String subject : List.copyOf(unsent.keySet())) {
      if (!deliver(subject) && (isNew || clock.bootNanos() - end > 0)) {
        return;
      }
    }
  }

  private void add(DaemonEvent event) {
    List<DaemonEvent> earlier = unsent.getOrDefault(event.about(), List.of());
    List<DaemonEvent> kept = new ArrayList<>(earlier);
    kept.removeIf(it -> isError(event) || !isError(it));
    undelivered += earlier.size() - kept.size();
    kept.add(event);
    unsent.putFirst(event.about(), kept);
  }

  private static boolean isError(DaemonEvent event) {
    return event.level() == System.Logger.Level.ERROR;
  }

  /**
   * Gives up the least important subjects if too many wait. The newest event always gets its
   * attempt.
   */
  private void giveUpSurplus() {
    Comparator<List<DaemonEvent>> byImportance =
        Comparator.comparing((List<DaemonEvent> it) -> newest.equals(Optional.of(it.getLast())))
            .thenComparing(it -> isError(it.getFirst()))
            .thenComparing(it -> it.getLast().at());
    for (List<DaemonEvent> events : unsent.values().stream().sorted(byImportance).toList()) {
      if (unsent.size() > MAX_UNSENT) {
        undelivered += events.size();
        unsent.remove(events.getLast().about());
      }
    }
  }

  /** Sends the events of a subject. If that fails, they wait behind all others. */
  private boolean deliver(String subject) {
    List<DaemonEvent> events = Objects.requireNonNull(unsent.remove(subject));
    while (!events.isEmpty()) {
      DaemonEvent event = events.getFirst();
      Set<Key> done = taken.computeIfAbsent(event, _ -> EnumSet.noneOf(Key.class));
      if (send(event, text(event), done).isPresent()) {
        unsent.putLast(subject, events);
        return false;
      }
      taken.remove(event);
      delivered.accept(events.removeFirst());
      undelivered = 0;
    }
    if (unsent.isEmpty()) {
      newest.ifPresent(caughtUp);
    }
    return true;
  }

  /** Sends a test notification once, and returns why that has failed. */
  public Optional<String> test() {
    String text = "this is a test, and no alarm";
    DaemonEvent event = new DaemonEvent(clock.wallTime(), "test", "-", Map.of(), text);
    return send(event, text, EnumSet.noneOf(Key.class));
  }

  /** Returns a problem if the last notification has failed. */
  public Optional<Problem> problem() {
    return problem;
  }

  /** Whether an event is to be sent. The failure of this host's command is left to other hosts. */
  public static boolean wants(DaemonEvent event) {
    return event.notifies()
        && (!event.topic().equals(ProblemKind.NOTIFY_FAILS.text())
            || event.facts().containsKey(Facts.text(Problem.Field.REPORTED_BY)));
  }

  /**
   * Sends an event by mail and by command, and returns why either has failed.
   *
   * @param done the channels that have taken the event; they are skipped, and this call adds to
   *     them
   */
  private synchronized Optional<String> send(DaemonEvent event, String text, Set<Key> done) {
    Map<Key, String> commands = new EnumMap<>(Key.class);
    mail.ifPresent(it -> commands.put(Key.NOTIFY_MAIL, it.command(level(event), host, text)));
    command.ifPresent(it -> commands.put(Key.NOTIFY_COMMAND, it));
    commands.keySet().removeAll(done);
    List<String> causes = new ArrayList<>();
    List<String> details = new ArrayList<>();
    commands.forEach((channel, script) -> {
      Optional<Fault> fault = run(script, variables(event, text));
      if (fault.isEmpty()) {
        done.add(channel);
      } else {
        causes.add(channel.text() + ": " + fault.get().cause());
        details.add(channel.text() + ": " + fault.get().details());
      }
    });
    if (causes.isEmpty()) {
      problem = Optional.empty();
      return Optional.empty();
    }
    String failure = String.join("; ", details);
    if (problem.isEmpty()) {
      warning.accept("a notification has failed: " + failure);
    }
    problem = Optional.of(ProblemKind.NOTIFY_FAILS.problem().because(String.join(", ", causes)));
    return Optional.of(failure);
  }

  /**
   * Why a command has failed.
   *
   * @param details has the command's output, which may contain a secret, and stays out of reports
   */
  private record Fault(String cause, String details) {}

  private Optional<Fault> run(String script, Map<String, String> variables) {
    String unit = "leasehold-notify-" + clock.bootNanos();
    try (ConfiguredCommand process =
        new ConfiguredCommand(unit, script, variables, Children.MAY_FINISH)) {
      ConfiguredCommand.Result result = process.run(MAX_SECONDS, () -> false);
      if (result.succeeded()) {
        return Optional.empty();
      }
      String cause = result.code().map(code -> "exit code " + code).orElse("it did not finish");
      return Optional.of(new Fault(cause, result.failure()));
    } catch (IOException e) {
      return Optional.of(new Fault("it could not be started", FailureMessages.describe(e)));
    }
  }

  @Override
  public Optional<Duration> again() {
    if (unsent.isEmpty()) {
      return Optional.empty();
    }
    Duration now = pause;
    Duration twice = pause.multipliedBy(2);
    pause = twice.compareTo(MAX_PAUSE) < 0 ? twice : MAX_PAUSE;
    return Optional.of(now);
  }

  private Duration age(DaemonEvent event) {
    return Duration.between(event.at(), clock.wallTime());
  }

  private Map<String, String> variables(DaemonEvent event, String text) {
    return Map.of(
        "LEASEHOLD_EVENT",
        event.topic(),
        "LEASEHOLD_LEVEL",
        level(event),
        "LEASEHOLD_ABOUT",
        event.isOfIncident() ? event.fact(DaemonEvent.INCIDENT) : event.about(),
        "LEASEHOLD_HOST",
        host,
        "LEASEHOLD_TEXT",
        text);
  }

  private static String level(DaemonEvent event) {
    return event.isGoodNews() ? "ok" : event.level().getName().toLowerCase(Locale.ROOT);
  }

  private String text(DaemonEvent event) {
    String text = event.message();
    if (age(event).compareTo(LATE) >= 0) {
      String at = ClockTime.of(event.at(), clock.wallTime());
      text += " (this was at " + at + " and could not be told before)";
    }
    if (undelivered > 0) {
      text +=
          " (events before this one that could not be told: "
              + undelivered
              + "; see \"leasehold events\")";
    }
    return text;
  }
}
