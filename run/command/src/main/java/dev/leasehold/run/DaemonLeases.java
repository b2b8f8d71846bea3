// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.report.hostdaemon.DaemonReader;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.run.DaemonHolder.Refused;
import dev.leasehold.run.RunLeases.Needs;
import dev.leasehold.sanlock.client.SanlockException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.ThreadLocalRandom;

/**
 * The leases that this host's daemon holds for a run, over a {@link DaemonConnection}. The daemon
 * renews them. This class polls their state, so that the command is ended in time even if the
 * daemon fails (docs/decisions/0062-a-run-is-a-client-of-the-daemon.md).
 */
final class DaemonLeases implements RunLeases {
  private static final long WATCH_MILLIS = 1000;
  private static final long RETRY_MILLIS = 300;
  private static final int RETRIES = 3;
  private static final int CALLS_BEFORE_REPORT = 3;

  /**
   * The holder of a busy lease is looked up only once in this many tries, as that reads the disk.
   */
  private static final int TRIES_PER_HOLDER_LOOKUP = 10;

  /**
   * The pauses in milliseconds before each write of the holder note. The note is written twice,
   * because a busy daemon may overwrite the first with its own note.
   */
  private static final long[] NOTE_PAUSES = {100, 1900};

  private final Needs run;
  private final LeaseDirectory directory;
  private final LossWatch losses;
  private final ServingDaemon daemon;
  private final DaemonConnection connection;
  private final DaemonHolder holder;
  private final DaemonReader reader;
  private final DirectLeaseAccess leaseFiles;
  private final Clock clock = HostPorts.clock();
  private volatile long validUntil;

  /**
   * How long the leases stay valid after a renewal; eight io timeouts, or less with fast failover.
   */
  private volatile Duration validFor;

  private volatile boolean over;
  private boolean atRisk;

  DaemonLeases(Needs run, ServingDaemon daemon, DaemonConnection connection) {
    this.run = run;
    this.directory = run.options().directory();
    this.losses = run.losses();
    this.daemon = daemon;
    this.connection = connection;
    int pid = HostPorts.processes().self().pid();
    this.holder = new DaemonHolder(run.options(), daemon, daemon.client().process(pid));
    this.reader = daemon.reader();
    this.leaseFiles = new DirectLeaseAccess(run.options(), daemon.space());
    this.validUntil = validUntil(daemon.report().askedNanos(), daemon.space());
    this.validFor = validFor(daemon.space());
  }

  private static Duration validFor(DaemonSpace space) {
    Duration usual = Duration.ofSeconds(8L * Math.max(1, space.ioTimeout()));
    return Collections.min(List.of(usual, space.unrenewed().plus(space.lostIn())));
  }

  /**
   * Returns when the leases expire, in boot-time nanoseconds. One second is subtracted, because the
   * daemon reports whole seconds.
   */
  static long validUntil(long askedNanos, DaemonSpace space) {
    return askedNanos + space.lostIn().minusSeconds(1).toNanos();
  }

  // ---- acquiring ----

  @Override
  public void take(ProcessId command) throws Failure, InterruptedException {
    Thread taking = Thread.currentThread();
    run.interruption().abortWith(taking::interrupt);
    Optional<Refusal> refusal;
    try {
      refusal = takeAll();
    } finally {
      run.interruption().abortWith(() -> {});
      boolean _ = Thread.interrupted();
    }
    if (refusal.isPresent()) {
      throw RunLeases.failure(refusal.get());
    }
    long since = clock.wallTime().getEpochSecond();
    run.entry().change(record -> record.holding(daemon.space().hostId(), since));
    poll();
    Threads.start("leases", this::watch);
    Threads.start("notes", () -> note(command, since));
  }

  /**
   * Writes the holder notes. They replace the notes that the daemon has written, which name this
   * process instead of the command.
   */
  private void note(ProcessId command, long since) {
    for (long millis : NOTE_PAUSES) {
      Threads.sleep(millis);
      for (Disk disk : run.options().leases()) {
        if (!over) {
          leaseFiles.note(disk, command, since);
        }
      }
    }
  }

