// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.ReceivedEvent;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.lease.HostSighting;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.DeltaSector;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * What has been seen of the hosts of one lockspace (docs/spec/algorithms.md 4.4), updated only from
 * complete reads of the area. Times are boot-time nanoseconds. Thread-safe.
 */
final class HostStatusTable {

  /**
   * The result of one read of the area.
   *
   * @param events the events for this host
   * @param examine whether another host has requested a lease of ours
   * @param changed hosts whose state has changed since the previous read
   * @param missed time that our clocks have not counted since about the previous read, see {@link
   *     PauseDetector}
   */
  record ScanResult(
      List<ReceivedEvent> events, boolean examine, List<HostView> changed, Duration missed) {}

  private final Geometry geometry;
  private final Name lockspace;
  private final long ownHostId;
  private final Timing timing;
  private final long requestIntervalNanos;
  private final NavigableMap<Long, HostEntry> hosts = new TreeMap<>();

  /** The records of other hosts as the previous process last saw them. */
  private final List<Resumption.Seen> noted;

  private Optional<LockspaceIdentity> identity = Optional.empty();
  private boolean scanned;
  private long firstCheck;
  private long lastCheck;
  private long lastScanStarted;
  private long missedNanos;

  /**
   * @param requestIntervalNanos how long after an accepted request of a host another one is
   *     accepted
   * @param noted the records that the previous process last saw; for an unchanged record, the time
   *     without a renewal counts from then
   */
  HostStatusTable(
      Geometry geometry,
      Name lockspace,
      long ownHostId,
      Timing timing,
      long requestIntervalNanos,
      List<Resumption.Seen> noted) {
    this.noted = noted;
    this.geometry = geometry;
    this.lockspace = lockspace;
    this.ownHostId = ownHostId;
    this.timing = timing;
    this.requestIntervalNanos = requestIntervalNanos;
  }

  /**
   * Evaluates a complete read of the area. No copy of the area is kept, because whoever can write
   * it could fill 8 MiB in each lockspace.
   *
   * @param started the time before the read: what the read does not show had not happened by then
   * @param ended the time after the read: what the read shows had happened by then
   */
  synchronized ScanResult scan(MemorySegment area, long started, long ended) {
    OptionalLong previousScan = lastScanStarted();
    long missed = 0;
    if (!scanned) {
      firstCheck = ended;
    }
    lastCheck = ended;
    lastScanStarted = started;
    List<ReceivedEvent> events = new ArrayList<>();
    boolean examine = false;
    for (long host = 1; host <= geometry.maxHosts(); host = nextToDecode(area, host)) {
      DeltaSector sector = DeltaSector.decode(area, geometry.deltaOffset(host));
      HostEntry entry = hosts.computeIfAbsent(host, HostEntry::new);
      boolean changed = entry.seen(sector.leader(), lockspace, ended);
      if (host != ownHostId) {
        missed = Math.max(missed, entry.missedTime(sector.leader(), previousScan, ended));
      }
      if (changed) {
        if (entry.addresses(sector, ownHostId)) {
          entry.event(sector, ownHostId).ifPresent(events::add);
          examine |= entry.acceptRequest(ended, requestIntervalNanos);
        }
      } else if (!entry.everUsed() && entry.trusted()) {
        hosts.remove(host); // Most records of an area were never used, and are not worth keeping.
      }
    }
    if (!scanned) {
      noted.forEach(seen ->
          Optional.ofNullable(hosts.get(seen.hostId())).ifPresent(host -> host.resume(seen)));
    }
    identity = LockspaceIdentity.decode(area, geometry.identityOffset());
    scanned = true;
    missedNanos += missed;
    return new ScanResult(events, examine, changes(ended), Duration.ofNanos(missed));
  }

  /**
   * Returns the next host id whose record must be decoded. After a sector that was never used, it
   * skips all following sectors with the same bytes, but no host that has an entry.
   */
  private long nextToDecode(MemorySegment area, long host) {
    if (hosts.containsKey(host)) {
      return host + 1;
    }
    long known = Objects.requireNonNullElse(hosts.higherKey(host), geometry.maxHosts() + 1L);
    int size = geometry.sectorSize();
    long from = geometry.deltaOffset(host);
    long to = geometry.deltaOffset(known - 1);
    long differs = MemorySegment.mismatch(area, from, to, area, from + size, to + size);
    return differs < 0 ? known : host + 1 + differs / size;
  }

  /** Time that our clocks have not counted since the first read, see {@link PauseDetector}. */
  synchronized Duration missed() {
    return Duration.ofNanos(missedNanos);
  }

  /** The records seen of all hosts, for the next process. */
  synchronized List<Resumption.Seen> seen() {
    return hosts.values().stream().flatMap(host -> host.seen().stream()).toList();
  }

