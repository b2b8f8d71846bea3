// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.ffi.ProcessCalls;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Finds the writes that wait for their storage, from /proc and /sys alone. Each wait is described
 * by a mark, which is a text that stays the same only while that wait makes no progress. Requests
 * of Linux AIO and io_uring occupy no thread, so they are seen only on block devices.
 *
 * <p>An instance watches one process, and is used by one thread.
 */
public final class WaitingWrites {
  /** A process can start as many threads as it likes. */
  private static final int MAX_THREADS = 1024;

  /** The positions of the completed writes, discards and flushes in the stat file of a device. */
  private static final List<Integer> COMPLETIONS = List.of(4, 11, 15);

  private final Path process;

  /** A security module logs each refusal, so a refused process is not examined again. */
  private boolean isRefused;

  /** Watches the process that has this directory in /proc. */
  public WaitingWrites(Path process) {
    this.process = process;
  }

  /**
   * Returns a mark for each thread that sleeps in a write or a flush, by the path of the file. The
   * mark changes whenever the thread wakes. Finds nothing without the right to trace the process.
   */
  public Map<String, Set<String>> byFile() {
    // The main thread lasts as long as the process, so only a refusal leaves its file unread.
    isRefused = isRefused || ProcFile.textOrEmpty(process.resolve("syscall")).isEmpty();
    Map<String, Set<String>> marks = new HashMap<>();
    if (!isRefused) {
      ProcFile.entries(process.resolve("task"), "*").stream()
          .limit(MAX_THREADS)
          .forEach(thread -> addMark(thread, marks));
    }
    return marks;
  }

  private void addMark(Path thread, Map<String, Set<String>> marks) {
    // The file has the number of the system call, and then its arguments in hexadecimal.
    String[] call = ProcFile.textOrEmpty(thread.resolve("syscall")).split(" ", 3);
    try {
      if (call.length == 3 && ProcessCalls.writesFile(Integer.parseInt(call[0]))) {
        Path file = Files.readSymbolicLink(process.resolve("fd/" + Integer.decode(call[1])));
        List<String> sleeps =
            ProcFile.lines(thread.resolve("status")).stream()
                .filter(line -> line.contains("ctxt_switches:"))
                .toList();
        marks
            .computeIfAbsent(file.toString(), _ -> new HashSet<>())
            .add(thread.getFileName() + " " + sleeps);
      }
    } catch (IOException | NumberFormatException e) {
      // The thread has ended, or its descriptor is not open.
    }
  }

  /**
   * Returns one mark if a block device has writes in flight. The mark changes whenever the device
   * completes one.
   *
   * @param device its directory in /sys/class/block
   */
  public static Set<String> ofDevice(Path device) {
    String[] inFlight = ProcFile.textOrEmpty(device.resolve("inflight")).split(" +", -1);
    String[] stat = ProcFile.textOrEmpty(device.resolve("stat")).split(" +", -1);
    List<String> completed =
        COMPLETIONS.stream().filter(at -> at < stat.length).map(at -> stat[at]).toList();
    // A device whose statistics are switched off never counts a completion.
    boolean counts = completed.stream().anyMatch(it -> !it.equals("0"));
    return counts && inFlight.length == 2 && !inFlight[1].equals("0")
        ? Set.of(completed.toString())
        : Set.of();
  }
}