  /** Acquires all leases or none, and retries as long as that may help. */
  private Optional<Refusal> takeAll() throws Failure {
    RunOptions options = run.options();
    WaitReport report = new WaitReport(run.terminal(), clock, options.quiet());
    long end = clock.bootNanos() + options.maxWait().toNanos();
    List<Disk> order = new ArrayList<>(options.leases());
    int waits = 0;
    try (Ticker _ = Ticker.start(run.terminal(), options.quiet(), report::line)) {
      for (int tries = 1; ; tries++) {
        Optional<Refused> refused = holder.attempt(order);
        if (refused.isEmpty()) {
          return Optional.empty();
        }
        holder.releaseTaken();
        Disk disk = refused.get().disk();
        boolean inTime = clock.bootNanos() < end;
        Pause pause = pause(refused.get(), tries, inTime);
        if (pause == Pause.NONE || Thread.currentThread().isInterrupted()) {
          return Optional.of(holder.refusal(refused.get()));
        }
        if (pause == Pause.FOR_HOLDER && waits++ % TRIES_PER_HOLDER_LOOKUP == 0) {
          report.waitingForHolder(holder.refusal(refused.get()), end);
        } else if (pause == Pause.FOR_DEAD_HOST
            && tries == CALLS_BEFORE_REPORT
            && !options.quiet()) {
          run.announcer()
              .announce(
                  holder.refusal(refused.get()).message() + ": waiting until that is certain");
        }
        // Try the refused lease first, so that the other leases are not acquired and released again
        // at each attempt.
        order.remove(disk);
        order.addFirst(disk);
        sleep(pause);
      }
    }
  }

  /** The reason for waiting before the next attempt. */
  private enum Pause {
    NONE,
    /** The lease is being released, acquired or removed at this moment. */
    MOMENT,
    /** The lease's owner is unresponsive, but not yet known to be dead. */
    FOR_DEAD_HOST,
    /** The lease has a holder that may release it in time. */
    FOR_HOLDER
  }

  private Pause pause(Refused refused, int tries, boolean inTime) {
    ErrorCode code = refused.code();
    return switch (code) {
      case ACQUIRE_OWNED_RETRY ->
          inTime || run.options().maxWait().isZero() ? Pause.FOR_DEAD_HOST : Pause.NONE;
      case LEADER_MAGIC ->
          tries < DaemonHolder.LONG_RETRIES && leaseFiles.isBeingRemoved(refused.disk())
              ? Pause.MOMENT
              : Pause.NONE;
      case EAGAIN, EBUSY, ACQUIRE_OWNED, ACQUIRE_OTHER, ACQUIRE_SHRETRY, ESTALE ->
          tries < RETRIES ? Pause.MOMENT : inTime ? Pause.FOR_HOLDER : Pause.NONE;
      default -> code.isInUse() && inTime ? Pause.FOR_HOLDER : Pause.NONE;
    };
  }

  private static void sleep(Pause pause) {
    long millis =
        pause == Pause.MOMENT ? RETRY_MILLIS : 500 + ThreadLocalRandom.current().nextInt(1000);
    try {
      Thread.sleep(millis);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt(); // a signal arrived; takeAll checks the flag
    }
  }

  // ---- monitoring ----

  /** Monitors the leases until they are released or lost. */
  private void watch() {
    long next = clock.bootNanos();
    while (!over && losses.lost().isEmpty()) {
      Threads.sleep(WATCH_MILLIS);
      long now = clock.bootNanos();
      boolean isDue = now >= next;
      next = isDue ? now + Math.max(1, validFor.toSeconds() / 16) * 1_000_000_000L : next;
      if (!over && !check(isDue)) {
        endBeforeItsSuccessorJoins();
      }
    }
  }

