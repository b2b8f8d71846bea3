// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.lease.Clock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.run.RunLeases.Needs;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Supplier;

/** The leases of a run that joins the lockspace by itself, with an engine in this process. */
final class EngineLeases implements RunLeases {

  private final Needs run;
  private final OwnEngine engine;
  private final LeaseManager manager;
  private final Clock clock = HostPorts.clock();

  /**
   * @param watchdog resets this host if the leases are lost and the command cannot be ended
   * @param unpublishedFire see {@link WatchdogFire#outsideTheCluster}
   */
  EngineLeases(Needs run, RunWatchdog watchdog, int unpublishedFire) {
    this.run = run;
    this.engine =
        OwnEngine.start(
            run.options(),
            watchdog.fireTimeout(),
            run.options().grace(),
            unpublishedFire,
            watchdog,
            run.terminal(),
            run.entry(),
            run.interruption());
    this.manager = engine.manager();
    manager.addListener(run.losses());
  }

  @Override
  public void take(ProcessId command) throws Failure, InterruptedException {
    LockspaceView view = engine.join(JoinOptions.OnLoss.SIGNAL, run.announcer()::announce);
    run.losses().renewed(LOCKSPACE, 0);
    run.interruption().abortWith(manager.leases()::stop);
    HolderId holder;
    try {
      // Lifetime.CONNECTION, so that processes that outlive the command keep the leases held too.
      HolderLabel label = HolderLabel.command(run.options().program());
      holder = manager.leases().register(command.pid(), Lifetime.CONNECTION, label);
    } catch (LeaseException e) {
      run.interruption().check();
      throw Faults.of("the command", e);
    }
    Optional<Refusal> refusal = acquire(holder);
    run.interruption().check();
    if (refusal.isPresent()) {
      throw RunLeases.failure(refusal.get());
    }
    long since = clock.wallTime().getEpochSecond();
    run.entry().change(record -> record.holding(view.spec().hostId(), since));
  }

  /** Acquires all leases or none; returns the refusal if it acquired none. */
  private Optional<Refusal> acquire(HolderId holder) {
    RunOptions options = run.options();
    WaitReport report = new WaitReport(run.terminal(), clock, options.quiet());
    AcquireOptions how = AcquireOptions.DEFAULT.reportingTo(report);
    long end = clock.bootNanos() + options.maxWait().toNanos();
    List<LeaseRequest> leases = options.leases().stream().map(options::request).toList();
    try (Ticker _ = Ticker.start(run.terminal(), options.quiet(), report::line)) {
      return inTime(options.ioTimeout(), () -> attempt(holder, leases, how, end));
    }
  }

  /**
   * @param end until when to wait for another holder, in boot-time nanoseconds
   */
  private Optional<Refusal> attempt(
      HolderId holder, List<LeaseRequest> leases, AcquireOptions how, long end) {
    Duration left = Duration.ofNanos(end - clock.bootNanos());
    AcquireOptions patient = left.isPositive() ? how.waitingUpTo(left) : how;
    return switch (manager.leases().acquire(holder, new AcquireRequest(leases, patient))) {
      case AcquireResult.Granted _ -> Optional.empty();
      case AcquireResult.Refused refused -> Optional.of(refused.refusal());
    };
  }

  /**
   * Tries a second time if the io timeout is short and was missed. Until the engine has undone the
   * writes of the first attempt, it refuses the same lease with EAGAIN and names no holder. In that
   * case the first refusal is returned.
   */
  static Optional<Refusal> inTime(int ioTimeout, Supplier<Optional<Refusal>> attempt) {
    Optional<Refusal> first = attempt.get();
    if (first.filter(why -> Joiner.isRetryable(ioTimeout, why.code())).isEmpty()) {
      return first;
    }
    Optional<Refusal> second = attempt.get();
    boolean isOurs =
        second.filter(why -> why.code() == ErrorCode.EAGAIN && why.culprit().isEmpty()).isPresent();
    return isOurs ? first : second;
  }

  @Override
  public OptionalLong validUntil() {
    long now = clock.bootNanos();
    return manager
        .lockspaces()
        .find(LOCKSPACE)
        .map(view -> OptionalLong.of(now + view.remaining().toNanos()))
        .orElse(OptionalLong.empty());
  }

  @Override
  public boolean areGood() {
    try {
      manager.lockspaces().ensureValid(LOCKSPACE);
      return run.losses().lost().isEmpty();
    } catch (LeaseException e) {
      return false;
    }
  }

  /**
   * Releases the leases and the host id. If that fails, the next run on this machine tries again.
   */
  @Override
  public void release() {
    engine.leave(() -> run.losses().lost().isPresent(), run.announcer()::announce);
  }
}
