// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Bounds;
import dev.leasehold.console.args.DurationConverter;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventFile;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.json.Json;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.ZoneId;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code leasehold events}: shows the event log of this host, even if no daemon runs. */
@Command(
    name = "events",
    header = "show the event log of this host",
    description =
        """
        Shows the events that the daemon of this host has recorded, oldest first:
        leases at risk or lost, guests that were stopped, hosts that died. It works
        without a running daemon, and includes the events from before a reboot.
        docs/reference/runbook.md says what to do about each.
        """,
    footer =
        """
          leasehold events --since 8h
              Shows the events of the last eight hours.
        """)
public final class EventsCommand extends Subcommand {
  private static final long MAX_AGE_SECONDS = 100L * 365 * 86_400;
  private static final long POLL_MILLIS = 500;

  @Option(
      names = "--since",
      paramLabel = "TIME",
      description =
          "Show only events since this time: a time of day such as 02:50, a date, both"
              + " (\"2026-12-20 02:50\"), or how long ago: 30m, 2h, 7d.")
  Optional<String> sinceText = Optional.empty();

  @Option(
      names = "--follow",
      description = "Keep running, and show each new event when it happens.")
  boolean follow;

  @Option(
      names = "--json",
      description = "Write JSON (docs/reference/cli.md), one line for each event.")
  boolean json;

  @Override
  public int run(Terminal terminal) throws Failure {
    Instant since = sinceText.isPresent() ? since(sinceText.get()) : Instant.MIN;
    Path path = place();
    List<DaemonEvent> events = read(path);
    List<DaemonEvent> wanted =
        events.stream().filter(event -> !event.at().isBefore(since)).toList();
    wanted.forEach(event -> terminal.print(line(event, json)));
    if (wanted.isEmpty() && !json) {
      terminal.printError(
          events.isEmpty()
              ? "no event yet: the daemon of this host keeps them in " + path
              : "no event since then; the last one was at "
                  + ClockTime.withDate(events.getLast().at()));
    }
    if (follow) {
      follow(path, events, json, terminal);
    }
    return ExitCode.OK.number();
  }

  /** The events file of the daemon that listens at the sanlock socket. */
  private static Path place() {
    Path socket = DaemonSocket.of(System.getenv()).toAbsolutePath();
    return EventFile.path(Objects.requireNonNull(socket.getParent()), StateDirectory.path());
  }

  private static List<DaemonEvent> read(Path path) throws Failure {
    try {
      return EventFile.read(path);
    } catch (NoSuchFileException e) {
      return List.of();
    } catch (AccessDeniedException e) {
      throw new Failure(
          ExitCode.NO_PERMISSION, "this user may not read " + path + "; run this as root", e);
    } catch (IOException e) {
      throw new Failure(ExitCode.IO_ERROR, path + " cannot be read: " + e.getMessage(), e);
    }
  }

  private static String line(DaemonEvent event, boolean json) {
    if (json) {
      return Json.line(event.json()) + "\n";
    }
    String time = ClockTime.withDate(event.at());
    return "%s  %-22s  %s%n".formatted(time, event.name(), Printable.line(event.message()));
  }

  /** Prints new events until this process is ended or its output is closed. */
  private static void follow(Path path, List<DaemonEvent> seen, boolean json, Terminal terminal)
      throws Failure {
    List<DaemonEvent> before = seen;
    while (!terminal.out().checkError()) {
      try {
        Thread.sleep(POLL_MILLIS);
      } catch (InterruptedException e) {
        return;
      }
      List<DaemonEvent> now = read(path);
      // Older events may have been dropped from the file meanwhile.
      int known = before.isEmpty() ? 0 : now.lastIndexOf(before.getLast()) + 1;
      now.subList(known, now.size()).forEach(event -> terminal.print(line(event, json)));
      before = now.isEmpty() ? before : now;
    }
  }

  private static Instant since(String text) throws UsageException {
    Instant now = HostPorts.clock().wallTime();
    Optional<Duration> ago = DurationConverter.parse(text);
    if (ago.isPresent()) {
      Bounds.check("--since", ago, 0, MAX_AGE_SECONDS);
      return now.minus(ago.get());
    }
    ZoneId zone = ZoneId.systemDefault();
    try {
      if (text.endsWith("Z")) { // as in the JSON
        return Instant.parse(text);
      }
      if (text.indexOf('-') < 0) {
        LocalDateTime today = LocalDate.ofInstant(now, zone).atTime(LocalTime.parse(text));
        boolean isToCome = today.atZone(zone).toInstant().isAfter(now);
        return today.minusDays(isToCome ? 1 : 0).atZone(zone).toInstant();
      }
      LocalDateTime time =
          text.indexOf(':') < 0
              ? LocalDate.parse(text).atStartOfDay()
              : LocalDateTime.parse(text.replace(' ', 'T'));
      return time.atZone(zone).toInstant();
    } catch (DateTimeParseException e) {
      throw new UsageException(
          "--since " + text + ": expected a time such as 02:50, \"2026-12-20 02:50\", 30m or 7d");
    }
  }
}
