// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.config.Values;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Bounds;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventFile;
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
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code leasehold events}: shows the events of all hosts, even if no daemon runs. */
@Command(
    name = "events",
    header = "show the events of all hosts",
    description =
        """
        Shows the events that the hosts have recorded, oldest first: leases at risk or
        lost, guests that were stopped or restarted, hosts that died. It works without
        a running daemon, and includes the events of dead hosts. Without the lease
        store or the cluster key, it shows only the events of this host.
        docs/guide/troubleshooting.md says what to do about each.
        """,
    footer =
        """
          leasehold events --since 8h
              Shows the events of the last eight hours.
        """)
public final class EventsCommand extends Subcommand {
  private static final long MAX_AGE_SECONDS = 100L * 365 * 86_400;
  private static final long POLL_MILLIS = 500;
  private static final int POLLS_PER_STORE_READ = 10;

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
      names = "--local",
      description = "Show only the events of this host, and do not read the lease store.")
  boolean local;

  @Option(
      names = "--json",
      description = "Write JSON (docs/reference/cli.md), one line for each event.")
  boolean json;

  @Override
  public int run(Terminal terminal) throws Failure {
    Instant since = sinceText.isPresent() ? since(sinceText.get()) : Instant.MIN;
    Path path = ClusterHistory.ownFile();
    String self = ClusterHistory.ownName();
    ClusterHistory history = merged(self, path, readShared());
    history.notice().ifPresent(terminal::printError);
    List<ClusterHistory.Entry> events = history.entries();
    List<ClusterHistory.Entry> wanted =
        events.stream().filter(it -> !it.event().at().isBefore(since)).toList();
    print(wanted, history, terminal);
    if (wanted.isEmpty() && !json) {
      terminal.printError(
          events.isEmpty()
              ? "no event yet: the daemon of this host keeps them in " + path
              : "no event since then; the last one was at "
                  + ClockTime.withDate(events.getLast().event().at()));
    }
    if (follow) {
      follow(self, path, history, terminal);
    }
    return ExitCode.OK.number();
  }

  private SharedEvents readShared() {
    return local ? SharedEvents.NONE : SharedEvents.read(Optional.empty());
  }

  private static ClusterHistory merged(String self, Path path, SharedEvents shared) throws Failure {
    return ClusterHistory.merge(self, read(path), shared, HostPorts.clock().wallTime());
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

  private void print(List<ClusterHistory.Entry> entries, ClusterHistory all, Terminal terminal) {
    int width = all.entries().stream().mapToInt(it -> it.host().length()).max().orElse(0);
    if (json) {
      entries.forEach(it -> terminal.print(Json.line(it.json()) + "\n"));
      return;
    }
    Set<ClusterHistory.Entry> shown = Set.copyOf(all.withoutEchoes());
    Set<ClusterHistory.Entry> consequences = all.consequences();
    entries.stream()
        .filter(shown::contains)
        .forEach(it -> terminal.print(line(it, width, consequences.contains(it)) + "\n"));
  }

  private String line(ClusterHistory.Entry entry, int hostWidth, boolean isConsequence) {
    DaemonEvent event = entry.event();
    String host = local ? "" : entry.host() + " ".repeat(hostWidth - entry.host().length() + 2);
    return Printable.line(
        "%s  %s%-22s  %s"
            .formatted(
                ClockTime.withDate(event.at()),
                host,
                (isConsequence ? "- " : "") + event.name(),
                event.message()));
  }

  /** Prints new events until this process is ended or its output is closed. */
  private void follow(String self, Path path, ClusterHistory first, Terminal terminal)
      throws Failure {
    Set<String> shown = new HashSet<>(first.entries().stream().map(EventsCommand::keyOf).toList());
    Optional<String> notice = first.notice();
    for (long poll = 1; !terminal.out().checkError(); poll++) {
      try {
        Thread.sleep(POLL_MILLIS);
      } catch (InterruptedException e) {
        return;
      }
      boolean readsStore = poll % POLLS_PER_STORE_READ == 0;
      ClusterHistory now = merged(self, path, readsStore ? readShared() : SharedEvents.NONE);
      if (readsStore && !now.notice().equals(notice)) {
        notice = now.notice();
        notice.ifPresent(terminal::printError);
      }
      print(now.entries().stream().filter(it -> shown.add(keyOf(it))).toList(), now, terminal);
    }
  }

  /** Identifies an entry. The time of a gap does not count, because it moves. */
  private static String keyOf(ClusterHistory.Entry entry) {
    return entry.isGap() ? entry.event().message() : EventFile.line(entry.event());
  }

  private static Instant since(String text) throws UsageException {
    Instant now = HostPorts.clock().wallTime();
    Optional<Duration> ago = Values.duration(text);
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
