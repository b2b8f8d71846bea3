// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.Threads;
import dev.leasehold.report.hostdaemon.DaemonReader;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.run.DaemonHolder.Refused;
import dev.leasehold.sanlock.client.RegisteredProcess;
import dev.leasehold.sanlock.client.SanlockException;
import dev.leasehold.sanlock.wire.Octets;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireProgram;
import java.io.IOException;
import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Optional;

/**
 * Leases that this host's daemon holds for this process. Each lease has a connection of its own,
 * because the daemon runs only one command at a time for a connection. The daemon releases a lease
 * when its connection is closed, and so also when this process dies.
 *
 * @param found the daemon as it was when the lease directory was opened
 */
record DaemonSource(RunOptions options, ServingDaemon found) implements LeaseSource {
  /**
   * After a loss the daemon runs this program instead of sending SIGTERM, which would end the JVM
   * before the application is told. The daemon still sends SIGKILL after its grace period.
   */
  private static final WireProgram DO_NOTHING =
      new WireProgram(Octets.of("/bin/true"), Octets.of(""));

  /** Returns the source, or nothing if the daemon does not accept this process as a holder. */
  static Optional<LeaseSource> of(RunOptions options, ServingDaemon daemon) {
    try (RegisteredProcess probe = daemon.client().register()) {
      replaceSigterm(probe);
      return Optional.of(new DaemonSource(options, daemon));
    } catch (IOException | SanlockException e) {
      ProcessLeases.LOG.log(Level.DEBUG, "this host's daemon does not accept this process", e);
      return Optional.empty();
    }
  }

  private static void replaceSigterm(RegisteredProcess process)
      throws IOException, SanlockException {
    process.ask(WireCommand.KILLPATH, 0, 0, List.of(DO_NOTHING));
  }

  @Override
  public Outcome attempt(Disk lease) throws Failure {
    try {
      ServingDaemon daemon = current();
      RegisteredProcess process = daemon.client().register();
      boolean granted = false;
      try {
        Outcome outcome = attempt(lease, daemon, process);
        granted = outcome instanceof Grant;
        return outcome;
      } finally {
        if (!granted) {
          process.close();
        }
      }
    } catch (IOException | SanlockException e) {
      String why = Printable.line(String.valueOf(e.getMessage()));
      throw new Failure(ExitCode.IO_ERROR, "a request to this host's daemon has failed: " + why, e);
    }
  }

  private Outcome attempt(Disk lease, ServingDaemon daemon, RegisteredProcess process)
      throws Failure, IOException, SanlockException {
    replaceSigterm(process);
    DaemonHolder holder = new DaemonHolder(options, daemon, process);
    Optional<Refused> refused = holder.attempt(List.of(lease));
    if (refused.isPresent()) {
      return new Denial(refused.get().code(), () -> holder.refusal(refused.get()));
    }
    long lver = lease.mode() == DiskMode.SHARED ? 0 : holder.lver(lease);
    DaemonGrant grant = new DaemonGrant(options.directory(), daemon, process, holder, lver);
    grant.poll(); // the acquisition may have taken long
    Threads.start("leasehold poll " + lease.leaseName(), grant::watch);
    return grant;
  }

  /** Asks the daemon anew, because it may have joined again under another host id. */
  private ServingDaemon current() throws Failure, IOException, SanlockException {
    DaemonReport report = found.reader().read(options.directory());
    Optional<DaemonSpace> space = report.here().filter(DaemonSource::keepsLeases);
    if (space.isEmpty()) {
      throw new Failure(
          ExitCode.JOIN_FAILED,
          "this host's daemon has lost or left the lockspace in %s\nTry again when it has rejoined."
              .formatted(options.directory().displayPath()));
    }
    return new ServingDaemon(found.socket(), report, space.get());
  }

  private static boolean keepsLeases(DaemonSpace space) {
    return space.health() != Health.LOST && space.health() != Health.LEAVING;
  }

  @Override
  public void close() {}

  /** A lease whose state a thread polls from the daemon. */
  private static final class DaemonGrant implements Grant {
    private static final long MIN_POLL_MILLIS = 300;
    private static final int POLLS_BEFORE_EXPIRY = 16;

    private final LeaseDirectory directory;
    private final DaemonReader reader;
    private final RegisteredProcess process;
    private final DaemonHolder holder;
    private final long lver;
    private final Clock clock = HostPorts.clock();
    private volatile long validUntil;
    private volatile Optional<String> loss = Optional.empty();
    private volatile boolean mayBeTaken;
    private volatile boolean released;

    DaemonGrant(
        LeaseDirectory directory,
        ServingDaemon daemon,
        RegisteredProcess process,
        DaemonHolder holder,
        long lver) {
      this.directory = directory;
      this.reader = daemon.reader();
      this.process = process;
      this.holder = holder;
      this.lver = lver;
      this.validUntil = DaemonLeases.validUntil(daemon.report().askedNanos(), daemon.space());
    }

    /** Polls until the lease is released. A broken connection ends the pause between two polls. */
    void watch() {
      long polled = clock.bootNanos();
      while (!released) {
        Threads.sleep(MIN_POLL_MILLIS);
        long now = clock.bootNanos();
        boolean isDue = now - polled >= (validUntil - polled) / POLLS_BEFORE_EXPIRY;
        if (!released && (isDue || process.ended())) {
          polled = now;
          poll();
        }
      }
    }

    void poll() {
      long asked = clock.bootNanos();
      try {
        Optional<DaemonSpace> space = reader.space(directory);
        if (process.ended()) {
          // A new daemon may join under the same host id, which frees the lease for all hosts.
          mayBeTaken |= space.isPresent();
        } else if (space.filter(DaemonSource::keepsLeases).isEmpty()) {
          loss = Optional.of("this host's daemon has lost or left the lockspace");
        } else {
          // While a restarted daemon resumes the lockspace, its predecessor's last renewal counts.
          if (space.get().health() != Health.JOINING || space.get().remaining().isPresent()) {
            validUntil = DaemonLeases.validUntil(asked, space.get());
          }
          if (loss.isEmpty() && !holder.holdsAll()) {
            loss = Optional.of("somebody had this host's daemon release it");
          }
        }
      } catch (IOException | SanlockException e) {
        // The daemon may be busy or handing over to its successor. The last known expiry stays.
      }
    }

    @Override
    public long lver() {
      return lver;
    }

    @Override
    public long validUntil() {
      return validUntil;
    }

    @Override
    public Optional<String> loss() {
      return loss.isEmpty() && process.ended()
          ? Optional.of("this host's daemon has ended, so nobody renews it")
          : loss;
    }

    @Override
    public boolean mayBeTaken() {
      return mayBeTaken;
    }

    @Override
    public void release(boolean isLost) {
      released = true;
      try (process) {
        if (!isLost) {
          boolean _ = holder.releaseTaken(); // otherwise the end of the connection releases it
        }
      }
    }
  }
}
