// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.linux.OwnName;
import dev.leasehold.linux.process.InheritedLock;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * The registry of the runs of all users of this machine. Each run has a file that lists its disks,
 * and that the kernel keeps locked while a process of the run lives
 * (docs/decisions/0067-a-run-on-one-machine-is-a-lock.md).
 */
public final class LocalRuns {
  /** The runs of this machine. */
  public static final LocalRuns HERE = new LocalRuns(LeaseDirectories.ofMachine());

  private static final int RANDOM_BYTES = 8;
  private static final Duration SCAN_LIMIT = Duration.ofSeconds(30);

  private final List<Path> directories;

  /**
   * @param directories the directories of the run records; a new record goes into the first that
   *     this user may write to
   */
  LocalRuns(List<Path> directories) {
    this.directories = List.copyOf(directories);
  }

  /**
   * Creates the record of a run. A run without a lease directory owns its disks if a scan after
   * this call finds no other run that uses them.
   */
  public RunEntry enter(RunRecord run) throws Failure {
    byte[] text = RunRecordText.encode(run).getBytes(StandardCharsets.UTF_8);
    List<String> faults = new ArrayList<>();
    for (Path directory : directories) {
      try {
        Path file = directory.resolve(RecordFiles.PREFIX + OwnName.random(RANDOM_BYTES));
        return new RunEntry(this, InheritedLock.create(file, text), run);
      } catch (IOException e) {
        faults.add(Printable.line(Reason.of(e)));
      }
    }
    throw new Failure(
        ExitCode.CANNOT_CREATE,
        "no file can be created that keeps other starts off the disks: "
            + String.join("; ", faults)
            + "\nMake room there, or name another directory in LEASEHOLD_LOCK_DIR.");
  }

  /**
   * Returns all live runs, those of root and of this user first. Removes the records of dead runs
   * where this user may, except those that a {@link Reaper} needs.
   */
  public List<RunRecord> all() throws Failure {
    return liveRuns(new RecordFiles(directories, SCAN_LIMIT)).values().stream()
        .flatMap(List::stream)
        .toList();
  }

  /** Like {@link #all}, but also looks up the disks that were created after their run started. */
  public List<RunRecord> allWithNewDisks() throws Failure {
    RecordFiles scan = new RecordFiles(directories, SCAN_LIMIT);
    List<RunRecord> all = new ArrayList<>();
    for (Map.Entry<Integer, List<RunRecord>> ofUser : liveRuns(scan).entrySet()) {
      List<RunRecord> runs = ofUser.getValue();
      Supplier<List<RunRecord>> withNewDisks =
          () -> runs.stream().map(RunRecord::withNewDisks).toList();
      if (scan.isOtherUser(ofUser.getKey())) {
        scan.requireTime();
        all.addAll(
            TimedFileAccess.call(
                withNewDisks, runs)); // another user may name paths on storage that hangs
      } else {
        all.addAll(withNewDisks.get());
      }
    }
    return all;
  }

  /** Returns the live runs by user id, and removes the records that are no longer needed. */
  private static Map<Integer, List<RunRecord>> liveRuns(RecordFiles scan) throws Failure {
    List<RecordFiles.Entry> entries = scan.read(_ -> true);
    Set<Path> dead = new HashSet<>();
    Set<String> mayHaveOrphans = new HashSet<>();
    for (RecordFiles.Entry entry : entries) {
      Optional<RunRecord> visible = entry.run().filter(LocalRuns::isVisible);
      if (!InheritedLock.isHeld(entry.file()) && visible.filter(RunRecord::isAlive).isEmpty()) {
        dead.add(entry.file());
        visible.filter(run -> !run.isLocal()).ifPresent(run -> mayHaveOrphans.add(run.owner()));
      }
    }
    Set<String> withOrphans =
        new MarkedProcesses(HostPorts.processes()).ownersWithProcesses(mayHaveOrphans);
    Map<Integer, List<RunRecord>> runs = new LinkedHashMap<>();
    for (RecordFiles.Entry entry : entries) {
      Optional<RunRecord> run = entry.run();
      if (!dead.contains(entry.file())
          || run.map(RunRecord::owner).filter(withOrphans::contains).isPresent()) {
        run.ifPresent(runs.computeIfAbsent(entry.user(), _ -> new ArrayList<>())::add);
      } else if (run.filter(RunRecord::needsReaping).isEmpty()) {
        try {
          Files.delete(entry.file());
        } catch (IOException e) {
          // The file has just been removed, or it belongs to another user.
        }
      }
    }
    return runs;
  }

  /** Returns this user's runs in all lease directories, alive or not. Touches no shared storage. */
  public List<RunRecord> own() throws Failure {
    return ownIn(_ -> true).values().stream().filter(run -> !run.isLocal()).toList();
  }

  /**
   * Like {@link #own()}, for one directory, and keyed by the record files, which only this user can
   * have written.
   *
   * @param leaseDirectory the directory's {@link #realPath}
   */
  Map<Path, RunRecord> own(String leaseDirectory) throws Failure {
    return ownIn(leaseDirectory::equals);
  }

  private Map<Path, RunRecord> ownIn(Predicate<String> isLeaseDirectory) throws Failure {
    Map<Path, RunRecord> own = new LinkedHashMap<>();
    int user = OwnDirectory.userId();
    for (RecordFiles.Entry entry :
        new RecordFiles(directories, SCAN_LIMIT).read(uid -> uid == user)) {
      entry
          .run()
          .filter(run -> isLeaseDirectory.test(run.leaseDirectory()))
          .ifPresent(run -> own.put(entry.file(), run));
    }
    return own;
  }

  /** Returns the path of a directory with symbolic links resolved, or as given if that fails. */
  public static String realPath(LeaseDirectory directory) {
    try {
      return Path.of(directory.path()).toRealPath().toString();
    } catch (IOException e) {
      return directory.path();
    }
  }

  /** Whether the pids in a record mean anything to this process. */
  private static boolean isVisible(RunRecord run) {
    return run.origin().isThisBoot() && run.origin().isThisPidNamespace();
  }
}