  /**
   * Checks the state of the leases.
   *
   * @param ask whether to query the daemon, too
   * @return false if the connection to the daemon has ended
   */
  private boolean check(boolean ask) {
    if (connection.ended()) {
      lost("this host's daemon has ended, and nobody renews them");
      return false;
    }
    if (ask) {
      poll();
    }
    evaluate();
    return true;
  }

  /** Queries the daemon once for the state of the lockspace and of the leases. */
  private void poll() {
    long asked = clock.bootNanos();
    try {
      Optional<DaemonSpace> space = reader.space(directory);
      if (space.isEmpty()) {
        // An answer ends with its connection, so a daemon that dies can leave half an answer.
        space = reader.space(directory);
      }
      if (space.isEmpty()) {
        lost("this host's daemon has left the lockspace");
        return;
      }
      switch (space.get().health()) {
        case WELL, MISSING, FAILING, OUTAGE, AT_RISK -> {
          validFor =
              space.get().health() == DaemonSpace.Health.WELL ? validFor(space.get()) : validFor;
          validUntil = validUntil(asked, space.get());
          losses.renewed(LOCKSPACE, 0);
        }
        case LOST -> lost("this host's daemon could not renew them in time");
        case JOINING -> {
          // The daemon was restarted and is resuming the lockspace. Meanwhile the last renewal
          // counts, unless the daemon extends the lease during an outage.
          if (space.get().remaining().isPresent()) {
            validUntil = validUntil(asked, space.get());
            losses.renewed(LOCKSPACE, 0);
          }
        }
        case LEAVING -> lost("this host's daemon leaves the lockspace");
      }
      if (!over && !holder.holdsAll()) {
        lost("somebody had this host's daemon release them");
      }
    } catch (IOException | SanlockException e) {
      // The daemon may be busy or handing over to its successor, and the leases are still valid.
      LeaseException why = new LeaseException(ErrorCode.EIO, "this host's daemon does not answer");
      losses.renewalFailed(LOCKSPACE, why, Duration.ZERO);
    }
  }

  /**
   * Reports the leases as at risk or lost by comparing the clock with their expiry. This works even
   * while the daemon does not answer.
   */
  private synchronized void evaluate() {
    long left = validUntil - clock.bootNanos();
    // Half of the validity, less 2 s for the polling interval and the rounding to whole seconds.
    Duration half = validFor.dividedBy(2).minusSeconds(2);
    if (left <= 0) {
      lost("they were not renewed in time");
    } else if (left < half.toNanos()) {
      atRisk = true;
      losses.atRisk(LOCKSPACE, Duration.ofNanos(left));
    } else if (atRisk) {
      atRisk = false;
      losses.outOfRisk(LOCKSPACE);
    }
  }

  private synchronized void lost(String message) {
    if (!over && losses.lost().isEmpty()) {
      losses.lost(LOCKSPACE, LossReason.EXPIRED, message);
    }
  }

  /**
   * Kills the command as soon as a new daemon has the lockspace. That daemon may join under the
   * same host id, which frees the old daemon's leases for all hosts and leaves no time for an
   * orderly shutdown.
   */
  private void endBeforeItsSuccessorJoins() {
    while (!over) {
      try {
        if (reader.space(directory).isPresent()) {
          run.killAtOnce().run();
          return;
        }
      } catch (IOException | SanlockException e) {
        // No new daemon is running yet.
      }
      Threads.sleep(RETRY_MILLIS);
    }
  }

  @Override
  public boolean areGood() {
    if (losses.lost().isEmpty()) {
      boolean _ = check(true); // The daemon may have ended the command a moment ago.
    }
    return losses.lost().isEmpty();
  }

  @Override
  public OptionalLong validUntil() {
    return OptionalLong.of(validUntil);
  }

  // ---- releasing ----

  @Override
  public void release() {
    over = true;
    if (holder.releaseTaken()) {
      connection.onLeasesReleased();
    }
  }
}
