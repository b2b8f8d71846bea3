// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Threads;
import dev.leasehold.run.local.RunProcesses;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * The command of a run with everything it starts, and the guard beside it. Thread-safe.
 *
 * <p>Every descendant of the run's keeper counts, so that a shell script's children and a program
 * that went into the background are ended with the command, and keep the leases held.
 */
final class RunningCommand implements AutoCloseable {
  private static final int SIGINT = 2;
  private static final int SIGKILL = 9;
  private static final int SIGTERM = 15;
  private static final long POLL_MILLIS = 200;
  private static final long SCAN_MILLIS = 1000;
  private static final int EARLY_SCANS = 15;
  private static final Duration FOREVER = Duration.ofDays(3650);

  /**
   * How long after this process's deadline the guard kills the command. The guard is only the
   * fallback, and must not act first.
   */
  private static final Duration GUARD_LAG = Duration.ofSeconds(2);

  /** How long a wait may take before the user is told about it. */
  private static final Duration REPORT_DELAY = Duration.ofSeconds(2);

  private final Announcer announcer;
  private final RunOptions options;
  private final Clock clock = HostPorts.clock();

  private final RunProcesses tree;
  private final ProcessId self;
  private final Gate gate;
  private final Guard guard;
  private final KeptConnection kept;
  private final RunWrites writes;
  private final ProcessId id;
  private volatile long validUntil;
  private volatile boolean ending;
  private volatile boolean allExited;
  private volatile boolean givenUp;

  /**
   * Starts the process that will execute the command, and its guard.
   *
   * @param mark the mark for the environment of the run's processes
   * @param record the file of the run
   * @param kept the connection that must stay open while the command may write
   * @param descriptors the descriptors that the command inherits, by number
   */
  RunningCommand(
      String mark,
      Path record,
      RunOptions options,
      KeptConnection kept,
      Map<Integer, Integer> descriptors,
      Announcer announcer,
      Processes processes)
      throws Failure {
    this.options = options;
    this.announcer = announcer;
    this.tree = new RunProcesses(processes);
    this.self = processes.self();
    this.kept = kept;
    this.writes = new RunWrites(processes, options.leasedPaths());
    Runnable onLoss =
        () -> announcer.announce("the guard was killed; a new guard process has replaced it");
    this.guard = new Guard(mark, record, options, kept, onLoss);
    boolean started = false;
    try {
      this.gate = new Gate(mark, options.command(), descriptors, processes);
      this.id = gate.id();
      guard.watch(id, gate.keeperId());
      started = true;
    } finally {
      if (!started) {
        guard.done();
      }
    }
    Threads.start("keeper", this::killIfKeeperIsKilled);
  }

  /**
   * Kills the run if its keeper is killed. Without the keeper, the guard could not find all
   * processes of the run if this process died.
   */
  private void killIfKeeperIsKilled() {
    if (gate.keeperEnded().join() == 0) {
      return;
    }
    announcer.announce(
        "the keeper of this run (pid %d) was killed, so the command is killed too. Start it again."
            .formatted(gate.keeperId().pid()));
    while (!signalAll(SIGKILL)) {
      Threads.sleep(POLL_MILLIS);
    }
  }

  /** The command's process. */
  ProcessId id() {
    return id;
  }

  /** Tells the guard when the leases expire, in boot-time nanoseconds. */
  void leasesValidUntil(long bootNanos) {
    if (!ending) {
      validUntil = bootNanos;
      guardUntil(bootNanos);
    }
  }

  private synchronized void guardUntil(long bootNanos) {
    if (!allExited) {
      guard.until(bootNanos + GUARD_LAG.toNanos());
    }
  }

  /**
   * Records that all processes have ended. The guard no longer needs to kill, but stays to clean up
   * if this process dies.
   */
  private synchronized void markAllExited() {
    allExited = true;
    guard.until(clock.bootNanos() + FOREVER.toNanos());
  }

  /** Lets the process execute the command. */
  void open() throws Failure {
    if (!gate.isAlive()) {
      throw new Failure(
          ExitCode.CANNOT_EXECUTE, "the command's process was killed before it was started");
    }
    gate.open();
    if (writes.hasDisks()) {
      Threads.start("writers", this::noteWriters);
    }
  }

  /**
   * Scans for the command's descendants and tracks their writes. It scans more often at first, when
   * most of them open their disks.
   */
  private void noteWriters() {
    for (int scan = 0; !allExited; scan++) {
      try (RunProcesses.Found found = found()) {
        writes.note(found);
      }
      Threads.sleep(scan < EARLY_SCANS ? SCAN_MILLIS : 10 * SCAN_MILLIS);
    }
  }

  /**
   * Waits until the command has ended, and returns its exit code, or 128 plus the number of the
   * signal that killed it.
   */
  int awaitEnd() {
    return gate.ended().join();
  }

  /** Passes a signal on, unless the terminal has sent it to the command too. */
  void pass(int signal) {
    if (signal == SIGINT && ProcFile.isInForeground()) {
      return;
    }
    if (signal == SIGTERM && ending) {
      // All processes have had SIGTERM, which a daemon that has lost the leases keeps sending.
      return;
    }
    if (gate.isAlive()) {
      gate.signal(signal);
    } else {
      signalAll(signal);
    }
  }

