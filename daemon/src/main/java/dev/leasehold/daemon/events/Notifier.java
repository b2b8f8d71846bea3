// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.FailureMessages;
import dev.leasehold.console.Printable;
import dev.leasehold.daemon.command.ConfiguredCommand;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.log.SlowQueue;
import dev.leasehold.lease.Clock;
import java.io.IOException;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Calls {@code notify_command} for one event after the other. The newest event is retried until the
 * command succeeds, because the fault that cuts a host off from its storage may also keep it from
 * sending a notification. The text of that event counts the earlier events that were never
 * delivered. One thread uses this class, and a call may block for a minute.
 */
public final class Notifier implements SlowQueue.Sink<DaemonEvent> {
  private static final long MAX_SECONDS = 60;

  /**
   * Events that are older than this, for example after a command that hung, are not delivered one
   * by one.
   */
  private static final Duration MAX_EVENT_AGE = Duration.ofMinutes(10);

  /** For how long the newest event is retried. */
  private static final Duration RETRY_PERIOD = Duration.ofHours(6);

  private static final Duration FIRST_PAUSE = Duration.ofSeconds(10);

  private static final Duration MAX_PAUSE = Duration.ofMinutes(10);

  /** An event that is delivered later than this says when it happened. */
  private static final Duration LATE = Duration.ofMinutes(1);

  private final String command;
  private final String host;
  private final Clock clock;
  private final Consumer<String> warning;

  /** The newest event, until it has been delivered. */
  private Optional<DaemonEvent> pending = Optional.empty();

  /** The number of earlier events that were not delivered. */
  private int undelivered;

  private Duration pause = FIRST_PAUSE;
  private boolean failing;

  /**
   * Creates the notifier.
   *
   * @param command the command for /bin/sh
   * @param host the name of this host, for people
   * @param warning takes lines for the log
   */
  public Notifier(String command, String host, Clock clock, Consumer<String> warning) {
    this.command = command;
    this.host = host;
    this.clock = clock;
    this.warning = warning;
  }

  /**
   * Delivers an event.
   *
   * @param leftOut how many earlier events the queue has dropped
   */
  @Override
  public void take(DaemonEvent event, int leftOut) {
    boolean isNew = !pending.equals(Optional.of(event));
    if (isNew) {
      undelivered += leftOut + (pending.isPresent() ? 1 : 0);
      pending = Optional.of(event);
      pause = FIRST_PAUSE;
      if (age(event).compareTo(MAX_EVENT_AGE) > 0) {
        return;
      }
    }
    String unit = "leasehold-notify-" + clock.wallTime().toEpochMilli();
    try (ConfiguredCommand process = new ConfiguredCommand(unit, command, variables(event))) {
      ConfiguredCommand.Result result = process.run(MAX_SECONDS, () -> false);
      if (result.succeeded()) {
        undelivered = 0;
        pending = Optional.empty();
        failing = false;
      } else {
        failed(result.failure());
      }
    } catch (IOException e) {
      failed(FailureMessages.describe(e));
    }
  }

  @Override
  public Optional<Duration> again() {
    if (pending.filter(event -> age(event).compareTo(RETRY_PERIOD) < 0).isEmpty()) {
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

  private Map<String, String> variables(DaemonEvent event) {
    return Map.of(
        "LEASEHOLD_EVENT",
        event.topic(),
        "LEASEHOLD_LEVEL",
        event.isGoodNews() ? "ok" : event.level().getName().toLowerCase(Locale.ROOT),
        "LEASEHOLD_ABOUT",
        Printable.line(event.about()),
        "LEASEHOLD_HOST",
        Printable.line(host),
        "LEASEHOLD_TEXT",
        text(event));
  }

  private String text(DaemonEvent event) {
    String text = Printable.line(event.message());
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

  /** Logs a failure, but only once until the command works again. */
  private void failed(String why) {
    if (!failing) {
      failing = true;
      warning.accept(
          "notify_command failed, so nobody was told of an event: " + why + "; it is tried again");
    }
  }
}
