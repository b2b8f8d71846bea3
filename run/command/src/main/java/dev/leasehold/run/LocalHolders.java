// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.Threads;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.run.local.RunEntry;
import dev.leasehold.run.local.RunRecord;
import dev.leasehold.run.local.RunRecord.Phase;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Stream;

/**
 * Keeps the runs of this machine off each other's disks, regardless of the disks' names and of the
 * lease directories. Each run records its disks and then reads the records of the others
 * (docs/decisions/0067-a-run-on-one-machine-is-a-lock.md).
 */
record LocalHolders(RunOptions options, Terminal terminal) {
  /**
   * The number of quick attempts. Two runs that start at the same moment see each other, and back
   * off for random times.
   */
  private static final int QUICK_ATTEMPTS = 6;

  private static final int MIN_MILLIS = 10;
  private static final long POLL_MILLIS = 1000;

  /**
   * The time within which the guard kills the processes of a run with leases after that run has
   * died.
   */
  private static final Duration DEATH = Duration.ofSeconds(3);

  /** A conflict: another run uses a wanted disk, perhaps under another name. */
  private record Use(RunRecord run, Disk held, Disk wanted) {}

  /**
   * Records a run as soon as no other run on this machine uses its disks.
   *
   * @throws Failure if another run uses a disk for longer than the user wants to wait
   */
  RunEntry enter(RunRecord own) throws Failure {
    Clock clock = HostPorts.clock();
    Duration maxWait = options.maxWait();
    long begin = clock.bootNanos();
    for (int attempt = 1; ; attempt++) {
      RunEntry entry = LocalRuns.HERE.enter(own);
      Optional<Use> use;
      try {
        use = conflictingUse(own);
      } catch (Failure e) {
        entry.close();
        throw e;
      }
      if (use.isEmpty()) {
        return entry;
      }
      entry.close();
      boolean mayBeDying = !use.get().run().isLocal() && !isRenewed(use.get());
      Duration limit = mayBeDying && maxWait.compareTo(DEATH) < 0 ? DEATH : maxWait;
      if (attempt >= QUICK_ATTEMPTS && clock.bootNanos() - begin > limit.toNanos()) {
        throw new Failure(ExitCode.LEASE_BUSY, describe(use.get()) + "\n" + RunLeases.BUSY_REMEDY);
      }
      if (attempt == QUICK_ATTEMPTS && !maxWait.isZero() && !options.quiet()) {
        terminal.printError(describe(use.get()) + ": waiting until that ends");
      }
      Threads.sleep(
          attempt >= QUICK_ATTEMPTS
              ? ThreadLocalRandom.current().nextLong(POLL_MILLIS / 2, POLL_MILLIS * 2)
              : ThreadLocalRandom.current().nextLong((long) MIN_MILLIS << attempt));
    }
  }

  private static Optional<Use> conflictingUse(RunRecord own) throws Failure {
    return LocalRuns.HERE.allWithNewDisks().stream()
        .filter(run -> !run.owner().equals(own.owner()))
        .flatMap(run -> uses(run, own))
        .filter(use -> isSameLease(use, own) || !isEnclosingRun(use))
        .findFirst();
  }

  private static Stream<Use> uses(RunRecord run, RunRecord own) {
    return run.disks().stream()
        .flatMap(held -> own.disks().stream().map(disk -> new Use(run, held, disk)))
        .filter(use ->
            use.held().mode() == DiskMode.EXCLUSIVE || use.wanted().mode() == DiskMode.EXCLUSIVE)
        .filter(use -> use.wanted().isSameAs(use.held()));
  }

  /** Whether both runs want the same lease or the same local lock, which cannot be held twice. */
  private static boolean isSameLease(Use use, RunRecord own) {
    return use.run().leaseDirectory().equals(own.leaseDirectory())
        && (own.isLocal() || use.held().path().equals(use.wanted().path()));
  }

  private static boolean isRenewed(Use use) {
    return HostPorts.processes().isAlive(use.run().supervisor());
  }

  /**
   * Whether this run was started by the command of the other run, which then shares its disks with
   * it. The pid alone is no proof: it may be from another container, or have been reused.
   */
  private static boolean isEnclosingRun(Use use) {
    Optional<ProcessHandle> process = Optional.of(ProcessHandle.current());
    while (process.isPresent() && process.get().pid() != use.run().supervisor().pid()) {
      process = process.get().parent();
    }
    return process.isPresent() && isRenewed(use);
  }

  /** Names the main process of a run. If that has ended, one of its descendants uses the disk. */
  private static String process(RunRecord run) {
    ProcessId process = run.command().orElse(run.supervisor());
    boolean hasEnded = run.origin().isThisPidNamespace() && !HostPorts.processes().isAlive(process);
    return "pid " + process.pid() + (hasEnded ? ", which has ended and left others running" : "");
  }

  private static String describe(Use use) {
    RunRecord run = use.run();
    boolean isHeld = run.phase() == Phase.HELD || run.phase() == Phase.RELEASING;
    String held = use.held().mode() == DiskMode.SHARED ? "in shared use" : "in use";
    boolean sameName = use.held().path().equals(use.wanted().path());
    return "disk %s is %s by %s (%s) on this host, %s%s since %s%s"
        .formatted(
            use.wanted().displayPath(),
            isHeld ? held : "being taken",
            Printable.line(run.commandLine()),
            process(run),
            Printable.line(HostName.current()),
            run.hostId() == 0 ? "" : " (host id " + run.hostId() + ")",
            ClockTime.of(Instant.ofEpochSecond(run.since()), HostPorts.clock().wallTime()),
            sameName ? "" : ", under the name " + use.held().displayPath());
  }
}
