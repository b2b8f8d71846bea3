// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonAnswer;
import dev.leasehold.console.hostdaemon.DaemonInquiry;
import dev.leasehold.console.hostdaemon.DaemonSocket;
import dev.leasehold.console.hostdaemon.DaemonSpace;
import dev.leasehold.console.hostdaemon.DaemonSpace.Health;
import dev.leasehold.daemon.OwnName;
import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.libvirt.cleanup.Claim;
import dev.leasehold.libvirt.cleanup.Cleaner;
import dev.leasehold.libvirt.cleanup.CleanupOptions;
import dev.leasehold.libvirt.cleanup.CleanupReport;
import dev.leasehold.libvirt.cleanup.EngineClaim;
import dev.leasehold.libvirt.cleanup.KnownDisks;
import dev.leasehold.libvirt.conf.ConfigFiles;
import dev.leasehold.libvirt.disklease.LeaseDevices;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.run.WatchdogFire;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.IntConsumer;

/**
 * One cleanup: through the daemon of this host if it has joined the lease directory, since its host
 * id is in use; else with an engine of its own.
 */
final class CleanupRun {
  /** The C daemon has eight threads for acquisitions; ours has no such limit. */
  private static final int DAEMON_WIDTH = 16;

  private static final String NO_LOCKSPACE =
      "It has no lockspace, the file "
          + LeaseDirectory.LOCKSPACE
          + ", which the daemon makes when it starts. If no host uses this directory any more, its"
          + " leases may be removed like any other files.";

  private final ConfigFiles files;
  private final LeaseDirectory directory;
  private final int ioTimeout;
  private final Terminal terminal;
  private final Cleaner cleaner;

  CleanupRun(ConfigFiles files, CleanupOptions options, int ioTimeout, Terminal terminal) {
    this.files = files;
    this.directory =
        new LeaseDirectory(
            options.directory(), LeaseDirectory.Origin.NAMED, options.place().lockspace());
    this.ioTimeout = ioTimeout;
    this.terminal = terminal;
    this.cleaner =
        new Cleaner(
            options,
            HostPorts.storage(),
            KnownDisks.ofThisHost(),
            Duration.ofSeconds(ioTimeout),
            Clock.systemUTC());
  }

  CleanupReport run() throws Failure {
    try {
      int candidates = cleaner.survey();
      if (candidates > 0) {
        remove(done -> terminal.progress("cleanup: " + done + " of " + candidates + " leases"));
      }
      return cleaner.report();
    } catch (StorageException e) {
      throw Faults.of(e);
    } finally {
      terminal.endProgress();
    }
  }

  private void remove(IntConsumer progress) throws Failure {
    DaemonAnswer daemon = DaemonInquiry.ask(directory, DaemonSocket.environment(files.config()));
    Optional<DaemonSpace> joined =
        daemon
            .here()
            .filter(space -> space.health() != Health.LEAVING && space.health() != Health.LOST);
    if (joined.isEmpty() && LeaseDevices.is(directory.path())) {
      // A late write to the index could lose the leases of others; a daemon has a watchdog for it.
      throw new Failure(
          ExitCode.JOIN_FAILED,
          "nothing was removed: on a device that takes a daemon that has joined "
              + directory.shown()
              + "\nRun this on a host where \"leasehold status\" says that it has.");
    }
    if (joined.isEmpty()) {
      removeAlone(progress);
      return;
    }
    List<Claim> claims = new ArrayList<>();
    try {
      while (claims.size() < DAEMON_WIDTH) {
        claims.add(new DaemonClaim(SanlockClient.at(daemon.socket())));
      }
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR, "the daemon of this host does not answer: " + e.getMessage(), e);
    }
    cleaner.remove(joined.get().hostId(), claims, progress);
  }

  /** Joins first, which takes two io timeouts; a free host id may be that of another host. */
  private void removeAlone(IntConsumer progress) throws Failure {
    OptionalInt own = files.config().hostId();
    JoinOptions options = JoinOptions.DEFAULT.withIoTimeout(ioTimeout);
    String path = directory.lockspacePath();
    terminal.progress(
        "no daemon has joined " + directory.shown() + ": joining it, " + 2 * ioTimeout + " s");
    try (LeaseManager manager = HostPorts.engine(engine(ioTimeout, WatchdogFire.of(files)))) {
      Lockspaces lockspaces = manager.lockspaces();
      LockspaceView joined =
          own.isPresent()
              ? lockspaces.addLockspace(
                  LockspaceSpec.of(directory.lockspace(), own.getAsInt(), path), options)
              : lockspaces.addLockspace(
                  Name.of(directory.lockspace()), path, 0, AutoHostId.ANY, options);
      List<Claim> claims = new ArrayList<>();
      while (claims.size() < Cleaner.WIDTH) {
        claims.add(new EngineClaim(manager));
      }
      cleaner.remove(joined.spec().hostId(), claims, progress);
    } catch (LeaseException e) {
      throw new Failure(
          ExitCode.JOIN_FAILED,
          "lease directory "
              + directory.shown()
              + " cannot be joined, so no lease can be taken and nothing was removed\n"
              + (Files.notExists(Path.of(path))
                  ? NO_LOCKSPACE
                  : Faults.words(Printable.line(path), e.code(), e.detail())),
          e);
    }
  }

  /**
   * It ends no process, so its grace period counts for nothing.
   *
   * @param watchdogFire W of the hosts that use the directory, in seconds
   */
  static EngineConfig engine(int ioTimeout, int watchdogFire) {
    return EngineConfig.of(Name.of(OwnName.ofRun()))
        .withIoTimeout(ioTimeout)
        .withWatchdog(watchdogFire, 0)
        .withoutHolderNotes();
  }
}
