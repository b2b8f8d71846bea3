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
 * Releases the leases of runs of this machine that died without doing so, once it is certain that
 * they and their commands are gone (docs/decisions/0005-run-hosts-and-local-journal.md).
 */
public final class Reaper {
  private static final int ENOENT = 2;

  /** How long to wait for the storage to confirm that no write is in flight. */
  private static final Duration TIMEOUT = Duration.ofSeconds(12);

  /** The most scans while it is uncertain whether some process belongs to a run. */
  private static final int MAX_SCANS = 5;

  private static final long PAUSE_MILLIS = 100;

  private final LocalRuns runs;
  private final String directory;
  private final HostRecords records;
  private final MarkedProcesses marked = new MarkedProcesses(HostPorts.processes());

  /**
   * Creates a reaper for this user's runs in one lease directory.
   *
   * @param watchdogFire the watchdog timeout (W) in seconds of the hosts that share the directory
   */
  public Reaper(LocalRuns runs, LeaseDirectory directory, int watchdogFire) {
    this.runs = runs;
    this.directory = LocalRuns.realPath(directory);
    this.records = new HostRecords(directory, watchdogFire);
  }

  /**
   * Releases the leases of this user's dead runs.
   *
   * @return one message for each run whose leases could not be released, with the reason
   * @throws Failure if the run records cannot be read
   */
  public List<String> reap() throws Failure {
    List<String> remarks = new ArrayList<>();
    for (Map.Entry<Path, RunRecord> own : runs.own(directory).entrySet()) {
      RunRecord run = own.getValue();
      if (run.needsReaping()
          && run.origin().isThisPidNamespace() // else its processes cannot be seen
          && !InheritedLock.isHeld(own.getKey())
          && (RunProcesses.haveAllEnded(own.getKey()) || !mayLive(run, remarks))) {
        try {
          reap(own.getKey(), run).ifPresent(why -> remarks.add(remark(run, why)));
        } catch (NoSuchFileException e) {
          // Another reaper has taken the file.
        } catch (IOException e) {
          remarks.add(remark(run, Reason.of(e)));
        }
      }
    }
    return remarks;
  }

  /** Whether a run whose keeper was killed may still have a live process. */
  private boolean mayLive(RunRecord run, List<String> remarks) {

    RunProcesses.Found found = marked.of(run);
    // Another user's process cannot be examined for a moment while it exits.
    for (int i = 1; i < MAX_SCANS && found.alive().isEmpty() && found.doubt().isPresent(); i++) {
      Threads.sleep(PAUSE_MILLIS);
      found = marked.of(run);
    }
    try (RunProcesses.Found last = found) {
      last.doubt()
          .filter(_ -> last.alive().isEmpty())
          .map(why -> "it is not known whether its command still lives (" + why + ")")
          .ifPresent(why -> remarks.add(remark(run, why)));
      return !last.nobody();
    }
  }

  /**
   * Releases the leases of one run. Its file is renamed first, so that no other reaper does the
   * same, and is put back if work remains.
   *
   * @return why the leases could not be released now
   */
  private Optional<String> reap(Path file, RunRecord run) throws IOException {
    Path taken = file.resolveSibling("." + file.getFileName());
    Files.move(file, taken, StandardCopyOption.ATOMIC_MOVE);
    boolean isOver = false;
    try {
      if (!new DiskBarrier(run.disks().stream().map(Disk::path).toList()).passedWithin(TIMEOUT)) {
        return Optional.of("what it wrote may still reach its disks");
      }
      // In the other phases a write to a lease may still land. Those leases become free only when
      // the run's host id counts as dead.
      if (run.phase() == Phase.JOINING || run.phase() == Phase.HELD) {
        records.release(run);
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
    return "the leases of an earlier run that died (\"%s\") could not be released: %s"
        .formatted(run.commandLine(), why);
  }
}
