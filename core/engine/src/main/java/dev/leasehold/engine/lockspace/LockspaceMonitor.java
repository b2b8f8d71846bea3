// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.JoinOptions.OnLoss;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.engine.spi.KillPhase;
import java.time.Duration;
import java.util.Optional;

/**
 * Monitors one joined lockspace on a task of its own, which does no I/O. It checks that the host
 * lease is still valid, and otherwise stops the holders before the lockspace is left
 * (docs/spec/algorithms.md 4.3, 4.6).
 */
final class LockspaceMonitor {

  /**
   * The longest time between two checks. This is only a safeguard against bugs, because every
   * relevant event wakes this task.
   */
  private static final Duration TICK = Duration.ofSeconds(10);

  private static final Duration KILLING_TICK = Duration.ofMillis(200);

  private final Lockspace lockspace;
  private final Membership membership;
  private final LockspaceTable table;
  private final WatchdogGuard watchdog;
  private final Services services;
  private final HostLease lease;
  private final LateWriteAlarm lateWrites;
  private boolean hasWarned;
  private long watchedHold = Long.MIN_VALUE;
  private long nextAlarm;

  LockspaceMonitor(
      Lockspace lockspace, Membership membership, LockspaceTable table, WatchdogGuard watchdog) {
    this.lockspace = lockspace;
    this.membership = membership;
    this.table = table;
    this.watchdog = watchdog;
    this.services = lockspace.services();
    this.lease = membership.lease();
    this.lateWrites = new LateWriteAlarm(membership, services);
  }

  /** Monitors the lockspace until it is lost or left, and nobody uses it any more. */
  void run() {
    boolean over = false;
    while (!over) {
      long seen = lockspace.changed().version();
      Duration next = KILLING_TICK;
      try {
        lockspace.leaving().ifPresent(this::giveUp);
        Optional<Loss> loss = lease.check();
        over = loss.isPresent() && recover(loss.get());
        next = loss.isPresent() ? KILLING_TICK : watch();
      } catch (RuntimeException e) {
        // The monitor must keep running after any bug of ours.
        services.note("internal error in the check of " + membership.name() + ": " + e);
      }
      if (!over) {
        lockspace.changed().await(seen, next);
      }
    }
  }

  private void giveUp(LossReason reason) {
    String cause =
        reason == LossReason.REMOVED
            ? "the host id is being given back"
            : "the engine is being shut down";
    // The message names a missing file, because the lockspace may be gone when listeners run.
    lease.lose(
        reason,
        membership.file().missing()
            ? "the file " + lockspace.spec().path() + " is missing"
            : cause);
  }

  /** How long to wait for the next check: not beyond the moment at which the lease runs out. */
  private Duration watch() {
    long now = services.clock().bootNanos();
    long next = Math.min(now + TICK.toNanos(), Math.min(lease.expiresAt(), warn(now)));
    return Duration.ofNanos(Math.max(0, next - now));
  }

  /**
   * Warns the listeners that the leases are at risk: when no renewal has succeeded for more than 4
   * io timeouts, and then every io timeout. By then two renewals in a row are missing, which does
   * not happen on healthy storage, and half of the time is left. For a fast failover these times
   * are shorter, but a stall of the storage that the witnesses' promises cover is still not
   * reported before 4 io timeouts. Such a stall is reported up to 2 io timeouts later, if it takes
   * that long to learn whether the other hosts have it, too.
   *
   * @return when to check again, boot-time nanoseconds
   */
  private long warn(long now) {
    long success = lease.hold().bootNanos();
    long interval = lockspace.term().pace().dividedBy(8).toNanos();
    if (success != watchedHold) {
      watchedHold = success;
      nextAlarm = success + 4 * interval + 1;
      // A renewal counts from its start, so a renewal that succeeded after a long hang does not
      // end the risk.
      if (hasWarned && now < nextAlarm) {
        hasWarned = false;
        services.notifyListeners(listener -> listener.outOfRisk(membership.name()));
      }
    }
    if (now >= nextAlarm) {
      if (!lockspace.outages().isSurviving()) {
        hasWarned = true;
        Duration left = lease.remaining();
        services.notifyListeners(listener -> listener.atRisk(membership.name(), left));
      } else if (now - success > 4 * membership.timing().io().toNanos()
          && !lockspace.outages().isExtentUndecided()) {
        hasWarned = true;
        services.notifyListeners(listener -> listener.survivesOutage(membership.name()));
      }
      nextAlarm += ((now - nextAlarm) / interval + 1) * interval;
    }
    return nextAlarm;
  }