  private RunProcesses.Found found() {
    Set<Integer> spared = Set.of(gate.reporterPid());
    if (!gate.keeperEnded().isDone()) {
      RunProcesses.Found found = tree.find(gate.keeperId(), id, spared);
      String waits = "its keeper, pid " + gate.keeperId().pid() + ", has not ended";
      return new RunProcesses.Found(found.alive(), found.doubt().or(() -> Optional.of(waits)));
    }
    if (gate.keeperEnded().join() == 0) {
      return new RunProcesses.Found(List.of(), Optional.empty());
    }
    // This process has adopted the keeper's children. One walk may miss a process whose parent
    // ends meanwhile.
    RunProcesses.Found first = tree.find(self, id, spared);
    if (!first.nobody()) {
      return first;
    }
    Threads.sleep(POLL_MILLIS);
    return tree.find(self, id, spared);
  }

  /** Waits for a moment, or until the keeper ends. */
  private void pause() {
    if (gate.keeperEnded().isDone()) {
      Threads.sleep(POLL_MILLIS);
    } else {
      int _ =
          gate.keeperEnded().copy().completeOnTimeout(0, POLL_MILLIS, TimeUnit.MILLISECONDS).join();
    }
  }

  /** Signals all processes of the run, and returns whether it is certain that none was alive. */
  private boolean signalAll(int signal) {
    try (RunProcesses.Found found = found()) {
      writes.note(found);
      found.alive().forEach(handle -> handle.signal(signal));
      return found.nobody();
    }
  }

  /**
   * Waits until it is certain that all processes of the run have ended, and that none of their
   * writes can still reach the storage. Tells the user if that takes long.
   */
  void awaitAllExitedAndWrites() {
    awaitAllExited();
    awaitLanded();
  }

  private void awaitAllExited() {
    long since = clock.bootNanos();
    boolean reported = false;
    while (!allExited) {
      try (RunProcesses.Found found = found()) {
        if (found.nobody()) {
          markAllExited();
          return;
        }
        writes.note(found);
        // The keeper ends a moment after the last process.
        boolean isSure = !found.alive().isEmpty();
        if (!reported
            && !ending
            && (isSure || clock.bootNanos() - since > REPORT_DELAY.toNanos())) {
          announcer.announce(message(found));
          reported = true;
        }
      }
      pause();
    }
  }

  private void awaitLanded() {
    long since = clock.bootNanos();
    boolean reported = false;
    while (!givenUp && !writes.settled(ending)) {
      long now = clock.bootNanos();
      if (!reported && now - since > REPORT_DELAY.toNanos()) {
        reported = true;
        announcer.announce(
            "the command has ended, but what it wrote may still land on "
                + writes.where()
                + ": the leases stay held until it cannot");
      }
      // By now other hosts may have taken the lost leases, so waiting any longer is of no use.
      if (ending && now - validUntil > Duration.ofSeconds(options.watchdogFire()).toNanos()) {
        announcer.announce(
            "what the command wrote may still land on "
                + writes.where()
                + ", and others may take the leases now: reset this host before the disks are used"
                + " elsewhere");
        givenUp = true;
      }
      Threads.sleep(POLL_MILLIS);
    }
  }

  private String message(RunProcesses.Found found) {
    if (found.alive().isEmpty()) {
      return "it is not known whether the command has left processes behind ("
          + found.doubt().orElse("")
          + "): the leases stay held until it can";
    }
    return (gate.isAlive()
            ? "the command still runs ("
            : "the command has ended but left processes behind (")
        + String.join(", ", found.alive().stream().map(left -> "pid " + left.id().pid()).toList())
        + "): the leases stay held until they end";
  }

  /**
   * Ends all processes of the run because the leases are lost: SIGTERM at once, SIGKILL after the
   * grace period, which counts from the expiry of the leases. Returns at once.
   */
  void endForLoss(Duration grace) {
    ending = true;
    long killAt = Math.min(validUntil, clock.bootNanos()) + grace.toNanos();
    guardUntil(killAt);
    Threads.start("ending", () -> end(killAt));
  }

  private void end(long killAt) {
    signalAll(SIGTERM);
    boolean nobody = false;
    while (!nobody && clock.bootNanos() < killAt) {
      writes.cutOff(false);
      Threads.sleep(POLL_MILLIS);
      try (RunProcesses.Found found = found()) {
        nobody = found.nobody();
      }
    }
    while (!nobody) {
      nobody = signalAll(SIGKILL);
      writes.cutOff(true);
      Threads.sleep(POLL_MILLIS);
    }
    while (!writes.settled(true)) {
      writes.cutOff(true);
      Threads.sleep(POLL_MILLIS);
    }
  }

  /** Whether the command may have been started. */
  boolean wasOpened() {
    return gate.isOpen();
  }

  /**
   * Ends the guard if nothing is left to guard. Otherwise the guard acts when this process exits.
   */
  @Override
  public void close() {
    gate.close();
    if (allExited || !gate.isOpen()) {
      if (kept.isNeeded()) {
        guard.leaving();
      } else {
        guard.done();
      }
    }
  }
}
