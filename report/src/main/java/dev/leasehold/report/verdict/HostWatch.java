// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.console.area.LockspaceImage.Slot;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSighting;
import dev.leasehold.report.verdict.HostAge.Known;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Follows the hosts of a lockspace by polling: a live host changes its record a little more than
 * every two io timeouts (docs/spec/algorithms.md 2.3). One poll is enough for the {@code leasehold
 * run} processes and the daemon of this machine, whose timestamps are of this machine's clock, and
 * for hosts that the daemon has watched. Not thread-safe.
 */
public final class HostWatch {
  private final Clock clock;
  private final Map<Long, Seen> seen = new HashMap<>();

  /** A record, and since when it is known to be unchanged. */
  private record Seen(LeaderRecord record, long sinceNanos, Known known) {}

  /** Creates a watch that has seen no record yet. */
  public HostWatch(Clock clock) {
    this.clock = clock;
  }

  /**
   * Judges one host by its current record.
   *
   * @param isOwn whether a run or the daemon of this machine has written the record in this boot
   * @param daemon the daemon's report, if it has joined the lockspace
   * @param fireTimeout this host's watchdog timeout (W) in seconds; if the daemon assumes a longer
   *     timeout for the other host, that timeout counts instead
   */
  public SeenHost evaluate(
      Slot slot, boolean isOwn, Optional<DaemonReport> daemon, int fireTimeout) {
    Seen now = seen.merge(slot.hostId(), first(slot, daemon), this::follow);
    Instant wallTime = clock.wallTime();
    Duration unchanged =
        isOwn
            ? Duration.ofSeconds(clock.monotonicSeconds() - slot.record().timestamp())
            : Duration.ofNanos(clock.bootNanos() - now.sinceNanos());
    Optional<DaemonSighting> sighting =
        daemon
            .map(facts -> facts.hosts().get(slot.hostId()))
            .filter(it -> it.generation() == slot.record().ownerGeneration());
    int published =
        sighting.map(DaemonSighting::fireTimeout).orElse(HostRecord.UNPUBLISHED_FIRE_TIMEOUT);
    // Only the daemon knows whether this host has promised to wait for that host in an outage.
    Duration respite =
        sighting
            .filter(_ -> !isOwn)
            .map(DaemonSighting::respite)
            .orElseGet(() -> Heartbeat.respiteOf(slot.record()));
    Known known = isOwn ? Known.EXACTLY : now.known();
    boolean isSplit = daemon.filter(DaemonReport::isStorageSplit).isPresent();
    Heartbeat.Mark mark = Heartbeat.Mark.of(slot.record(), isSplit);
    int ioTimeout = slot.record().ioTimeout();
    int assumed = Math.max(fireTimeout, published);
    return SeenHost.of(
        slot, HostAge.of(mark, unchanged, known, ioTimeout, assumed, respite, wallTime));
  }

  private Seen follow(Seen before, Seen now) {
    return before.record().equals(now.record())
        ? before
        : new Seen(now.record(), clock.bootNanos(), Known.EXACTLY);
  }

  /**
   * The first sighting of a record. It uses what the daemon has seen, which saves watching the
   * host.
   */
  private Seen first(Slot slot, Optional<DaemonReport> daemon) {
    LeaderRecord record = slot.record();
    long now = clock.bootNanos();
    DaemonSighting last = daemon.map(facts -> facts.hosts().get(slot.hostId())).orElse(null);
    if (last == null) {
      return new Seen(record, now, Known.AT_LEAST);
    }
    long asked = daemon.orElseThrow().askedNanos();
    if (last.generation() == record.ownerGeneration() && last.timestamp() == record.timestamp()) {
      Known known = last.changing() ? Known.SEEN : Known.AT_LEAST;
      // The daemon counts from the end of the second in which it saw the change (Heartbeat.of).
      long second = Duration.ofNanos(asked).toSeconds() - last.changedAgo().toSeconds();
      return new Seen(record, Duration.ofSeconds(second + 1).toNanos(), known);
    }
    // The host renewed after the daemon's last read. If that read is old, the renewal may be too.
    Duration since = Duration.ofNanos(now - asked).plus(last.readAgo());
    boolean isNew = since.compareTo(Timing.maxPause(record.ioTimeout())) <= 0;
    return new Seen(record, now, isNew ? Known.SEEN : Known.AT_LEAST);
  }
}
