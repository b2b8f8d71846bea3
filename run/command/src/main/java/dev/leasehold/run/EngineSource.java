// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.Lease;
import dev.leasehold.engine.LeaseRefusedException;
import dev.leasehold.engine.LeaseSession;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.run.local.Reaper;
import dev.leasehold.run.local.RunEntry;
import dev.leasehold.run.local.RunRecord;
import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Optional;

/**
 * Leases from an engine in this process, which has no watchdog.
 *
 * <p>The record of this process stays in the phase {@code ACQUIRING}, because it may write to a
 * lease at any time. So no {@link Reaper} frees its leases after a crash: they expire.
 */
record EngineSource(OwnEngine engine) implements LeaseSource {

  /** Joins the lockspace, which takes two io timeouts. */
  static EngineSource join(RunOptions options, Terminal terminal) throws Failure {
    new Reaper(LocalRuns.HERE, options.directory(), options.watchdogFire())
        .reap()
        .forEach(EngineSource::warn);
    int unpublishedFire = WatchdogFire.outsideTheCluster();
    String path = LocalRuns.realPath(options.directory());
    RunEntry entry =
        LocalRuns.HERE.enter(
            RunRecord.of(path, options.ioTimeout(), options.commandLine(), List.of()));
    int grace = ProcessLease.graceSeconds(options);
    OwnEngine engine =
        OwnEngine.start(
            options,
            options.watchdogFire(),
            grace,
            unpublishedFire,
            new NoWatchdog(),
            terminal,
            entry,
            new Interruption());
    EngineSource source = new EngineSource(engine);
    boolean joined = false;
    try {
      engine.join(JoinOptions.OnLoss.TELL_THEN_KILL, EngineSource::warn);
      joined = true;
      return source;
    } catch (InterruptedException e) {
      throw new IllegalStateException("no signal is passed to this join", e);
    } finally {
      if (!joined) {
        source.close();
      }
    }
  }

  private static void warn(String message) {
    ProcessLeases.LOG.log(Level.WARNING, message);
  }

  @Override
  public Outcome attempt(Disk lease) throws Failure {
    RunOptions options = engine.options();
    try {
      engine.manager().lockspaces().ensureValid(RunLeases.LOCKSPACE);
    } catch (LeaseException e) {
      throw new Failure(
          ExitCode.LEASE_LOST,
          ("this process has lost its host id in %s, and gets no more leases there\n"
                  + "Close the lease directory, and open it again.")
              .formatted(options.directory().displayPath()),
          e);
    }
    try {
      return acquire(engine.manager().session(HolderLabel.command(options.program())), lease);
    } catch (LeaseRefusedException e) {
      return new Denial(e.code(), e::refusal);
    } catch (LeaseException e) {
      throw Faults.of(options.request(lease).described(), e);
    }
  }

  /** Each lease has a session of its own, because a session runs only one command at a time. */
  private Grant acquire(LeaseSession session, Disk wanted) throws LeaseException {
    try {
      AcquireOptions how = AcquireOptions.DEFAULT.withoutWaiting();
      Lease lease = session.acquire(List.of(engine.options().request(wanted)), how).getFirst();
      return new EngineGrant(engine, session, lease);
    } catch (LeaseException | RuntimeException e) {
      session.close();
      throw e;
    }
  }

  @Override
  public void close() {
    // Whether the host id is free is read from the lockspace, also after a loss.
    engine.leave(() -> false, EngineSource::warn);
    engine.entry().close();
  }

  private static final class EngineGrant implements Grant {
    private final OwnEngine engine;
    private final LeaseSession session;
    private final Lease lease;
    private long validUntil = HostPorts.clock().bootNanos();

    EngineGrant(OwnEngine engine, LeaseSession session, Lease lease) {
      this.engine = engine;
      this.session = session;
      this.lease = lease;
    }

    @Override
    public long lver() {
      return lease.lver();
    }

    /** After a loss the engine reports no remaining time, and the last known expiry stays. */
    @Override
    public synchronized long validUntil() {
      long now = HostPorts.clock().bootNanos();
      engine
          .manager()
          .lockspaces()
          .find(RunLeases.LOCKSPACE)
          .filter(view -> view.remaining().isPositive())
          .ifPresent(view -> validUntil = now + view.remaining().toNanos());
      return validUntil;
    }

    @Override
    public Optional<String> loss() {
      try {
        lease.ensureValid();
        return Optional.empty();
      } catch (LeaseException e) {
        // The users of the library know the directory, and not the name of its lockspace.
        return Optional.of(
            e.detail().replace("lockspace " + RunLeases.LOCKSPACE + " is lost: ", ""));
      }
    }

    /** The engine knows when this is the case, and then kills the process itself. */
    @Override
    public boolean mayBeTaken() {
      return false;
    }

    @Override
    public void release(boolean isLost) {
      try (session) {
        if (!isLost) {
          lease.release();
        }
      } catch (LeaseException e) {
        warn("the release of " + lease.resource() + " goes on in the background: " + e.detail());
      }
    }
  }
}
