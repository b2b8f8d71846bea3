// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static dev.leasehold.cluster.config.StoreAddress.LOCKSPACE;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceOnDisk;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * Says what the engine knows of the hosts and the leases of the lease store. It does all I/O
 * through the engine. Thread-safe.
 */
public final class StoreWatch {
  private final LeaseManager manager;
  private final Clock clock;
  private final StoreAddress store;
  private final int ioTimeout;

  /** When each host was last known to be alive. */
  private final RecentMembers<Instant> lastHeartbeat = new RecentMembers<>();

  /** When the disks of unresponsive hosts become free, by the boot-time clock. */
  private final RecentMembers<Long> freeAt = new RecentMembers<>();

  /** When each host was last found dead, by the boot-time clock. */
  private final RecentMembers<Long> foundDeadAt = new RecentMembers<>();

  /** When the hosts were last looked at, by the boot-time clock. */
  private volatile long watchedAt;

  private volatile Optional<Long> doubtsUntil = Optional.empty();

  /**
   * Watches the store that an engine joins. A daemon uses {@link Cluster#watch} instead.
   *
   * @param ioTimeout the io timeout in seconds that is assumed for a host whose record has none
   */
  public StoreWatch(LeaseManager manager, Clock clock, StoreAddress store, int ioTimeout) {
    this.manager = manager;
    this.clock = clock;
    this.store = store;
    this.ioTimeout = ioTimeout;
  }

  /** Returns the host id and generation of this host; empty unless its delta lease is valid. */
  public Optional<Member> member() {
    try {
      manager.lockspaces().ensureValid(LOCKSPACE);
      return manager
          .lockspaces()
          .find(LOCKSPACE)
          .filter(space -> !space.missing())
          .map(space -> new Member(space.spec().hostId(), space.generation()));
    } catch (LeaseException e) {
      return Optional.empty();
    }
  }

  /** Whether this host has lost the store, or has failed to renew its lease there. */
  public boolean isUnavailable() {
    return member().isEmpty()
        || manager.lockspaces().find(LOCKSPACE).flatMap(LockspaceView::lastResult).isPresent();
  }

  /** Whether this host keeps its leases through an outage of the storage now. */
  public boolean isInOutage() {
    return manager.lockspaces().find(LOCKSPACE).filter(LockspaceView::survivesOutage).isPresent();
  }

  /**
   * Whether a missing heartbeat may be due to an outage of the storage for all hosts. That is so
   * until the other hosts have had the time to renew after this host's own outage.
   */
  public boolean doubtsHeartbeats() {
    long now = clock.bootNanos();
    if (isInOutage()) {
      doubtsUntil = Optional.of(now + Timing.maxPause(ioTimeout).toNanos());
    }
    return doubtsUntil.filter(until -> now - until < 0).isPresent();
  }

  /**
   * Extends a time limit by what a series of reads or writes takes on the store now. Storage that
   * does not answer at all extends nothing. Does not block.
   */
  public Duration extended(Duration limit, int transfers) {
    return limit.plus(manager.lockspaces().latency(LOCKSPACE).multipliedBy(transfers));
  }

  /** Returns the leases that the processes of this host hold or wait for. Does not block. */
  public List<LeaseSnapshot> ownLeases() {
    return manager.leases().snapshot().leases();
  }

  /**
   * Returns the names of the exclusive leases that this host holds for a command, or for another
   * guest than the given one. Does not block.
   */
  public Set<String> leasesOfOtherHolders(UUID guest) {
    ResourceSnapshot now = manager.leases().snapshot();
    Set<HolderId> others =
        now.holders().stream()
            .filter(it -> !it.label().guestUuid().equals(Optional.of(guest)))
            .map(HolderSnapshot::id)
            .collect(Collectors.toSet());
    return now.leases().stream()
        .filter(it -> it.mode() == HoldMode.EXCLUSIVE && it.granted())
        .filter(it -> it.holders().stream().anyMatch(share -> others.contains(share.holder())))
        .map(it -> it.where().id().resource().toString())
        .collect(Collectors.toSet());
  }

