// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.HostSetup;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.host.WitnessAddresses;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SshKeys;
import dev.leasehold.daemon.outage.OtherWatchdogClients;
import dev.leasehold.daemon.outage.OutageReporter;
import dev.leasehold.daemon.outage.StorageSpace;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.daemon.witness.WitnessSocket;
import dev.leasehold.ha.host.HostInventory;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.libvirt.leases.Log;
import dev.leasehold.linux.Threads;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;

/**
 * The daemon's one {@link Cluster}, which serves both the leases of guests and their failover. It
 * joins nothing before {@link #join}, because another daemon may still be in charge of libvirt's
 * socket.
 */
public final class ClusterService extends Service {
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);
  private static final Duration SSH_POLL_INTERVAL = Duration.ofSeconds(2);

  /** Reading the addresses is slow on a host with a network interface for each guest. */
  private static final int SSH_POLLS_FOR_ADDRESSES = 10;

  private static final Duration SSH_RETRY_INTERVAL = Duration.ofSeconds(30);

  private final LeaseholdConfig config;
  private final HostSystem host;
  private final WitnessSocket witnesses;
  private final UnprotectedLibvirt unprotected;
  private final SshAccess ssh;
  private final Cluster cluster;
  private final OutageReporter outages;
  private final StorageSpace space;
  private final AtomicBoolean hasBegun = new AtomicBoolean();
  private final OtherWatchdogClients watchdogClients;
  private volatile LongSupplier committedMemory = () -> 0;

  /**
   * Creates the cluster of this configuration.
   *
   * @param version the version of this program, which the host publishes
   */
  public ClusterService(DaemonContext context, LeaseholdConfig config, String version) {
    super(context, "cluster");
    this.config = config;
    Path state = context.environment().stateDirectory();
    this.host = new LinuxHost(context.ports().storage(), context.clock(), state);
    this.witnesses =
        new WitnessSocket(
            config.outages().listen(),
            ClusterKey.FILE,
            context.kept()::reservePort,
            context.log()::warn);
    this.unprotected = new UnprotectedLibvirt(context, config);
    this.ssh = SshAccess.here(context.manager().config().shownHostName(), context.events());
    this.cluster =
        new Cluster(
            context.manager(),
            host,
            context.tasks(),
            config,
            () -> facts(version),
            witnesses,
            () -> ClusterKey.find(ClusterKey.FILE),
            log());
    this.watchdogClients = OtherWatchdogClients.of(context);
    this.space = new StorageSpace(context, cluster, config.timing().renewalFail());
    this.outages = new OutageReporter(context, config, cluster, witnesses, watchdogClients, space);
  }

  /** Returns what this host publishes of itself. */
  private HostFacts facts(String version) {
    long installed = new HostInventory().installedMemory();
    return new HostFacts(
        version,
        context.watchdog().protects(),
        MemoryCapacity.of(config.restarts(), installed, committedMemory.getAsLong()).memory(),
        witnesses.addresses(),
        unprotected.isConfirmed(),
        unprotected.leasesNetworkDisks(),
        Optional.of(HostSetup.of(config, context.kept().service().exists())),
        witnesses.keyIds(),
        ssh.published());
  }

  /** Sets the supplier of the declared memory of this host's guests, in MiB. It must not block. */
  public void countGuestsBy(LongSupplier memory) {
    committedMemory = memory;
  }

  /** Returns the cluster. */
  public Cluster cluster() {
    return cluster;
  }

  /** Returns the port through which the cluster reaches this host's files, storage and clock. */
  public HostSystem host() {
    return host;
  }

  /** Returns the log that turns failed joins and unprotected guests into events. */
  public Log log() {
    return new LibvirtService.LeaseLog(context);
  }

  /** Returns the watch on this host's libvirt, whose result this host publishes. */
  public UnprotectedLibvirt unprotected() {
    return unprotected;
  }

  OutageReporter outages() {
    return outages;
  }

  @Override
  public void start() {
    // LibvirtService calls join() once it has libvirt's socket. The ssh keys are read before that,
    // so that this host's record does not lose them in a restart. A daemon that somebody runs by
    // hand may have another configuration, and leaves the logins alone.
    if (context.kept().service().exists()) {
      Threads.start("leasehold-ssh", this::followSshKeys);
    }
  }

  /** Begins to join the store in the background, unless that has begun already. */
  void join() {
    if (hasBegun.compareAndSet(false, true)) {
      outages.start();
      cluster.start();
      context.kept().dropOtherPorts(config.outages().listen());
      witnesses.start(cluster::needsWitnesses, cluster::receive);
      repeat("leasehold-outage-risks", POLL_INTERVAL, this::pollOutageRisks);
    }
  }

  private void followSshKeys() {
    String warned = "";
    List<String> addresses = List.of();
    for (long poll = 0; !isClosed(); poll++) {
      try {
        if (!config.maintenance().usesOurSsh()) {
          ssh.end();
          return;
        }
        Optional<ClusterKey> key = ClusterKey.find(ClusterKey.FILE);
        if (key.isPresent()) {
          if (addresses.isEmpty() || poll % SSH_POLLS_FOR_ADDRESSES == 0) {
            addresses = WitnessAddresses.ofThisHost();
          }
          ssh.update(key.get(), sshKeysOfMembers(), addresses, context.clock().wallTime());
        }
        warned = "";
      } catch (IOException e) {
        if (!Reason.of(e).equals(warned)) {
          warned = Reason.of(e);
          context.log().warn("the ssh keys for migrations are not up to date: " + warned);
        }
      }
      context.tasks().sleep(warned.isEmpty() ? SSH_POLL_INTERVAL : SSH_RETRY_INTERVAL);
    }
  }

  /** Whether this host and another one admit the same logins, which then include their own. */
  public boolean hasExchangedSshKeysWith(String other) {
    String own = ssh.published().map(SshKeys::admitted).orElse("");
    return !own.isEmpty()
        && sshKeysOfMembers().orElse(List.of()).stream()
            .anyMatch(it -> it.host().equals(other) && it.admitted().equals(own));
  }

  /** Returns nothing while no record is known, not even that of this host. */
  private Optional<List<SshKeys>> sshKeysOfMembers() {
    return Optional.of(cluster.hosts())
        .filter(hosts -> !hosts.isEmpty())
        .map(hosts -> hosts.stream().flatMap(it -> it.facts().ssh().stream()).toList());
  }

  private void pollOutageRisks() {
    space.poll();
    watchdogClients.poll(cluster.outage());
  }

  @Override
  public Optional<String> restartObstacle() {
    return cluster.restartObstacle();
  }

  @Override
  public void close() {
    super.close();
    cluster.close();
    witnesses.close();
  }
}
