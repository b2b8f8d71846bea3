// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.Handle;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.OwnName;
import dev.leasehold.linux.Threads;
import dev.leasehold.run.local.RunProcesses.Found;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Finds the processes of a run whose keeper was killed: its command, and every process that has the
 * run's mark in its environment, which children inherit. A process that clears its environment, or
 * that may not be inspected (it runs as another user, or with privileges of its own), is not found.
 *
 * <p>This search reads the environment of every process on the host, so any user can make it slow.
 * It is only the fallback for {@link RunProcesses}.
 */
public final class MarkedProcesses {
  /** The environment variable that has the run's mark. */
  public static final String VARIABLE = "LEASEHOLD_RUN";

  /**
   * The environment variable in which a guard and its children get the {@link #line} of their run.
   */
  public static final String GUARDED = "LEASEHOLD_GUARDED";

  private static final int SECRET_BYTES = 16;

  /**
   * The length limit of a mark. No run makes a longer mark, and longer values in other users'
   * processes must not fill the memory.
   */
  private static final int MAX_MARK_LENGTH = 256;

  private static final long PAUSE_MILLIS = 50;

  private final Processes processes;
  private final Path proc;
  private final Runnable pause;

  /** Creates a search that opens processes through {@code processes}. */
  public MarkedProcesses(Processes processes) {
    this(processes, Path.of("/proc"), () -> Threads.sleep(PAUSE_MILLIS));
  }

  MarkedProcesses(Processes processes, Path proc, Runnable pause) {
    this.processes = processes;
    this.proc = proc;
    this.pause = pause;
  }

  /**
   * Creates a secret mark. Anybody who knows it can keep the run's leases held with a process of
   * their own, so it appears on no command line and in no file that others can read.
   *
   * @param owner the run's owner name, which tells an administrator whose mark it is
   */
  public static String newMark(String owner) {
    return owner + ":" + OwnName.random(SECRET_BYTES);
  }

  /** The mark as it stands in the environment. */
  public static String line(String mark) {
    return VARIABLE + "=" + mark;
  }

  /** The mark of the run whose guard has started this process. */
  public static Optional<String> guarded() {
    return Optional.ofNullable(System.getenv(GUARDED))
        .filter(line -> line.startsWith(VARIABLE + "="))
        .map(line -> line.substring(VARIABLE.length() + 1));
  }

  /**
   * Finds the live processes of a run. An empty result is confirmed by a second scan a moment
   * later, because one scan can miss a process whose parent ends meanwhile.
   *
   * @param mark the run's mark, or a prefix of it
   * @param command the run's command, which may have cleared its environment
   */
  public Found find(String mark, Optional<ProcessId> command) {
    Found first = scan(mark, command);
    if (!first.nobody()) {
      return first;
    }
    pause.run();
    return scan(mark, command);
  }

  /** Finds the processes of a run by its record, which has only the public prefix of the mark. */
  Found of(RunRecord run) {
    return find(run.owner() + ":", run.command());
  }

  /**
   * Returns those of the given owner names whose runs may still have a process with their mark. One
   * search serves all runs. Other users can make a search slow, so all names are returned if the
   * search does not finish within {@link TimedFileAccess#LIMIT}.
   */
  Set<String> ownersWithProcesses(Set<String> owners) {
    if (owners.isEmpty()) {
      return owners;
    }
    return searchBriefly(mark -> owners.contains(ownerOf(mark)))
        .map(found ->
            found.values().stream().map(MarkedProcesses::ownerOf).collect(Collectors.toSet()))
        .orElse(owners);
  }

  private static String ownerOf(String mark) {
    return mark.substring(0, Math.max(0, mark.lastIndexOf(':')));
  }

  /** The wanted marks by the pids that have them; empty if the search took too long or failed. */
  private Optional<Map<Integer, String>> searchBriefly(Predicate<String> isWanted) {
    long end = HostPorts.clock().bootNanos() + TimedFileAccess.LIMIT.toNanos();
    // Even one read of an environment can block, so the search needs a thread of its own.
    return TimedFileAccess.call(() -> searchUntil(end, isWanted), Optional.empty());
  }

  /** Searches twice, for the same reason as {@link #find}. */
  private Optional<Map<Integer, String>> searchUntil(long end, Predicate<String> isWanted) {
    Map<Integer, String> found = new HashMap<>();
    for (int pass = 0; pass < 2; pass++) {
      if (pass > 0) {
        pause.run();
      }
      try (DirectoryStream<Path> entries = Files.newDirectoryStream(proc, "[1-9]*")) {
        for (Path entry : entries) {
          if (HostPorts.clock().bootNanos() > end) {
            return Optional.empty();
          }
          markIfReadable(entry).filter(isWanted).ifPresent(mark -> found.put(pid(entry), mark));
        }
      } catch (IOException | DirectoryIteratorException e) {
        return Optional.empty();
      }
    }
    return Optional.of(found);
  }

  private static Optional<String> markIfReadable(Path entry) {
    try {
      return ProcessEnvironment.value(entry, VARIABLE)
          .filter(mark -> mark.length() <= MAX_MARK_LENGTH);
    } catch (IOException e) {
      return Optional.empty(); // the process is just starting or ending
    }
  }

  private static int pid(Path entry) {
    return Integer.parseInt(entry.getFileName().toString());
  }

  private Found scan(String mark, Optional<ProcessId> command) {
    List<Handle> alive = new ArrayList<>();
    Optional<String> doubt = Optional.empty();
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(proc, "[1-9]*")) {
      for (Path entry : entries) {
        try {
          marked(entry, mark).ifPresent(alive::add);
        } catch (IOException | RuntimeException e) {
          doubt = Optional.of(Reason.of(e)); // continue, so that the other processes can be ended
        }
      }
      command
          .filter(id -> alive.stream().noneMatch(found -> found.id().equals(id)))
          .flatMap(processes::find)
          .ifPresent(alive::add);
    } catch (IOException | RuntimeException e) {
      doubt = Optional.of(Reason.of(e));
    }
    return new Found(alive, doubt);
  }

  private static boolean hasMark(Path entry, String mark) throws IOException {
    return ProcessEnvironment.value(entry, VARIABLE)
        .filter(its -> its.startsWith(mark))
        .isPresent();
  }

  /**
   * Opens a process that has the mark. The mark is checked again once the process is pinned,
   * because its pid may have been reused before.
   */
  private Optional<Handle> marked(Path entry, String mark) throws IOException {
    if (!hasMark(entry, mark)) {
      return Optional.empty();
    }
    Optional<Handle> handle = processes.find(pid(entry));
    boolean kept = false;
    try {
      kept = hasMark(entry, mark);
      if (kept && handle.isEmpty()) {
        throw new IOException("process " + entry.getFileName() + " cannot be pinned");
      }
      return kept ? handle : Optional.empty();
    } finally {
      if (!kept) {
        handle.ifPresent(Handle::close);
      }
    }
  }
}
