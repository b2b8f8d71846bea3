// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Mute;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.key.SealedSettings;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.engine.port.Tasks;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;

/**
 * One daemon's part in the cluster. It keeps the lease store joined, publishes this host's record,
 * and follows the cluster's settings. Leases themselves are acquired through the engine.
 *
 * <p>Thread-safe. Methods that throw a {@link LeaseFailure} may block on storage and wait for a
 * join; the others answer from memory unless they say otherwise.
 */
public final class Cluster implements AutoCloseable {
  private final ClusterServices services;
  private final SettingsFollower settings;
  private final StoreMembership membership;
  private final StoreWatch watch;

  /**
   * Creates the cluster, which joins nothing before {@link #start}.
   *
   * @param tasks the same task runner that the engine uses
   * @param facts what this host publishes; asked every few seconds
   * @param key gives the key with which the cluster's settings must be sealed
   */
  public Cluster(
      LeaseManager manager,
      HostSystem host,
      Tasks tasks,
      LeaseholdConfig config,
      Supplier<HostFacts> facts,
      PromiseNetwork network,
      SealedSettings.KeySource key,
      ClusterLog log) {
    this.services = new ClusterServices(manager, host, tasks, config, network, log);
    this.settings = new SettingsFollower(services, key);
    LeaseStore store = LeaseStore.at(host, config.store());
    this.membership =
        new StoreMembership(
            services, store, new HostRegistry(services, store, facts, settings::fireTimeout));
    this.watch = new StoreWatch(manager, host.clock(), config.store(), config.ioTimeout());
  }

  /** The time within which a daemon with working storage notices a change of the settings. */
  public static Duration settingsDelay(LeaseholdConfig config) {
    return ClusterServices.poll(config.ioTimeout()).plusSeconds(1);
  }

  /** Begins to join the store, and returns at once. */
  public void start() {
    membership.start(new StoreAdmission(services, membership));
    services.tasks().start("the cluster's settings", this::followStore);
  }

  private void followStore() {
    while (!membership.isClosed()) {
      try {
        if (membership.isHealthy()) {
          settings.follow(membership);
        }
      } catch (LeaseFailure e) {
        services.log().debug(e.message()); // The values that were read last stay in effect.
      }
      services.tasks().sleep(services.poll());
    }
  }

  // ---- for callers that need a lease ----

  /** Refuses a disk that contains the lease store. Does not block. */
  public void requireOutsideStore(String disk) throws LeaseFailure {
    if (store().isStoredOn(disk)) {
      throw LeaseFailure.unavailable(
          "disk " + disk + " has the leases of the cluster; give the guest another volume");
    }
  }

  /** Waits until this host has joined the lease store. */
  public void awaitJoin() throws LeaseFailure {
    membership.await();
  }

  /** Returns the watch that says which hosts are alive, and in which versions they hold leases. */
  public StoreWatch watch() {
    return watch;
  }

  // ---- the state of this host ----

  /** Whether the lease store is joined, and its storage has answered the last renewal. */
  public boolean isHealthy() {
    return membership.isHealthy();
  }

  /** Whether this host is a member of the lease store. */
  public boolean isJoined() {
    return membership.isJoined();
  }

  /** The {@link dev.leasehold.lease.HostViews#latency} of the lease store. Does not block. */
  public Duration latency() {
    return membership.latency();
  }

  /** Returns the lease store. */
  public LeaseStore store() {
    return membership.store();
  }

  /**
   * The {@link HostRecord}s of the hosts that have not left the lease store, as they were read
   * last.
   */
  public List<HostRecord> hosts() {
    return membership.registry().hosts();
  }

  /** The obstacle that keeps this host from joining the store; empty if there is none. */
  public Optional<Problem> obstacle() {
    return membership.obstacle();
  }

  /** When the lease store will be joined at the latest, while it is being joined. */
  public Optional<Instant> joinedBy() {
    return membership.joinedBy();
  }

  /** Says which records cannot be read or written, why, and what to do. */
  public List<String> recordFaults() {
    List<String> faults = new ArrayList<>();
    if (membership.isHealthy()) {
      membership.registry().fault().ifPresent(faults::add);
    }
    settings.fault().ifPresent(faults::add);
    return faults;
  }

