// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.daemon.OwnName;
import dev.leasehold.linux.process.InheritedLock;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The runs of all users of this machine: for each a file that says what it uses, and that the
 * kernel keeps locked while a process of it lives
 * (docs/decisions/0067-a-run-on-one-machine-is-a-lock.md).
 */
public final class LocalRuns {
  /** Those of this machine. */
  public static final LocalRuns HERE = new LocalRuns(LeaseDirectories.ofMachine());

  private static final String KIND = "leasehold-run.";
  private static final int RANDOM_BYTES = 8;
  private static final int LONGEST = 1 << 20;
  private static final int USUAL_BYTES = 1 << 10;

  private final List<Path> places;

  /**
   * @param places where they are noted down; new ones in the first where this user may do that
   */
  LocalRuns(List<Path> places) {
    this.places = List.copyOf(places);
  }

  /**
   * Enters a run. One without a lease directory has its disks if no other one that has them is
   * there afterwards.
   */
  public RunEntry enter(RunRecord run) throws Failure {
    byte[] text = RunRecordText.encode(run).getBytes(StandardCharsets.UTF_8);
    List<String> faults = new ArrayList<>();
    for (Path place : places) {
      try {
        Path file = place.resolve(KIND + OwnName.random(RANDOM_BYTES));
        return new RunEntry(this, InheritedLock.create(file, text), run);
      } catch (IOException e) {
        faults.add(Printable.line(Reason.of(e)));
      }
    }
    throw new Failure(
        ExitCode.CANNOT_CREATE,
        "no file can be made that keeps other starts off the disks: "
            + String.join("; ", faults)
            + "\nMake room there, or name another directory in LEASEHOLD_LOCK_DIR.");
  }

  /**
   * All that live. What the others have left is removed, as far as this user may do that, but for
   * what a {@link Reaper} needs.
   */
  public List<RunRecord> all() throws Failure {
    List<RunRecord> runs = new ArrayList<>();
    for (Path file : files()) {
      try {
        Optional<RunRecord> run = read(file);
        if (InheritedLock.isHeld(file) || run.filter(LocalRuns::lives).isPresent()) {
          run.ifPresent(runs::add);
        } else if (run.filter(RunRecord::isToBeReaped).isEmpty()) {
          Files.delete(file);
        }
      } catch (IOException e) {
        // It has just ended, or it is somebody else's.
      }
    }
    return runs;
  }

  /** Those of this user with a lease directory, alive or not. */
  public List<RunRecord> in(LeaseDirectory directory) throws Failure {
    return List.copyOf(own(realPath(directory)).values());
  }

  /**
   * The same by their files, which nobody but this user can have written.
   *
   * @param leaseDirectory by its {@link #realPath}
   */
  Map<Path, RunRecord> own(String leaseDirectory) throws Failure {
    Map<Path, RunRecord> own = new LinkedHashMap<>();
    int user = OwnDirectory.userId();
    for (Path file : files()) {
      try {
        if (Files.getAttribute(file, "unix:uid", LinkOption.NOFOLLOW_LINKS).equals(user)) {
          read(file)
              .filter(run -> run.leaseDirectory().equals(leaseDirectory))
              .ifPresent(run -> own.put(file, run));
        }
      } catch (IOException e) {
        // It has just ended.
      }
    }
    return own;
  }

  /** One name for a directory, by whatever links it was found. */
  public static String realPath(LeaseDirectory directory) {
    try {
      return Path.of(directory.path()).toRealPath().toString();
    } catch (IOException e) {
      return directory.path();
    }
  }

  private List<Path> files() throws Failure {
    List<Path> found = new ArrayList<>();
    Map<Integer, Long> bytes = new HashMap<>();
    for (Path place : places) {
      try (DirectoryStream<Path> files = Files.newDirectoryStream(place, KIND + "*")) {
        for (Path file : files) {
          if (fits(file, bytes)) {
            found.add(file);
          }
        }
      } catch (NoSuchFileException e) {
        // Nobody can have made one there.
      } catch (IOException e) {
        throw new Failure(
            ExitCode.IO_ERROR, "runs of this machine cannot be looked at: " + Reason.of(e), e);
      }
    }
    return found;
  }

  /**
   * Another user has room for a thousand runs: he could use up the memory of whoever looks. With
   * more he hides none but his own.
   *
   * @param bytes that each user has taken so far
   */
  private static boolean fits(Path file, Map<Integer, Long> bytes) {
    try {
      int user = (int) Files.getAttribute(file, "unix:uid", LinkOption.NOFOLLOW_LINKS);
      long size = (long) Files.getAttribute(file, "size", LinkOption.NOFOLLOW_LINKS);
      return user == 0
          || user == OwnDirectory.userId()
          || bytes.merge(user, (long) Math.clamp(size, USUAL_BYTES, LONGEST), Long::sum) <= LONGEST;
    } catch (IOException e) {
      return false; // it has just ended
    }
  }

  /** Files of others may be anything: what is no record keeps nobody off a disk. */
  private static Optional<RunRecord> read(Path file) throws IOException {
    // A disk that was made may have a name in another character set.
    return RunRecordText.decode(
        new String(InheritedLock.read(file, LONGEST), StandardCharsets.UTF_8));
  }

  /**
   * Some programs, such as sudo, close every file that they did not open, and so give the lock
   * back.
   */
  private static boolean lives(RunRecord run) {
    if (!run.origin().isThisBoot() || !run.origin().isThisPidNamespace()) {
      return false;
    }
    if (HostPorts.processes().lives(run.supervisor())) {
      return true;
    }
    if (run.isLocal()) {
      return false;
    }
    try (RunProcesses.Found found = new RunProcesses(HostPorts.processes()).of(run)) {
      return !found.alive().isEmpty();
    }
  }
}
