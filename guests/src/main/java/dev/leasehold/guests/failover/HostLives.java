// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceOnDisk;
import dev.leasehold.guests.failover.Restarter.Life;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Tells the {@link Restarter} what the engine knows of the hosts and the leases of one store. The
 * daemon and the simulator both use this class, so it does all I/O through the engine. Thread-safe.
 */
public final class HostLives {
  private final LeaseManager manager;
  private final Clock clock;
  private final StoreAddress store;
  private final Name lockspace;
  private final int ioTimeout;

  /** When each host was last known to be alive. */
  private final RecentMembers<Instant> lastHeartbeat = new RecentMembers<>();

  /** When the disks of unresponsive hosts become free, by the boot-time clock. */
  private final RecentMembers<Long> freeAt = new RecentMembers<>();

  /**
   * Watches the hosts of a store, whenever the engine has joined it.
   *
   * @param ioTimeout the io timeout in seconds that is assumed for a host whose record has none
   */
  public HostLives(LeaseManager manager, Clock clock, StoreAddress store, int ioTimeout) {
    this.manager = manager;
    this.clock = clock;
    this.store = store;
    this.ioTimeout = ioTimeout;
    this.lockspace = Name.of(store.lockspace());
  }

  /** The host id and generation of this host; empty unless its delta lease is valid. */
  public Optional<Member> member() {
    try {
      manager.lockspaces().ensureValid(lockspace);
      return manager
          .lockspaces()
          .find(lockspace)
          .filter(space -> !space.missing())
          .map(space -> new Member(space.spec().hostId(), space.generation()));
    } catch (LeaseException e) {
      return Optional.empty();
    }
  }

  /**
   * The state of all hosts; empty unless this host's delta lease is valid. Reads the delta leases
   * of the hosts that have missed a renewal.
   */
  public Optional<Restarter.Cluster> cluster() {
    Optional<Member> me = member();
    if (me.isEmpty()) {
      return Optional.empty();
    }
    try {
      Map<Member, Life> all = new HashMap<>();
      for (HostView host : manager.lockspaces().hostStatus(lockspace)) {
        if (host.hostId() != me.get().hostId()) {
          Member member = new Member(host.hostId(), host.generation());
          all.put(member, life(member, host));
        }
      }
      all.put(me.get(), Life.LIVES);
      lastHeartbeat.put(me.get(), clock.wallTime());
      return Optional.of(new Restarter.Cluster(me.get(), all));
    } catch (LeaseException e) {
      return Optional.empty(); // The lockspace was left meanwhile.
    }
  }

  private Life life(Member member, HostView host) {
    long begun = clock.bootNanos();
    Heartbeat heartbeat = Heartbeat.of(host, ioTimeout, begun);
    Liveness liveness = heartbeat.liveness();
    if (liveness == Liveness.ALIVE) {
      lastHeartbeat.put(member, clock.wallTime().minus(heartbeat.age()));
    }
    return switch (liveness) {
      case ALIVE, UNKNOWN -> Life.LIVES;
      // In the format of sanlock 3, a fenced host's record is a released record with the name of
      // the host that fenced it.
      case LEFT -> HostNames.fencer(host.ownerName()).isPresent() ? Life.OFF : Life.LEFT;
      case FENCED -> Life.OFF;
      case LATE, UNRESPONSIVE, DEAD -> {
        Duration deadAfter = heartbeat.deadAfter().orElse(heartbeat.timing().hostDead(0));
        freeAt.put(member, begun + deadAfter.minus(heartbeat.age()).toNanos());
        yield host.state() == HostState.DEAD ? Life.DEAD : confirmed(host, liveness);
      }
    };
  }

  /**
   * Reads a host's delta lease now, and returns the host's state. This host's next renewal would
   * show that state up to two io timeouts later.
   */
  private Life confirmed(HostView host, Liveness ifUnchanged) {
    try {
      LockspaceOnDisk record =
          manager
              .lockspaces()
              .readLockspace(store.lockspacePath(), 0, host.hostId(), Optional.of(lockspace));
      if (record.generation() != host.generation()) {
        return Life.UNRESPONSIVE;
      }
      if (record.timestamp() == 0) {
        return Life.LEFT;
      }
      return record.timestamp() == host.timestamp() && ifUnchanged == Liveness.DEAD
          ? Life.DEAD
          : Life.UNRESPONSIVE;
    } catch (LeaseException e) {
      return Life.UNRESPONSIVE;
    }
  }

  /** When {@link #cluster} last knew a host to be alive; empty if it never did. */
  public Optional<Instant> lastHeartbeat(Member host) {
    return lastHeartbeat.find(host);
  }

  /** When the leases of an unresponsive host expire, in nanoseconds of the boot-time clock. */
  public Optional<Long> freeAt(Member host) {
    return freeAt.find(host);
  }

  /** Reads the leader record of a lease of this store; empty if it was removed or has moved. */
  public Optional<Restarter.Leader> leader(String lease) throws IOException {
    return read(() -> Restarter.Leader.of(manager.leases().readResource(store.lease(lease))));
  }

  /** See {@link Restarter.Site#wholeLease}. */
  public Optional<Restarter.LeaseState> wholeLease(String lease) throws IOException {
    return read(() -> Restarter.LeaseState.of(manager.leases().readOwners(store.lease(lease))));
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
}