  /** The mutes that were accepted last; those of this host's copy until the store is read. */
  public List<Mute> mutes() {
    return settings.mutes();
  }

  // ---- new settings, and the restart that applies them ----

  /** This host's copy of the cluster's settings, from which its next daemon starts. */
  public ClusterSettings settings() {
    return settings.copy();
  }

  /**
   * The settings that a restart of the daemon would apply. The two timeouts are never among them,
   * because a restart alone applies neither timeout.
   */
  public Set<Key> changedSettings() {
    return settings.changed();
  }

  /**
   * Says why the daemon should not restart now, as a clause. Blocks on storage: the store is read,
   * because an outage may have begun since the last renewal.
   */
  public Optional<String> restartObstacle() {
    String path = membership.store().path();
    if (membership.outages().standing().flatMap(OutageStanding::announced).isPresent()) {
      return Optional.of("an outage of the storage of " + path + " is announced");
    }
    if (!answers()) {
      return Optional.of("the storage of " + path + " does not answer");
    }
    // Such a host may need this host's promises, or its guests may be about to fail over.
    return watch.membership().stream()
        .flatMap(hosts -> hosts.all().entrySet().stream())
        .filter(host -> host.getValue().isOverdue())
        .map(host -> "the host with id " + host.getKey().hostId() + " has missed a renewal")
        .findFirst();
  }

  private boolean answers() {
    if (!membership.isJoined()) {
      return membership.obstacle().filter(Problem::isUnreachable).isEmpty();
    }
    try {
      membership.requireMounted();
      return membership.isHealthy();
    } catch (LeaseFailure e) {
      return false;
    }
  }

  /**
   * Suspends or resumes the fast failover of this host. While it is suspended, each renewal makes
   * this host's leases valid for 8 io timeouts again, which gives the next daemon time to start.
   */
  public void expectRestart(boolean isExpected) {
    membership.outages().expectRestart(isExpected);
  }

  /**
   * Publishes a fire timeout of at least this many seconds if the store is joined, and waits for
   * that write. The record keeps that minimum until {@link #retractFireTimeout}. The other hosts
   * need not confirm anything, because each of them reads the record again before it takes over a
   * lease of this host.
   *
   * @throws LeaseFailure if the record cannot be written while the host's lease is valid
   */
  public void publishFireTimeout(int seconds) throws LeaseFailure {
    settings.setMinFireTimeout(seconds);
    Optional<LockspaceView> joined = membership.joined();
    if (joined.isPresent()) {
      membership.registry().publish(joined.get());
    }
    if (membership.isLost() || joined.isPresent() != membership.isJoined()) {
      throw LeaseFailure.unavailable("this host is joining or leaving " + store().path());
    }
  }

  /**
   * Ends the minimum of {@link #publishFireTimeout}, so that the record has the usual timeout
   * again.
   */
  public void retractFireTimeout() {
    settings.retract();
  }

  /**
   * Whether each member that may be alive has a record in the store. Such a member also reads the
   * records of the others, which a host with sanlock does not.
   */
  public boolean doAllHostsPublish() {
    return membership.registry().doAllMembersPublish();
  }

  // ---- outages of the storage ----

  /** Returns this host's outage state; empty unless it has a delta lease in the store. */
  public Optional<OutageStanding> outage() {
    return membership.outages().standing();
  }

  /** Whether the store has Leasehold's format, so that this host must answer as a witness. */
  public boolean needsWitnesses() {
    return membership.outages().hasLeaseholdFormat();
  }

  /**
   * Takes a message that another host of the cluster has sent.
   *
   * @param store the identity of the store that the message is about
   * @return the answer to send back, if there is one
   */
  public Optional<PromiseMessage> receive(UUID store, PromiseMessage message) {
    return membership.outages().receive(store, message);
  }

  // ---- shutdown ----

  /**
   * Leaves the store unless a guest has leases, because the daemon is asked to end. Blocks on
   * storage.
   *
   * @return whether this host is out of the store
   */
  public boolean retire() {
    return membership.retire();
  }

  /**
   * Stops joining the store and following the cluster's settings. A store that is joined stays
   * joined, and guests keep their leases.
   */
  @Override
  public void close() {
    membership.close();
  }
}
