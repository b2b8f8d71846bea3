// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventFile;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.daemon.files.SealedHistory;
import dev.leasehold.linux.HostName;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The events of all hosts in one list, as {@code events} and {@code why} show them.
 *
 * @param entries oldest first, with marks for the gaps
 * @param notice says that only this host's events are known, and why
 */
public record ClusterHistory(List<ClusterHistory.Entry> entries, Optional<String> notice) {

  /** How many of a guest's events {@code why} shows. */
  private static final int OF_GUEST = 8;

  /** An event with the host that has recorded it, or a gap with the host whose events it lacks. */
  public record Entry(String host, DaemonEvent event) {
    boolean isGap() {
      return event.name().equals(SealedHistory.GAP);
    }

    /** Returns the documented form of this entry. */
    public AsJson json() {
      return new AsJson(host, event.json());
    }
  }

  /** An entry as docs/reference/leasehold.schema.json promises it. */
  public record AsJson(String host, @JsonUnwrapped DaemonEvent.AsJson event) {}

  /** Returns a history without events. */
  public static ClusterHistory empty() {
    return new ClusterHistory(List.of(), Optional.empty());
  }

  /** Reads the last events of a guest, as far as this user may read them. */
  public static ClusterHistory readOfGuest(String guest, Optional<String> leaseDir) {
    List<DaemonEvent> own;
    try {
      own = EventFile.read(ownFile());
    } catch (IOException e) {
      own = List.of(); // The store may still have this host's part.
    }
    ClusterHistory found =
        merge(ownName(), own, SharedEvents.read(leaseDir), HostPorts.clock().wallTime())
            .ofGuest(guest);
    // Most hosts without a key have no cluster, so they mention other hosts only beside events.
    return found.entries.isEmpty() && !ClusterKey.exists(ClusterKey.FILE) ? empty() : found;
  }

  /** The events file of the daemon that listens at the sanlock socket. */
  static Path ownFile() {
    Path socket = DaemonSocket.of(System.getenv()).toAbsolutePath();
    return EventFile.path(Objects.requireNonNull(socket.getParent()), StateDirectory.path());
  }

  static String ownName() {
    return LastStart.readUsual().flatMap(it -> it.config().hostName()).orElseGet(HostName::current);
  }

  /**
   * Merges this host's events with the parts of all hosts by their times. The events of one host
   * keep their order, also if its clock was set back.
   */
  static ClusterHistory merge(
      String self, List<DaemonEvent> own, SharedEvents shared, Instant now) {
    Set<DaemonEvent> known = new HashSet<>(own);
    List<Entry> all = own.stream().map(event -> new Entry(self, event)).toList();
    for (SealedHistory.Part part : shared.parts()) {
      // What the store has dropped of this host's events is no gap while its own file has it.
      Instant keptSince =
          part.host().equals(self) && !own.isEmpty() ? own.getFirst().at() : Instant.MAX;
      List<Entry> further =
          part.events().stream()
              .filter(event -> !known.contains(event))
              .map(event -> new Entry(part.host(), event))
              .filter(entry -> !entry.isGap() || entry.event.at().isBefore(keptSince))
              .toList();
      all = interleaved(further, all);
      known.addAll(part.events()); // A host that was renamed has its earlier events in two parts.
    }
    Stream<Entry> openGaps =
        shared.missing().entrySet().stream()
            .filter(it -> !it.getKey().equals(self))
            .map(it -> new Entry(it.getKey(), SealedHistory.gap(now, it.getValue())));
    return new ClusterHistory(
        Stream.concat(all.stream(), openGaps).toList(),
        shared.fault().map(why -> "only the events of this host are shown: " + why));
  }

  private static List<Entry> interleaved(List<Entry> some, List<Entry> others) {
    List<Entry> all = new ArrayList<>();
    int next = 0;
    for (Entry entry : some) {
      while (next < others.size() && others.get(next).event.at().isBefore(entry.event.at())) {
        all.add(others.get(next++));
      }
      all.add(entry);
    }
    all.addAll(others.subList(next, others.size()));
    return all;
  }

