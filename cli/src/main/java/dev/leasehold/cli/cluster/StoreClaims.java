// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cluster.RunPublisher;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.EngineClaim;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.linux.OwnName;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReader;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.run.WatchdogFire;
import dev.leasehold.sanlock.client.SanlockClient;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Lets a command take leases in one store. If this host's daemon has joined the store, they are
 * taken through the daemon, because its host id is in use. Else the command joins the store itself,
 * with an engine that ends with this object. Not thread-safe.
 */
final class StoreClaims implements AutoCloseable {
  private final ConfigFiles files;
  private final LeaseDirectory directory;
  private final int ioTimeout;
  private final Terminal terminal;
  private final DaemonAnswer daemon;
  private Optional<LeaseManager> engine = Optional.empty();
  private Optional<RunPublisher> publisher = Optional.empty();
  private long hostId;

  /**
   * Queries the daemon, but does not join the store yet.
   *
   * @param ioTimeout the io timeout in seconds, used if the command joins the store itself
   */
  StoreClaims(ConfigFiles files, LeaseDirectory directory, int ioTimeout, Terminal terminal) {
    this.files = files;
    this.directory = directory;
    this.ioTimeout = ioTimeout;
    this.terminal = terminal;
    Map<String, String> environment = DaemonSocket.environment(files.config());
    DaemonAnswer answer = DaemonInquiry.ask(directory, environment);
    boolean speaksNoJson =
        answer instanceof DaemonAnswer.Sanlock || answer instanceof DaemonAnswer.OtherVersion;
    this.daemon = speaksNoJson ? DaemonReader.ask(directory, environment) : answer;
    this.hostId = ofDaemon().map(DaemonSpace::hostId).orElse(0L);
  }

  private Optional<DaemonSpace> ofDaemon() {
    return daemon.here().filter(it -> it.health() != Health.LEAVING && it.health() != Health.LOST);
  }

  /** Whether the leases are taken through this host's daemon. */
  boolean hasDaemon() {
    return ofDaemon().isPresent();
  }

  /** The host id with which leases are taken; known after the first {@link #open}. */
  long hostId() {
    return hostId;
  }

  /**
   * Opens a new claim. Without a daemon, the first call joins the store and takes two io timeouts.
   *
   * @throws LeaseException if the store cannot be joined
   */
  Claim open() throws LeaseException, Failure {
    if (!hasDaemon()) {
      return new EngineClaim(engine.isPresent() ? engine.get() : join());
    }
    try {
      return new DaemonClaim(SanlockClient.at(daemon.socket()));
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR, "the daemon of this host does not answer: " + e.getMessage(), e);
    }
  }

  /**
   * Joins the store. It uses the configured host id if there is one, because an id that is free now
   * may be configured on another host.
   */
  private LeaseManager join() throws LeaseException, Failure {
    terminal.progress(
        "no daemon has joined %s: joining it, %s s"
            .formatted(directory.displayPath(), 2 * ioTimeout));
    int unpublished = WatchdogFire.of(files.withoutClusterSettings());
    LeaseManager manager =
        HostPorts.engine(
            engine(ioTimeout, WatchdogFire.of(files))
                .with(Setting.UNPUBLISHED_FIRE_TIMEOUT, unpublished));
    engine = Optional.of(manager);
    RunPublisher times =
        new RunPublisher(
            manager, HostPorts.system(), HostPorts.tasks(), directory.store().address());
    publisher = Optional.of(times);
    OptionalInt own = files.config().hostId();
    JoinOptions options = JoinOptions.DEFAULT.withIoTimeout(ioTimeout);
    String path = directory.lockspacePath();
    Lockspaces lockspaces = manager.lockspaces();
    LockspaceView joined =
        own.isPresent()
            ? lockspaces.addLockspace(
                LockspaceSpec.of(LeaseDirectory.LOCKSPACE, own.getAsInt(), path), options)
            : lockspaces.addLockspace(
                Name.of(LeaseDirectory.LOCKSPACE), path, 0, AutoHostId.ANY, options);
    hostId = joined.spec().hostId();
    try {
      times.publish(joined).map(Printable::line).ifPresent(terminal::printError);
    } catch (LeaseFailure e) {
      close();
      throw new Failure(ExitCode.IO_ERROR, Printable.line(e.message()), e);
    }
    return manager;
  }

  /**
   * The configuration of the engine. It ends no process, so its grace period does not matter.
   *
   * @param watchdogFire the watchdog timeout (W) of the hosts that use the store, in seconds
   */
  static EngineConfig engine(int ioTimeout, int watchdogFire) {
    return EngineConfig.of(Name.of(OwnName.ofRun()))
        .withIoTimeout(ioTimeout)
        .withWatchdog(watchdogFire, 0)
        .withoutHolderNotes();
  }

  @Override
  public void close() {
    publisher.ifPresent(RunPublisher::close);
    publisher = Optional.empty();
    engine.ifPresent(LeaseManager::close);
    engine = Optional.empty();
  }
}
