// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static dev.leasehold.cluster.config.StoreAddress.LOCKSPACE;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.port.Tasks;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Drives the {@link HostRegistry} of a member that is no daemon: a {@code leasehold run}, a program
 * with the library, or another command that joins a store by itself. Such a member publishes its
 * fire timeout and obeys those of the other members, as a daemon does
 * (docs/decisions/0082-hosts-publish-their-times.md). Thread-safe.
 */
public final class RunPublisher implements AutoCloseable {

  /**
   * The pause between two reads of the records while all members renew. The records matter only for
   * an unresponsive member, and hundreds of runs would otherwise load the storage.
   */
  private static final Duration QUIET_POLL = Duration.ofMinutes(1);

  private final LeaseManager manager;
  private final HostSystem host;
  private final LeaseStore store;
  private final HostRegistry registry;
  private final BoundedCalls calls;
  private final Tasks.Signal closed;
  private volatile OptionalInt clusterFireTimeout = OptionalInt.empty();

  /**
   * Makes an engine obey the fire timeouts in a store's records. Call this before it joins the
   * store.
   */
  public RunPublisher(LeaseManager manager, HostSystem host, Tasks tasks, StoreAddress address) {
    this.manager = manager;
    this.host = host;
    this.store = LeaseStore.at(host, address);
    this.registry = new HostRegistry(manager, host, store, () -> clusterFireTimeout);
    this.calls = host.calls(ClusterServices.CALL, 1);
    this.closed = tasks.newSignal();
    manager.lockspaces().waitBy(LOCKSPACE, address.lockspacePath(), registry);
    tasks.start("host records in " + store.path(), this::keepRecords);
  }

  /**
   * Publishes this member's fire timeout. Call this after the join, and before a lease is acquired.
   *
   * @return a warning, if the record of some member cannot be read
   * @throws LeaseFailure if the storage hangs; or if the record cannot be written, and other
   *     members would then wait less than this member's fire timeout
   */
  public Optional<String> publish(LockspaceView member) throws LeaseFailure {
    refresh(Optional.empty());
    Optional<String> unreadable = registry.fault();
    registry.requirePublished(member);
    return unreadable;
  }

  private void keepRecords() {
    Duration poll = ClusterServices.poll(manager.config().ioTimeout());
    long dueAt = host.clock().bootNanos() + QUIET_POLL.toNanos();
    while (!closed.await(0, poll)) {
      long now = host.clock().bootNanos();
      Optional<LockspaceView> member = manager.lockspaces().find(LOCKSPACE);
      if (now - dueAt >= 0 || member.isEmpty() || isAnyUnresponsive()) {
        dueAt = now + QUIET_POLL.toNanos();
        refresh(member.filter(it -> !it.dead() && !it.missing() && it.lastResult().isEmpty()));
      }
    }
  }

  private boolean isAnyUnresponsive() {
    return registry.seenHosts().stream()
        .anyMatch(it -> it.state() == HostState.FAIL || it.state() == HostState.DEAD);
  }

  private void refresh(Optional<LockspaceView> member) {
    try {
      clusterFireTimeout = calls.get(store.path(), this::readClusterFireTimeout);
      registry.refresh(member.filter(_ -> closed.version() == 0));
    } catch (LeaseFailure e) {
      // Storage that hangs is reported by the renewals.
    }
  }

  /**
   * Reads the timeout without a check of the seal, because most users cannot read the cluster key.
   * A forger gains nothing: the value only lengthens the waits that the host records demand, and
   * those have no seal.
   */
  private OptionalInt readClusterFireTimeout() {
    try {
      return ClusterSettings.read(store.records()).fireTimeout();
    } catch (IOException e) {
      return clusterFireTimeout; // The daemons report settings that cannot be read.
    }
  }

  /**
   * Stops reading and publishing. The record stays, because a removal could land late on the record
   * of the host id's next owner.
   */
  @Override
  public void close() {
    closed.raise();
  }
}
