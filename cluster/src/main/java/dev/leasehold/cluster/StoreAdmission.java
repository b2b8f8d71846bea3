// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Checks before each join that this host may join the lease store, and creates its lockspace if the
 * store is new. Blocks on storage.
 */
final class StoreAdmission implements StoreMembership.Admission {
  /** The time limit for creating a lockspace, which takes three steps of at most a minute each. */
  private static final Duration CREATION = Duration.ofMinutes(4);

  private final ClusterServices services;
  private final StoreMembership membership;
  private final BoundedCalls creations;

  StoreAdmission(ClusterServices services, StoreMembership membership) {
    this.services = services;
    this.membership = membership;
    this.creations = services.host().calls(CREATION, ClusterServices.MAX_CALLS);
  }

  @Override
  public Consumer<LockspaceView> admit() throws LeaseFailure {
    LeaseStore store = membership.store();
    KnownStore known = membership.known();

    StoreSwitch change = new StoreSwitch(services.host(), known, services.timing(), this::sleep);
    String lockspace = "the lockspace " + store.address().lockspacePath();
    boolean exists = membership.calls().get(lockspace, () -> checkLockspace(change));
    // The former store is checked before a lockspace is created, so that a mistyped path leaves
    // none.
    change.requireFormerVacated();
    if (!exists) {
      creations.run(lockspace, () -> createLockspace(store));
    }
    membership.calls().run(store.path(), change::requireNotLeft);
    Optional<KnownStore> former = known.former();
    return joined -> {
      former.ifPresent(last -> announce(change, last, joined));
      if (joined.identity().isEmpty()) {
        identify(joined);
      }
    };
  }

  /**
   * Checks that the store is the one that this host knows, and returns whether it has a lockspace.
   */
  private boolean checkLockspace(StoreSwitch change) throws LeaseFailure {
    change.requireShared();
    boolean exists = membership.store().adoptLockspace(services.config());
    if (exists) {
      membership.known().requireSame(membership.identity());
      membership.known().requireCurrent();
    } else {
      membership.known().requireNew();
      membership.store().requirePresent();
    }
    return exists;
  }

  private void createLockspace(LeaseStore store) throws LeaseFailure {
    try (var _ = new OneStorePerShare(services.host(), store).beginFounding()) {
      store.createLockspace(services.host().randomId(), services.config());
    }
  }

  private boolean sleep(Duration duration) {
    services.tasks().sleep(duration);
    return !membership.isClosed();
  }

  private void announce(StoreSwitch change, KnownStore former, LockspaceView joined) {
    String path = former.store().path();
    try {
      membership.calls().run(path, () -> change.announceIn(former, joined.identity()));
    } catch (LeaseFailure e) {
      services.log().warn("hosts that come back to " + path + " are not told: " + e.message());
    }
  }

  /** Gives an identity to a lockspace that sanlock has made. The next renewal reads it. */
  private void identify(LockspaceView joined) {
    try {
      services.lockspaces().identify(joined.spec().name());
    } catch (LeaseException e) {
      services.log().info(joined.spec().path() + " has no identity yet: " + e.getMessage());
    }
  }
}
