// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.Threads;
import dev.leasehold.run.LeaseSource.Grant;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * A lease that this process holds for itself. If it is lost and not released within the grace
 * period, the process is killed. Thread-safe.
 *
 * <p>The monitor that does so has a platform thread and does no I/O. So neither storage nor a
 * daemon that hangs can delay it, nor an application that keeps all carriers of virtual threads
 * busy.
 */
public final class ProcessLease {
  private static final long TICK_MILLIS = 200;
  private static final int SIGKILL = 9;

  private final String name;
  private final Grant grant;
  private final Duration grace;
  private final Consumer<ProcessLease> whenReleased;
  private final Clock clock = HostPorts.clock();
  private final CompletableFuture<String> lost = new CompletableFuture<>();

  /**
   * Held during a release, which may block on storage. This object's own lock is never held while
   * blocking.
   */
  private final Object releasing = new Object();

  private boolean released;
  private Optional<String> loss = Optional.empty();

  /** When the process is killed, in boot-time nanoseconds. */
  private long deadline = Long.MAX_VALUE;

  ProcessLease(String name, Grant grant, RunOptions options, Consumer<ProcessLease> whenReleased) {
    this.name = name;
    this.grant = grant;
    this.grace = Duration.ofSeconds(graceSeconds(options));
    this.whenReleased = whenReleased;
  }

  /** The grace period is the same with and without a daemon. */
  static int graceSeconds(RunOptions options) {
    return options.graceWhenLost(/* byDaemon= */ true);
  }

  void startMonitor() {
    String outlook =
        "; this process is killed unless it closes the lease within at most %s s"
            .formatted(grace.toSeconds());
    onLoss(why -> ProcessLeases.LOG.log(Level.ERROR, why + outlook));
    Threads.start("leasehold monitor " + name, this::monitor);
  }

  /** Returns the version of the lease, which has a meaning only if the lease is exclusive. */
  public long lver() {
    return grant.lver();
  }

  /**
   * Returns a sentence that says why the lease is not valid, or nothing if it is. Does no I/O. A
   * lease that was once found invalid stays so.
   */
  public synchronized Optional<String> invalidReason() {
    if (loss.isEmpty() && !released) {
      long now = clock.bootNanos();
      long validUntil = grant.validUntil();
      loss =
          grant
              .loss()
              .or(() -> Optional.of("it was not renewed in time").filter(_ -> now >= validUntil))
              .map(why -> "lease " + name + " is lost: " + why);
      if (loss.isPresent()) {
        deadline = Math.min(now, validUntil) + grace.toNanos();
      }
    }
    return loss.isEmpty() && released ? Optional.of("lease " + name + " was closed") : loss;
  }

  /**
   * Calls {@code callback} once, on a new thread, when the lease is lost, or at once if it was lost
   * already. The callback receives the sentence of {@link #invalidReason}.
   */
  public void onLoss(Consumer<String> callback) {
    CompletableFuture<Void> _ =
        lost.thenAccept(why -> Threads.start("leasehold loss " + name, () -> callback.accept(why)));
  }

  private void monitor() {
    boolean isOver = false;
    while (!isOver) {
      Threads.sleep(TICK_MILLIS);
      Optional<String> untold;
      synchronized (this) {
        if (invalidReason().isPresent()
            && !released
            && (clock.bootNanos() >= deadline || grant.mayBeTaken())) {
          killThisProcess();
        }
        untold = released ? Optional.empty() : loss;
        isOver = released;
      }
      untold.ifPresent(lost::complete);
    }
  }

  /** Ends the process without running shutdown hooks, which could go on using the lease. */
  private static void killThisProcess() {
    try {
      Processes processes = HostPorts.processes();
      processes.find(processes.self()).ifPresent(self -> self.signal(SIGKILL));
    } finally {
      // The first process of a container cannot send SIGKILL to itself.
      Runtime.getRuntime().halt(ExitCode.SIGNALLED + SIGKILL);
    }
  }

  /** Releases the lease, and waits for that even if the thread is interrupted. Idempotent. */
  public void release() {
    synchronized (releasing) {
      boolean isLost;
      synchronized (this) {
        if (released) {
          return;
        }
        isLost = invalidReason().isPresent();
        released = true;
      }
      Uninterrupted.run(() -> grant.release(isLost));
      whenReleased.accept(this);
    }
  }
}
