// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.process.InheritedLock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.run.local.RunRecord.Phase;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Gives back the leases of runs of this machine that died without doing so, once it is certain that
 * they and their commands are gone (docs/decisions/0005-run-hosts-and-local-journal.md).
 */
public final class Reaper {
  private static final int ENOENT = 2;

  /** How long storage may take to say that nothing is under way. */
  private static final Duration PATIENCE = Duration.ofSeconds(12);

  /** Looks at the processes while it cannot be told whether one belongs to a run. */
  private static final int LOOKS = 5;

  private static final long PAUSE_MILLIS = 100;

  private final LocalRuns runs;
  private final String directory;
  private final HostRecords records;
  private final MarkedProcesses marked = new MarkedProcesses(HostPorts.processes());

  /** For the runs of this user in one lease directory, whose hosts have this W in seconds. */
  public Reaper(LocalRuns runs, LeaseDirectory directory, int watchdogFire) {
    this.runs = runs;
    this.directory = LocalRuns.realPath(directory);
    this.records = new HostRecords(directory, watchdogFire);
  }

  /**
   * Looks at every run but the live ones.
   *
   * @return what could not be done and why
   * @throws Failure if the runs cannot be looked at
   */
  public List<String> reap() throws Failure {
    List<String> remarks = new ArrayList<>();
    for (Map.Entry<Path, RunRecord> own : runs.own(directory).entrySet()) {
      RunRecord run = own.getValue();
      if (run.isToBeReaped()
          && run.origin().isThisPidNamespace() // else its processes cannot be seen
          && !InheritedLock.isHeld(own.getKey())
          && (RunProcesses.haveAllEnded(own.getKey()) || !mayLive(run, remarks))) {
        try {
          reap(own.getKey(), run).ifPresent(why -> remarks.add(remark(run, why)));
        } catch (NoSuchFileException e) {
          // Another one is at it.
        } catch (IOException e) {
          remarks.add(remark(run, Reason.of(e)));
        }
      }
    }
    return remarks;
  }

  /** Whether a process lives of a run whose keeper was killed. */
  private boolean mayLive(RunRecord run, List<String> remarks) {

    RunProcesses.Found found = marked.of(run);
    // A process of somebody else that is about to end cannot be looked at for a moment.
    for (int i = 1; i < LOOKS && found.alive().isEmpty() && found.doubt().isPresent(); i++) {
      Threads.sleep(PAUSE_MILLIS);
      found = marked.of(run);
    }
    try (RunProcesses.Found last = found) {
      last.doubt()
          .filter(_ -> last.alive().isEmpty())
          .map(why -> "it cannot be told whether its command still lives (" + why + ")")
          .ifPresent(why -> remarks.add(remark(run, why)));
      return !last.nobody();
    }
  }

  /**
   * Takes the run's file away first, so that nobody else does the same. It is put back if there is
   * something left to be done.
   *
   * @return why that could not be done now
   */
  private Optional<String> reap(Path file, RunRecord run) throws IOException {
    Path taken = file.resolveSibling("." + file.getFileName());
    Files.move(file, taken, StandardCopyOption.ATOMIC_MOVE);
    boolean isOver = false;
    try {
      if (!new DiskBarrier(run.disks().stream().map(Disk::path).toList()).passedWithin(PATIENCE)) {
        return Optional.of("what it wrote may still reach its disks");
      }
      // What it was writing to leases may still land: those are free when the time has passed
      // that every host waits.
      if (run.phase() == Phase.JOINING || run.phase() == Phase.HELD) {
        records.giveBack(run);
      }
      isOver = true;
      return Optional.empty();
    } catch (LeaseException e) {
      isOver = e.code() == ErrorCode.ESTALE;
      return Optional.of(String.valueOf(e.getMessage()));
    } catch (StorageException e) {
      isOver = e.errno() == ENOENT;
      return isOver ? Optional.empty() : Optional.of(String.valueOf(e.getMessage()));
    } finally {
      if (isOver) {
        Files.delete(taken);
      } else {
        Files.move(taken, file, StandardCopyOption.ATOMIC_MOVE);
      }
    }
  }

  private static String remark(RunRecord run, String why) {
    return "the leases of an earlier run that died (\"%s\") could not be given back: %s"
        .formatted(run.commandLine(), why);
  }
}