  /** Runs one step of recovery, and returns true when nobody uses the lockspace any more. */
  private boolean recover(Loss loss) {
    announce(loss);
    if (inUse()) {
      kill(loss);
      cutOff(loss);
      lateWrites.poll();
      return false;
    }
    lateWrites.over();
    // The order matters: the task that joined releases the host id and closes the watchdog's
    // connection as soon as it is told to stop, so the watchdog must be disarmed by then
    // (docs/spec/algorithms.md 6.3).
    disarm();
    table.toRemoving(lockspace);
    lockspace.stop().cancel();
    return true;
  }

  private void announce(Loss loss) {
    if (lockspace.beginKilling()) {
      services.notifyListeners(
          listener -> listener.lost(membership.name(), loss.reason(), loss.message()));
      services.holders().lockspaceDead(membership);
    }
  }

  private boolean inUse() {
    return services.holders().inUse(membership)
        || lockspace.used()
        || (lockspace.usedByOrphans() && services.holders().hasOrphans(membership));
  }

  private void kill(Loss loss) {
    boolean tellOnly = lockspace.options().onLoss() == OnLoss.TELL_THEN_KILL;
    // A request to leave ends the graceful phase, even if the lockspace was lost before
    // (docs/spec/algorithms.md 4.6).
    boolean toLeave = lockspace.leaving().isPresent() && !tellOnly;
    if (toLeave || services.clock().bootNanos() >= graceEnds(loss, tellOnly)) {
      services.holders().killStep(membership, KillPhase.KILL);
    } else if (!tellOnly) {
      services.holders().killStep(membership, KillPhase.GRACEFUL);
    }
  }

  /**
   * Cuts the holders off from their network disks when that is due, so that their pending writes
   * cannot land. As long as our record is renewed, nobody takes the leases, so the writes have time
   * to land. But a caller that wants to leave or rejoin is not kept waiting for ever by the server
   * of a network disk that does not come back.
   */
  private void cutOff(Loss loss) {
    Duration timeout =
        lockspace.leaving().isPresent()
            ? Duration.ofSeconds(services.config().get(Setting.GRACE_PERIOD))
            : membership.timing().hostDead(0);
    boolean tooLong = services.clock().bootNanos() >= loss.atBootNanos() + timeout.toNanos();
    if (lease.hasRunOut() || tooLong) {
      services.holders().cutOff(membership);
    }
  }

  private long graceEnds(Loss loss, boolean tellOnly) {
    int grace = services.config().get(Setting.GRACE_PERIOD);
    return switch (loss.reason()) {
      case EXPIRED, CORRUPT, REPLACED -> lease.graceEnds(services.config().graceAfterLoss());
      // A request to leave skips the graceful phase (docs/spec/algorithms.md 4.6). The exception is
      // a program that embeds the engine (TELL_THEN_KILL): the holder may be that program itself,
      // so it gets time to release its leases.
      case REMOVED, SHUTDOWN ->
          tellOnly ? loss.atBootNanos() + Duration.ofSeconds(grace).toNanos() : loss.atBootNanos();
    };
  }

  private void disarm() {
    try {
      watchdog.clear();
    } catch (WatchdogException first) {
      services.tasks().sleep(Duration.ofMillis(500));
      try {
        watchdog.clear();
      } catch (WatchdogException second) {
        services.note(
            "the watchdog test of %s could not be cleared, this host may be reset: %s"
                .formatted(membership.name(), second.getMessage()));
      }
    }
  }
}
