// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.simulator.disk.SimDisk;
import dev.leasehold.simulator.disk.SimFile;
import java.lang.foreign.MemorySegment;
import java.util.HashMap;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.TreeSet;
import java.util.stream.Stream;

/** The truth about the hosts' renewals: when each has landed on the disk, and has succeeded. */
final class Heartbeats implements SimDisk.Monitor {
  /** The engine and the messages both round their times to whole seconds. */
  private static final long ROUNDING = 2 * World.SECOND;

  private final World world;

  /** When each host was told that a renewal had succeeded. */
  private final Map<FailoverHost, NavigableSet<Long>> renewals = new HashMap<>();

  /** When each delta lease has changed on the disk. A renewal that has failed may land too. */
  private final Map<Member, NavigableSet<Long>> landings = new HashMap<>();

  /** When each delta lease was first released, fenced, or replaced by another generation. */
  private final Map<Member, Long> overwrittenAt = new HashMap<>();

  /** The delta lease that the disk has now for each host id. */
  private final Map<Long, LeaderRecord> onDisk = new HashMap<>();

  Heartbeats(World world) {
    this.world = world;
  }

  @Override
  public void landed(SimFile file, int sector, byte[] before, byte[] after, int lane) {
    if (!file.originalName().endsWith(LeaseholdConfig.LOCKSPACE)) {
      return;
    }
    long hostId = sector + 1L;
    LeaderRecord lease = LeaderRecord.decode(MemorySegment.ofArray(after), 0);
    Member member = new Member(hostId, lease.ownerGeneration());
    LeaderRecord former = onDisk.put(hostId, lease);
    boolean isRenewal = !lease.isFree() && !isFenced(lease);
    if (former != null && (!isRenewal || former.ownerGeneration() != member.generation())) {
      overwrittenAt.putIfAbsent(new Member(hostId, former.ownerGeneration()), now());
    }
    if (isRenewal) {
      landingsOf(member).add(now());
    }
  }

  private static boolean isFenced(LeaderRecord lease) {
    return HostNames.fencer(lease.resourceName()).isPresent();
  }

  void hasRenewed(FailoverHost host) {
    renewalsOf(host).add(now());
  }

  boolean hasRenewedSince(FailoverHost host, long since) {
    return renewalsOf(host).ceiling(since) != null;
  }

  /** Whether a host's delta lease has changed since a time. */
  boolean hasLanded(FailoverHost host, long since) {
    return landings.entrySet().stream()
        .anyMatch(
            it -> it.getKey().hostId() == host.hostId() && it.getValue().ceiling(since) != null);
  }

  /** Whether a host's delta lease has changed since a time, although no renewal has succeeded. */
  boolean hasOnlyLateRenewal(FailoverHost host, long since) {
    return !hasRenewedSince(host, since) && hasLanded(host, since);
  }

  /** Whether a host has been overdue with a renewal at any time since another time. */
  boolean hasMissedRenewal(FailoverHost host, long since) {
    return hasGap(host, since, now(), overdue());
  }

  private long overdue() {
    return 3 * world.settings().timing().io().toNanos();
  }

  /** Whether two renewals of a host were more than {@code overdue} apart between two times. */
  private boolean hasGap(FailoverHost host, long since, long until, long overdue) {
    long next = Optional.ofNullable(renewalsOf(host).ceiling(until)).orElse(now());
    for (long at : renewalsOf(host).headSet(until, false).descendingSet()) {
      if (next - at > overdue || at < since) {
        return next - at > overdue;
      }
      next = at;
    }
    return true;
  }

  /** Whether the fencing of an earlier generation has replaced a member's delta lease. */
  boolean isReplacedByOlderFence(Member member) {
    LeaderRecord lease = onDisk.get(member.hostId());
    return lease != null && lease.ownerGeneration() < member.generation() && isFenced(lease);
  }

  /** Returns when a member's last heartbeat has landed. */
  Optional<Long> last(Member member) {
    return Optional.ofNullable(landingsOf(member).floor(now()));
  }

  /**
   * Whether a time is right for a member's last heartbeat. An observer reads the heartbeats only
   * with its own renewals, so it may date one as late as its next renewal, but never too early.
   *
   * @param knownUntil the observer need not have seen a heartbeat after this time
   */
  boolean isLast(long told, Member member, long knownUntil, FailoverHost observer) {
    // An observer cannot see a heartbeat that is overwritten between two of its reads.
    long until = Math.min(knownUntil, overwrittenAt.getOrDefault(member, Long.MAX_VALUE) - pause());
    NavigableSet<Long> all = landingsOf(member);
    long first = Optional.ofNullable(all.floor(until)).orElse(Long.MIN_VALUE);
    return all.tailSet(first).stream()
        .anyMatch(at -> told >= at - ROUNDING && told <= seenBy(observer, at) + ROUNDING);
  }

  /** Returns when an observer has read a heartbeat, or would have without a fault of its own. */
  private long seenBy(FailoverHost observer, long landed) {
    Long renewal = renewalsOf(observer).ceiling(landed + renewalTime());
    return Math.min(landed + pause(), renewal == null ? now() : renewal);
  }

  /**
   * Whether an observer has missed renewals between a member's heartbeat and a told time. That
   * heartbeat is the last one, or the last before that time, because a hung renewal may land later.
   */
  boolean isGapBetween(long told, Member member, FailoverHost observer) {
    long overdue = Math.min(overdue(), pause());
    return Stream.of(told, now())
        .flatMap(time -> Stream.ofNullable(landingsOf(member).floor(time)))
        .anyMatch(real -> hasGap(observer, Math.min(told, real), Math.max(told, real), overdue));
  }

  /** How long the read and the write of a renewal take. */
  private long renewalTime() {
    return 2 * world.faults().latency() + World.SECOND;
  }

  /** The longest time between two reads of an observer that misses no renewal. */
  private long pause() {
    return world.settings().timing().renewal().toNanos() + renewalTime();
  }

  private NavigableSet<Long> landingsOf(Member member) {
    return landings.computeIfAbsent(member, _ -> new TreeSet<>());
  }

  private NavigableSet<Long> renewalsOf(FailoverHost host) {
    return renewals.computeIfAbsent(host, _ -> new TreeSet<>());
  }

  private long now() {
    return world.scheduler().now();
  }
}