  /** Returns the last events of a guest, and the gaps since the first of them. */
  ClusterHistory ofGuest(String guest) {
    List<Entry> found = new ArrayList<>();
    Optional<Instant> stopped = Optional.empty();
    for (Entry entry : withoutEchoes()) {
      DaemonEvent event = entry.event;
      boolean isKilled =
          event.is(EventName.HOLDER_KILLED)
              && ("guest " + guest).equals(event.facts().get("holder"));
      if (isKilled
          || entry.isGap()
          || (guest.equals(event.facts().get("guest")) && !event.isOfIncident())) {
        if (isKilled || event.is(EventName.GUEST_CRASHED)) {
          stopped = Optional.of(event.at());
        } else if (event.is(EventName.GUEST_RESTARTED)) {
          event = withDowntime(event, stopped);
          stopped = Optional.empty();
        }
        found.add(new Entry(entry.host, event));
      }
    }
    int first = found.size();
    for (int i = found.size() - 1, count = 0; i >= 0 && count < OF_GUEST; i--) {
      if (!found.get(i).isGap()) {
        first = i;
        count++;
      }
    }
    return new ClusterHistory(found.subList(first, found.size()), notice);
  }

  /**
   * Returns the entries without those that repeat what another host has just recorded. All hosts
   * see a host that dies, and their events would crowd out the others.
   */
  List<Entry> withoutEchoes() {
    Map<String, Entry> last = new HashMap<>();
    List<Entry> kept = new ArrayList<>();
    for (Entry entry : entries) {
      DaemonEvent event = entry.event;
      Entry before = event.isSeenByAllHosts() ? last.get(event.topic() + event.about()) : null;
      boolean isEcho =
          before != null
              && !before.host.equals(entry.host)
              && before.event.isEnd() == event.isEnd()
              && before.event.level() == event.level()
              && before.event.fact(DaemonEvent.STAGE).equals(event.fact(DaemonEvent.STAGE));
      if (!isEcho && !(event.isOfIncident() && !event.isUrgent())) {
        last.put(event.topic() + event.about(), entry);
        kept.add(entry);
      }
    }
    return kept;
  }

  /** Returns the entries that follow from an earlier entry: the first one of their incident. */
  Set<Entry> consequences() {
    Set<String> begun = new HashSet<>();
    Set<Entry> consequences = new HashSet<>();
    for (Entry entry : withoutEchoes()) {
      String incident = entry.event.fact(DaemonEvent.INCIDENT);
      if (entry.event.isOfIncident() && entry.event.isEnd()) {
        begun.remove(incident);
      } else if (!incident.isEmpty() && !entry.event.isOfIncident()) {
        boolean isCause = !entry.event.isEnd() && begun.add(incident);
        if (!isCause) {
          consequences.add(entry);
        }
      }
    }
    return consequences;
  }

  /** The host that restarts a guest knows its downtime only if it was lost with its host. */
  private static DaemonEvent withDowntime(DaemonEvent restart, Optional<Instant> stopped) {
    if (stopped.filter(restart.at()::isAfter).isEmpty()
        || restart.facts().containsKey("down_seconds")) {
      return restart;
    }
    long seconds = Duration.between(stopped.orElseThrow(), restart.at()).toSeconds();
    String message =
        "about %d s after its last recorded stop, %s".formatted(seconds, restart.message());
    return new DaemonEvent(
        restart.at(), EventName.GUEST_RESTARTED, restart.lockspace(), restart.facts(), message);
  }

  /** Returns the paragraph below the answer of {@code why}; empty if there is nothing to say. */
  public String paragraph() {
    StringBuilder text = new StringBuilder(entries.isEmpty() ? "" : "\nlast events:\n");
    for (Entry entry : entries) {
      String line =
          String.join(
              "  ", ClockTime.withDate(entry.event.at()), entry.host, entry.event.message());
      text.append(Printable.line(line)).append('\n');
    }
    return text + notice.map(it -> Printable.line(it) + "\n").orElse("");
  }
}
