// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.guests.failover.GuestRecord.InStore;
import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.guests.failover.Restarter.Cluster;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.io.Serial;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/**
 * The {@link HostLives} of all stores that this host has joined. A store whose last renewal has
 * failed is not read, so that storage which hangs holds up no guest of another store. Thread-safe.
 */
public final class StoreLives {
  private final LeaseManager manager;
  private final StoreAddress primary;
  private final ListedStores listed;
  private final Function<StoreAddress, HostLives> watcher;
  private final Map<StoreAddress, HostLives> lives = new ConcurrentHashMap<>();

  /** The cluster's list of its additional stores. */
  @FunctionalInterface
  public interface ListedStores {
    /** Reads from the primary store which stores are in use. */
    List<StoreAddress> read() throws IOException;
  }

  /** A lease lies in a store of the cluster that this host cannot use now. */
  public static final class StoreAwayException extends IOException {
    @Serial private static final long serialVersionUID = 1L;

    private StoreAwayException(RecordedLease lease, StoreAddress store) {
      super(
          "its disk %s has its lease in the store %s, which this host cannot use now"
              .formatted(lease.disk(), store.path()));
    }
  }

  /**
   * Watches the stores of a cluster.
   *
   * @param ioTimeout the io timeout in seconds that is assumed for a host whose record has none
   */
  public StoreLives(
      LeaseManager manager, Clock clock, StoreAddress primary, ListedStores listed, int ioTimeout) {
    this.manager = manager;
    this.primary = primary;
    this.listed = listed;
    this.watcher = store -> new HostLives(manager, clock, store, ioTimeout);
  }

  /** The hosts of the primary store. */
  public HostLives primary() {
    return lives.computeIfAbsent(primary, watcher);
  }

  /**
   * The hosts of the store with this lockspace; empty if that is an additional store that this host
   * cannot use now.
   */
  public Optional<HostLives> in(String lockspace) {
    return lockspace.equals(primary.lockspace())
        ? Optional.of(primary())
        : Optional.ofNullable(additional().get(lockspace));
  }

  private Map<String, HostLives> additional() {
    Map<String, HostLives> usable = new HashMap<>();
    for (LockspaceView view : manager.lockspaces().all()) {
      String name = view.spec().name().toString();
      if (StoreAddress.isAdditional(name) && view.lastResult().isEmpty()) {
        HostLives store = lives.computeIfAbsent(StoreAddress.of(view.spec().path(), name), watcher);
        store.member().ifPresent(_ -> usable.put(name, store));
      }
    }
    return usable;
  }

  /** Whether this host has lost the primary store, or has failed to renew its lease there. */
  public boolean isPrimaryAway() {
    return primary().member().isEmpty()
        || manager
            .lockspaces()
            .find(Name.of(primary.lockspace()))
            .flatMap(LockspaceView::lastResult)
            .isPresent();
  }

  /** The state of all hosts; empty unless this host's delta lease in the primary store is valid. */
  public Optional<Cluster> cluster() {
    Map<String, Cluster> others = new HashMap<>();
    additional().forEach((name, store) -> store.cluster().ifPresent(it -> others.put(name, it)));
    return primary().cluster().map(hosts -> new Cluster(hosts.me(), hosts.all(), others));
  }

  /**
   * Reads the leader record of a lease; empty if the lease or its whole store was removed.
   *
   * @throws StoreAwayException if this host cannot use the store now
   */
  public Optional<Restarter.Leader> leader(RecordedLease lease) throws IOException {
    Optional<HostLives> store = storeOf(lease);
    return store.isPresent() ? store.get().leader(lease.name()) : Optional.empty();
  }

  /** Like {@link #leader}; see {@link Restarter.Site#wholeLease}. */
  public Optional<Restarter.LeaseState> wholeLease(RecordedLease lease) throws IOException {
    Optional<HostLives> store = storeOf(lease);
    return store.isPresent() ? store.get().wholeLease(lease.name()) : Optional.empty();
  }

  /** The store of a lease; empty if it was removed from the cluster. */
  private Optional<HostLives> storeOf(RecordedLease lease) throws IOException {
    Optional<HostLives> store = in(lease.lockspace());
    if (store.isPresent()) {
      return store;
    }
    for (StoreAddress used : listed.read()) {
      if (used.lockspace().equals(lease.lockspace())) {
        throw new StoreAwayException(lease, used);
      }
    }
    return Optional.empty();
  }

  /** The exclusive leases of disks that a process has in any store, sorted by name. */
  public static List<RecordedLease> held(List<LeaseSnapshot> leases, int pid) {
    return leases.stream()
        .filter(lease -> lease.mode() == HoldMode.EXCLUSIVE && lease.granted())
        .filter(lease -> lease.holders().stream().anyMatch(share -> share.pid() == pid))
        .filter(lease -> StoreAddress.isStore(lease.where().id().lockspace().toString()))
        .flatMap(lease -> lease.diskPath().map(disk -> recorded(lease, disk)).stream())
        .sorted(Comparator.comparing(RecordedLease::name))
        .toList();
  }

  private static RecordedLease recorded(LeaseSnapshot lease, String disk) {
    Optional<InStore> additional =
        Optional.of(lease.where().id().lockspace().toString())
            .filter(StoreAddress::isAdditional)
            .map(lockspace -> new InStore(lockspace, lease.member(), Optional.empty()));
    return new RecordedLease(
        lease.where().id().resource().toString(), disk, lease.lver(), additional);
  }

  /** When the host of a guest was last known to be alive in all stores of that guest. */
  public Optional<Instant> lastHeartbeat(GuestRecord guest) {
    return guest.leases().stream()
        .flatMap(
            lease ->
                in(lease.lockspace())
                    .flatMap(it -> it.lastHeartbeat(guest.ownerOf(lease)))
                    .stream())
        .min(Comparator.naturalOrder());
  }

  /**
   * When the last lease of a guest expires, by the boot-time clock, if its host is unresponsive.
   */
  public Optional<Long> freeAt(GuestRecord guest) {
    return guest.leases().stream()
        .flatMap(
            lease -> in(lease.lockspace()).flatMap(it -> it.freeAt(guest.ownerOf(lease))).stream())
        .max(Comparator.naturalOrder());
  }
}
