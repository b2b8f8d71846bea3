// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.engine.AutoHostId;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.process.InheritedLock;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/**
 * This run's entry among the runs of the machine. It exists until it is closed, or until the last
 * process with its lock has ended. Thread-safe.
 */
public final class RunEntry implements AutoCloseable {
  /**
   * The most attempts to claim a host id. Runs that choose at the same moment see each other, and
   * choose again after random pauses.
   */
  private static final int MAX_ATTEMPTS = 12;

  private final LocalRuns runs;
  private final InheritedLock lock;
  private RunRecord run;

  RunEntry(LocalRuns runs, InheritedLock lock, RunRecord run) {
    this.runs = runs;
    this.lock = lock;
    this.run = run;
  }

  /** Returns the current record of the run. */
  public synchronized RunRecord run() {
    return run;
  }

  /** Returns the run's lock. Every process that has it counts as part of this run. */
  public InheritedLock lock() {
    return lock;
  }

  /**
   * Appends the changed record to the run's file.
   *
   * @throws Failure if the file cannot be written
   */
  public synchronized void change(UnaryOperator<RunRecord> change) throws Failure {
    RunRecord changed = change.apply(run);
    try {
      Files.writeString(lock.file(), RunRecordText.encode(changed), StandardOpenOption.APPEND);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_CREATE,
          "the record of this run cannot be written: "
              + Printable.line(Reason.of(e))
              + "\nCheck that there is room.",
          e);
    }
    run = changed;
  }

  /**
   * Chooses a host id that no other run of this user and machine has, and records it as claimed. So
   * runs that start together do not race for one id on the disk, which costs the losers two io
   * timeouts.
   *
   * @return the host id; empty if none is available
   */
  public OptionalLong claimHostId(AutoHostId.Choice choice) throws Failure {
    for (int attempt = 1; ; attempt++) {
      OptionalLong id = choice.without(claimed());
      change(record -> record.claiming(id.orElse(0)));
      if (id.isEmpty() || attempt == MAX_ATTEMPTS || !claimed().contains(id.getAsLong())) {
        return id;
      }
      change(record -> record.claiming(0));
      Threads.sleep(ThreadLocalRandom.current().nextLong(10L * attempt));
    }
  }

  private Set<Long> claimed() throws Failure {
    String own = run().owner();
    return runs.own(run().leaseDirectory()).values().stream()
        .filter(other -> !other.owner().equals(own) && other.hostId() != 0)
        .map(RunRecord::hostId)
        .collect(Collectors.toSet());
  }

  /** Records, in memory only, that the run has freed its host id. */
  public synchronized void noteFreedHostId() {
    run = run.claiming(0);
  }

  /**
   * Removes the entry, unless the run may still hold its host id: then a {@link Reaper} needs it.
   */
  @Override
  public void close() {
    if (run().needsReaping()) {
      return;
    }
    try {
      lock.close();
    } catch (IOException e) {
      // The next scan removes the file.
    }
  }
}