  /**
   * Returns the liveness of all hosts; empty unless this host's delta lease is valid. Reads the
   * delta leases of the hosts that have missed a renewal.
   */
  public Optional<MembershipView> membership() {
    Optional<Member> me = member();
    if (me.isEmpty()) {
      return Optional.empty();
    }
    try {
      Map<Member, Liveness> all = new HashMap<>();
      List<Name> ownerNames = new ArrayList<>();
      for (HostView host : manager.lockspaces().hostStatus(LOCKSPACE)) {
        if (host.state() != HostState.FREE) {
          ownerNames.add(host.ownerName());
        }
        if (host.hostId() != me.get().hostId()) {
          Member member = host.member();
          Liveness liveness = liveness(member, host);
          if (liveness == Liveness.DEAD) {
            foundDeadAt.put(member, clock.bootNanos());
          }
          // No lease can be acquired on split storage, so no failover is to begin.
          boolean waits = host.respite().isSplit() && liveness.hasMissedRenewal();
          all.put(member, waits ? Liveness.UNRESPONSIVE : liveness);
        }
      }
      all.put(me.get(), Liveness.ALIVE);
      lastHeartbeat.put(me.get(), clock.wallTime());
      watchedAt = clock.bootNanos();
      return Optional.of(new MembershipView(me.get(), all, ownerNames));
    } catch (LeaseException e) {
      return Optional.empty(); // The lockspace was left meanwhile.
    }
  }

  /** Returns the hosts that this host's last renewal has found live. Does not block. */
  public List<Member> liveMembers() {
    return manager.lockspaces().hostsIfKnown(LOCKSPACE).stream()
        .filter(it -> Heartbeat.of(it, ioTimeout, clock.bootNanos()).liveness().isLive())
        .map(HostView::member)
        .toList();
  }

  private Liveness liveness(Member member, HostView host) {
    long begun = clock.bootNanos();
    Heartbeat heartbeat = Heartbeat.of(host, ioTimeout, begun);
    Liveness liveness = heartbeat.liveness();
    Instant seenAt = clock.wallTime().minus(heartbeat.age());
    // The engine may have seen further renewals of a host since this method last found it alive,
    // so the noted heartbeat is updated for a missing host too. That needs a renewal that was
    // really seen, because after a rejoin the age counts from the engine's first read.
    boolean isNewerThanNoted =
        heartbeat.wasSeen()
            && (liveness == Liveness.LATE
                || liveness == Liveness.UNRESPONSIVE
                || liveness == Liveness.DEAD)
            && lastHeartbeat
                .find(member)
                .filter(it -> it.plus(heartbeat.timing().io()).isBefore(seenAt))
                .isPresent();
    if (liveness == Liveness.ALIVE || isNewerThanNoted) {
      lastHeartbeat.put(member, seenAt);
    } else if (liveness == Liveness.LEFT
        && begun - heartbeat.age().toNanos() - watchedAt > renewalInterval().toNanos()) {
      // The release has overwritten renewals that only the engine may have seen, so the noted
      // heartbeat may not be the last one.
      lastHeartbeat.remove(member);
    }
    if (liveness.isLive() && manager.outages().isSilent(LOCKSPACE, member)) {
      // A host that had only lost the network would have renewed its lease at once.
      liveness = Liveness.LATE;
    }
    return switch (liveness) {
      case ALIVE, UNKNOWN, FENCED, REPLACED -> liveness;
      // In the format of sanlock 3, a fenced host's record is a released record with the name of
      // the host that fenced it.
      case LEFT -> HostNames.fencer(host.ownerName()).isPresent() ? Liveness.FENCED : liveness;
      case LATE, UNRESPONSIVE, DEAD -> {
        Duration deadAfter = heartbeat.deadAfter().orElse(heartbeat.timing().hostDead(0));
        freeAt.put(member, begun + deadAfter.minus(heartbeat.age()).toNanos());
        yield host.state() == HostState.DEAD ? Liveness.DEAD : confirmed(host, liveness);
      }
    };
  }