  private List<HostView> changes(long now) {
    List<HostView> changes = new ArrayList<>();
    for (HostEntry host : hosts.values()) {
      if (host.markReported(state(host, now))) {
        changes.add(view(host, now));
      }
    }
    return changes;
  }

  /** The lockspace's identity; empty if it had none at the last read. */
  synchronized Optional<LockspaceIdentity> identity() {
    return identity;
  }

  Geometry geometry() {
    return geometry;
  }

  /** When the last complete read of the area began; empty before the first read. */
  synchronized OptionalLong lastScanStarted() {
    return scanned ? OptionalLong.of(lastScanStarted) : OptionalLong.empty();
  }

  /** Whether the area has been read yet. */
  synchronized boolean hasScanned() {
    return scanned;
  }

  /**
   * The state of a host for the lease algorithms; empty while nothing reliable is known about that
   * host.
   */
  synchronized Optional<HostSighting> sighting(long hostId) {
    if (!scanned || !geometry.isHostId(hostId)) {
      return Optional.empty();
    }
    HostEntry entry = entry(hostId);
    // A record that cannot be trusted must not be mistaken for that of a host that left.
    return entry.trusted() ? Optional.of(entry.sighting(firstCheck, lastCheck)) : Optional.empty();
  }

  /** The last generation seen of a host, 0 if none. */
  synchronized long generation(long hostId) {
    return entry(hostId).record().ownerGeneration();
  }

  /** The highest id whose record is not as the lockspace was formatted; 0 if there is none. */
  synchronized long highestUsed() {
    return hosts.isEmpty() ? 0 : hosts.lastKey();
  }

  /** Every host whose record was ever used, by rising id. */
  List<HostView> views(long now) {
    return firstViews(now, _ -> true, Integer.MAX_VALUE);
  }

  /**
   * The first hosts of {@link #views} that pass a test. This is much cheaper than all views if the
   * lockspace has thousands of hosts, and others wait for this table's lock meanwhile.
   */
  synchronized List<HostView> firstViews(long now, Predicate<HostView> test, int max) {
    return hosts.values().stream()
        .filter(HostEntry::everUsed)
        .map(host -> view(host, now))
        .filter(test)
        .limit(max)
        .toList();
  }

  /** The view of one host, even if it was never seen. */
  synchronized HostView view(long hostId, long now) {
    return view(entry(hostId), now);
  }

  private HostEntry entry(long hostId) {
    return hosts.getOrDefault(hostId, HostEntry.neverUsed(hostId));
  }

  private HostView view(HostEntry host, long now) {
    return host.view(
        seconds(firstCheck),
        seconds(lastCheck),
        state(host, now),
        timing.expectedOf(host.hostId()).watchdogFire(),
        respite(host, now));
  }

  private Respite respite(HostEntry host, long now) {
    long last = host.lastLive().orElse(firstCheck);
    long usualEnd =
        last + Duration.ofSeconds(8L * timing.orOwn(host.record().ioTimeout())).toNanos();
    long promisedUntil = timing.promises().promisedUntil(host.hostId(), host.record());
    return new Respite(
        Duration.ofNanos(unresponsiveSince(host, last) - last),
        Duration.ofNanos(promisedUntil > Math.max(usualEnd, now) ? promisedUntil - now : 0),
        timing.promises().spares(host.hostId(), host.record(), usualEnd),
        timing.promises().isStorageSplit());
  }

  private long unresponsiveSince(HostEntry host, long lastLive) {
    return timing.unresponsiveSince(
        host.hostId(), host.newestGeneration(), host.record(), lastLive);
  }

  static long seconds(long nanos) {
    return Duration.ofNanos(nanos).toSeconds();
  }

  /**
   * The state of a host. This differs from docs/spec/algorithms.md 4.4 in one point: DEAD needs a
   * read of the area after the timeout that still found no renewal. Without such a read, as when
   * our own storage hangs or this host was suspended, the state stays FAIL.
   */
  private HostState state(HostEntry host, long now) {
    if (host.free()) {
      return HostState.FREE;
    }
    if (host.record().hasFlag(LeaderRecord.DECLARED_DEAD) && host.trusted()) {
      return HostState.DEAD;
    }
    if (host.record().ownerId() == ownHostId) {
      return HostState.LIVE;
    }
    long last = host.lastLive().orElse(firstCheck);
    int ioTimeout = timing.orOwn(host.record().ioTimeout());
    long since = unresponsiveSince(host, last);
    if (now - Math.min(last, since) <= Duration.ofSeconds(8L * ioTimeout).toNanos()) {
      return last == firstCheck ? HostState.UNKNOWN : HostState.LIVE;
    }
    boolean dead =
        host.trusted()
            && !host.record().hasFlag(LeaderRecord.NO_TIMEOUT)
            && timing
                .provenOf(host.hostId(), since, ioTimeout)
                .isDead(since, lastScanStarted, ioTimeout);
    return dead ? HostState.DEAD : HostState.FAIL;
  }
}
