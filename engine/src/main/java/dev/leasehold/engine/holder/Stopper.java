// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.holder;

import dev.leasehold.engine.port.Processes;
import dev.leasehold.lease.Clock;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Makes holders stop: in recovery, step by step (docs/spec/algorithms.md 4.6), and on request
 * (3.9). Only a pinned process is ever signalled, never a bare pid. Thread-safe; nothing here
 * blocks.
 */
public record Stopper(HolderTable table, Processes processes, Clock clock) {

  /**
   * Attempts per holder to stop it gracefully, and again as many to kill it; after those only its
   * end or the watchdog helps.
   */
  public static final int MAX_ATTEMPTS = 100;

  private static final long INTERVAL_NANOS = Duration.ofSeconds(1).toNanos();

  /**
   * What one step did.
   *
   * @param holder whom it concerned, as it was before
   * @param action in words, e.g. "SIGTERM" or "killpath /usr/bin/x"; empty if the step only counted
   * @param stuck whether this was the last attempt to kill it
   */
  public record Step(HolderSnapshot holder, Optional<String> action, boolean stuck) {}

  private record Plan(
      Holder holder,
      HolderSnapshot before,
      boolean last,
      Optional<List<String>> program,
      int signal) {}

  /**
   * One step of killing a holder, at most one a second and {@link #MAX_ATTEMPTS} of each kind. The
   * first that is not graceful is not held up by those that were: a long graceful period must not
   * use up the attempts that count.
   *
   * @param graceful its kill program, once, or SIGTERM; else SIGKILL; all within its restrictions
   * @return empty if it was not yet time, or too often tried, or the holder has ended
   */
  public Optional<Step> step(HolderId id, boolean graceful) {
    long now = clock.bootNanos();
    Optional<Plan> plan;
    synchronized (table.lock()) {
      plan = table.find(id).flatMap(holder -> plan(holder, graceful, now));
    }
    return plan.map(this::carryOut);
  }

  private static Optional<Plan> plan(Holder holder, boolean graceful, long now) {
    boolean firstKill = !graceful && !holder.killedForGood;
    int before = firstKill ? 0 : holder.killAttempts;
    boolean tooSoon = before > 0 && now - holder.lastKillNanos < INTERVAL_NANOS;
    if (holder.ended || tooSoon || before >= MAX_ATTEMPTS) {
      return Optional.empty();
    }
    HolderSnapshot seen = holder.snapshot();
    holder.killAttempts = before + 1;
    holder.killedForGood |= !graceful;
    holder.lastKillNanos = now;
    boolean last = !graceful && holder.killAttempts == MAX_ATTEMPTS;
    if (graceful && holder.killPath.isPresent()) {
      OptionalInt pid = OptionalInt.of(holder.process.id().pid());
      Optional<List<String>> program =
          holder.killPathRun ? Optional.empty() : holder.killPath.map(path -> path.argv(pid));
      return Optional.of(new Plan(holder, seen, last, program, 0));
    }
    int wanted = graceful ? Restrictions.SIGTERM : Restrictions.SIGKILL;
    int signal = holder.restrictions.substitute(wanted);
    return Optional.of(new Plan(holder, seen, last, Optional.empty(), signal));
  }

  private Step carryOut(Plan plan) {
    Optional<String> action = Optional.empty();
    if (plan.program.isPresent()) {
      if (processes.run(plan.program.get())) {
        synchronized (table.lock()) {
          plan.holder.killPathRun = true;
        }
        action = Optional.of("killpath " + String.join(" ", plan.program.get()));
      }
    } else if (plan.signal != 0) {
      plan.holder.process.signal(plan.signal);
      action = Optional.of(plan.signal == Restrictions.SIGKILL ? "SIGKILL" : "SIGTERM");
    }
    return new Step(plan.before, action, plan.last);
  }

  /**
   * Acts on a request of another host for a lease (docs/spec/algorithms.md 3.9). No retry, no
   * escalation.
   *
   * @param killPath as it was when the lease was acquired; its pid argument is never appended
   * @param restrictions likewise
   */
  public void requested(
      HolderId id, boolean force, Optional<KillPath> killPath, Restrictions restrictions) {
    Optional<Processes.Handle> process;
    synchronized (table.lock()) {
      process = table.find(id).filter(holder -> !holder.ended).map(holder -> holder.process);
    }
    if (process.isEmpty()) {
      return;
    }
    if (!force && killPath.isPresent()) {
      processes.run(killPath.get().argv(OptionalInt.empty()));
      return;
    }
    // Each request knows one substitution only, unlike recovery.
    int signal =
        force
            ? (restrictions.sigkill() ? Restrictions.SIGTERM : Restrictions.SIGKILL)
            : (restrictions.sigterm() ? Restrictions.SIGKILL : Restrictions.SIGTERM);
    process.get().signal(signal);
  }

  /**
   * The leases of a holder are lost and others may take them soon: what it wrote is never to land.
   * Nothing happens before it was killed for good, or is on its way out: asked to stop, it may be
   * writing in good order.
   */
  public void cutOff(HolderId id) {
    Optional<Processes.Handle> process;
    boolean killed;
    synchronized (table.lock()) {
      process = table.find(id).map(holder -> holder.process);
      killed = table.find(id).map(holder -> holder.killedForGood).orElse(false);
    }
    process.filter(handle -> killed || handle.ending()).ifPresent(Processes.Handle::cutOff);
  }

  /**
   * What may still land of a holder that keeps its leases although it was killed for good, or is on
   * its way out: it hangs on storage, or has left its connection to another process.
   */
  public Optional<PendingWrites> lingering(HolderId id) {
    Optional<PendingWrites> left;
    boolean killed;
    synchronized (table.lock()) {
      left = table.find(id).map(Holder::pendingWrites);
      killed = table.find(id).map(holder -> holder.killedForGood).orElse(false);
    }
    return left.filter(
        writes -> killed || (!writes.mayLandOn().isEmpty() && writes.mustBeAwaited()));
  }

  /** A holder that has given up all its leases is no longer to be stopped (4.6). */
  public void cancelStop(HolderId id) {
    synchronized (table.lock()) {
      table
          .find(id)
          .ifPresent(
              holder -> {
                holder.killAttempts = 0;
                holder.killedForGood = false;
                holder.killPathRun = false;
              });
    }
  }
}
