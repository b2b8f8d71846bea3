// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.shutdown;

import dev.leasehold.engine.port.Tasks;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Finds threads that hang in the kernel, such as one that reads an image on a SAN without paths. A
 * process with such a thread cannot exit, so systemd would start no successor, and nobody would
 * renew its leases.
 */
public final class HangingThreads {
  /** The threads of this process. */
  private static final Path OWN = Path.of("/proc/self/task");

  /** A thread that waits in the kernel for longer than this counts as hanging. */
  private static final Duration HANG_THRESHOLD = Duration.ofSeconds(1);

  /** One uninterruptible wait. A thread that has run in between has more context switches. */
  private record Wait(Path thread, List<String> contextSwitches) {}

  private HangingThreads() {}

  /** Returns whether a thread of this process hangs, which can take a second to find out. */
  public static boolean exist(Tasks tasks) {
    return exist(OWN, () -> tasks.sleep(HANG_THRESHOLD));
  }

  /**
   * Returns whether a thread stays in one uninterruptible wait during a pause. Ordinary I/O waits
   * in the same state, but only briefly.
   *
   * @param threads a directory like {@link #OWN}
   * @param pause is run only if some thread waits
   */
  public static boolean exist(Path threads, Runnable pause) {
    Set<Wait> waits = waitsIn(threads);
    if (waits.isEmpty()) {
      return false;
    }
    pause.run();
    return waitsIn(threads).stream().anyMatch(waits::contains);
  }

  private static Set<Wait> waitsIn(Path threads) {
    Set<Wait> waits = new HashSet<>();
    try (DirectoryStream<Path> all = Files.newDirectoryStream(threads)) {
      all.forEach(thread -> waitOf(thread).ifPresent(waits::add));
    } catch (IOException e) {
      return Set.of(); // Without /proc, no thread is known to hang.
    }
    return Set.copyOf(waits);
  }

  private static Optional<Wait> waitOf(Path thread) {
    try {
      List<String> status =
          Files.readAllLines(thread.resolve("status"), StandardCharsets.ISO_8859_1);
      return status.stream().anyMatch(line -> line.startsWith("State:\tD"))
          ? Optional.of(
              new Wait(thread, status.stream().filter(it -> it.contains("ctxt_switches")).toList()))
          : Optional.empty();
    } catch (IOException e) {
      return Optional.empty(); // The thread has ended.
    }
  }
}