  /**
   * Reads a host's delta lease now, and returns the host's liveness. Without this read, a change
   * would be seen only at this host's next renewal, up to two io timeouts later.
   */
  private Liveness confirmed(HostView host, Liveness ifUnchanged) {
    Liveness unconfirmed = ifUnchanged == Liveness.DEAD ? Liveness.UNRESPONSIVE : ifUnchanged;
    Liveness byLastRenewal =
        Heartbeat.isFoundUnresponsive(host, ioTimeout) ? Liveness.UNRESPONSIVE : Liveness.LATE;
    try {
      LockspaceOnDisk record =
          manager
              .lockspaces()
              .readLockspace(store.lockspacePath(), 0, host.hostId(), Optional.of(LOCKSPACE));
      if (record.generation() != host.generation()) {
        return unconfirmed;
      }
      if (record.isFenced()) {
        return Liveness.FENCED;
      }
      if (record.timestamp() == 0) {
        return Liveness.LEFT;
      }
      // On slow storage, a renewal of the other host and one of ours can together outlast the time
      // after which a host is unresponsive.
      return record.timestamp() == host.timestamp() ? ifUnchanged : byLastRenewal;
    } catch (LeaseException e) {
      // This host may have lost the storage, which says nothing about the other host.
      return byLastRenewal;
    }
  }

  /**
   * Whether a host was found dead so recently that its present heartbeat proves nothing. That may
   * be a single renewal that has hung since before its death.
   */
  public boolean wasJustFoundDead(Member host) {
    long pause = Timing.maxPause(ioTimeout).toNanos();
    return foundDeadAt.find(host).filter(at -> clock.bootNanos() - at < pause).isPresent();
  }

  /** Returns when a host was last known to be alive; empty if it never was. */
  public Optional<Instant> lastHeartbeat(Member host) {
    return lastHeartbeat.find(host);
  }

  /** Returns when the leases of an unresponsive host expire, by the boot-time clock. */
  public Optional<Long> freeAt(Member host) {
    return freeAt.find(host);
  }

  /** Reads a lease with its ballots; empty if it was removed, or belongs to another lockspace. */
  public Optional<LeaseVersion.WithBallot> wholeLease(String lease) throws IOException {
    return read(() -> LeaseVersion.WithBallot.of(manager.leases().readOwners(store.lease(lease))));
  }

  /** Reads which guest has run last on the disk of a lease; empty if the lease does not say. */
  public Optional<LastWriter> lastWriter(String lease) throws IOException {
    return read(() -> manager.leases().lastWriter(store.lease(lease)));
  }

  /** Reads the notes of a lease's last exclusive holder, and of its last shared holders. */
  public List<HolderNote> notes(String lease) throws IOException {
    return read(() -> Optional.of(manager.leases().notes(store.lease(lease)))).orElse(List.of());
  }

  /**
   * Returns for how long a host had been up at its last renewal, whose timestamp counts from its
   * boot.
   */
  public Optional<Duration> uptime(Member host) {
    return manager.lockspaces().hostsIfKnown(LOCKSPACE).stream()
        .filter(it -> it.member().equals(host))
        .map(it -> Duration.ofSeconds(it.timestamp()))
        .findFirst();
  }

  @FunctionalInterface
  private interface LeaseRead<T> {
    Optional<T> get() throws LeaseException;
  }

  private static <T> Optional<T> read(LeaseRead<T> read) throws IOException {
    try {
      return read.get();
    } catch (LeaseException e) {
      if (e.code() == ErrorCode.ENOENT || e.code() == ErrorCode.LEADER_LOCKSPACE) {
        return Optional.empty();
      }
      throw new IOException("a lease of it cannot be read: " + e.detail(), e);
    }
  }

  /**
   * Returns the time between two renewals, at each of which this host reads the other heartbeats.
   */
  public Duration renewalInterval() {
    return new Timing(ioTimeout, Timing.DEFAULT.watchdogFire()).renewal();
  }
}
