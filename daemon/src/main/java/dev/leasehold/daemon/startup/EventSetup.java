// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.startup;

import dev.leasehold.console.FailureMessages;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.Mail;
import dev.leasehold.daemon.events.Notifier;
import dev.leasehold.daemon.files.DeliveryMark;
import dev.leasehold.daemon.files.EventFile;
import dev.leasehold.daemon.log.DaemonLog;
import dev.leasehold.daemon.log.SlowQueue;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.check.MailCheck;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.Threads;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Connects a daemon's events to their file and to the {@link Notifier}. A disk that hangs must not
 * delay the start, because nobody renews the leases until this daemon does.
 */
public record EventSetup(Settings settings, DaemonLog log) {
  private static final Duration DISK_TIMEOUT = Duration.ofSeconds(2);

  /** The most events that may wait for the disk, or for the notifier. */
  private static final int MAX_EVENTS = 1000;

  /** Returns the daemon's event log, which continues that of the previous daemon. */
  public EventLog open(Clock clock) {
    EventLog events = new EventLog(clock, log::log);
    events.incidents().nameHost(nameInReports());
    Optional<String> command = settings.options().text(DaemonOption.NOTIFY_COMMAND);
    Optional<Mail> mail =
        settings
            .options()
            .text(DaemonOption.NOTIFY_MAIL)
            .map(to -> new Mail(MailCheck.SENDMAIL, to));
    if (mail.isPresent() || command.isPresent()) {
      String host =
          settings.options().text(DaemonOption.OUR_HOST_NAME).orElseGet(HostName::current);
      events.notifyBy(new Notifier(mail, command, host, clock, log::warn), MAX_EVENTS);
    }
    CompletableFuture<EventFile> book =
        Threads.supply("leasehold-own-disk", () -> openFiles(events));
    try {
      events.resume(book.get(DISK_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS).events());
    } catch (TimeoutException e) {
      log.warn(
          "the disk of "
              + settings.environment().events()
              + " hangs: events are kept when it answers");
    } catch (ExecutionException | InterruptedException e) {
      log.warn("events are not kept: " + e.getMessage());
    }
    events.handTo(
        new SlowQueue<>(
            "leasehold-events",
            MAX_EVENTS,
            _ -> true,
            (event, leftOut) -> book.join().keep(event, leftOut)));
    return events;
  }

  /** Reports have the configured name only on a host that serves libvirt. */
  private String nameInReports() {
    return settings
        .leases()
        .filter(it -> it.config().virtlockdSocket().isPresent())
        .flatMap(it -> it.config().hostName())
        .orElseGet(HostName::current);
  }

  private EventFile openFiles(EventLog events) {
    Environment environment = settings.environment();
    Path directory = environment.events().getParent();
    if (directory != null && !directory.equals(environment.runDirectory())) {
      try {
        Files.createDirectories(directory.resolveSibling("."));
        RunDirectory.provide(directory).ifPresent(log::warn);
      } catch (IOException e) {
        log.warn("events are not kept: " + FailureMessages.describe(e));
      }
    }
    EventFile file = new EventFile(environment.events(), log::warn);
    if (events.notifier().isPresent()) {
      DeliveryMark mark = new DeliveryMark(environment.events(), log::warn);
      events.redeliver(mark.resume(file.events()), mark::advanceTo);
    }
    return file;
  }
}
