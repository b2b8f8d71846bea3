// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.Stream;

/** Waits for a condition, and never for a time. Each wait fails with an {@link AssertionError}. */
public final class Waiting {
  private static final long POLL_MILLIS = 20;
  private static final int QUOTED_LINES = 60;

  /** What a test waits for. A file that does not exist yet counts as "does not hold". */
  public interface Condition {
    boolean holds() throws Exception;
  }

  private Waiting() {}

  /** Returns when the condition holds, and fails if it does not within the given time. */
  public static void until(String what, Duration timeout, Condition condition) {
    until(what, timeout, condition, () -> "");
  }

  /**
   * Returns when the condition holds, and fails if it does not within the given time.
   *
   * @param evidence gives the text that is quoted if the time runs out, such as the last output of
   *     a command
   */
  public static void until(
      String what, Duration timeout, Condition condition, Callable<String> evidence) {
    long end = System.nanoTime() + timeout.toNanos();
    Polling polling = new Polling(POLL_MILLIS);
    while (!holds(condition)) {
      if (System.nanoTime() - end > 0) {
        throw new AssertionError(
            "waited %d s in vain for %s\n%s"
                .formatted(timeout.toSeconds(), what, call(evidence))
                .strip());
      }
      polling.pause();
    }
  }

  /**
   * Waits for something that a program is to do, and fails at once when that program has ended.
   *
   * <p>The program is known by its log, and not by its process, because a guard daemon inherits the
   * log and carries on the work of a process that a test has killed.
   *
   * @param log the file to which the program's standard output or standard error is redirected
   */
  public static void whileRunning(Path log, String what, Duration timeout, Condition condition) {
    whileRunning(new Writers(log)::exist, log, what, timeout, condition);
  }

  /**
   * Waits for something that a child process of this JVM is to do, and fails at once when neither
   * that process lives nor another process writes to its log. The log alone would not do, because
   * /proc shows no descriptors of a JVM in the moment in which it executes another program.
   */
  public static void whileRunning(
      Process process, Path log, String what, Duration timeout, Condition condition) {
    Writers writers = new Writers(log);
    whileRunning(() -> process.isAlive() || writers.exist(), log, what, timeout, condition);
  }

  private static void whileRunning(
      Condition isRunning, Path log, String what, Duration timeout, Condition condition) {
    until(
        what,
        timeout,
        () -> {
          // A program may fulfil the condition and then exit, so its life is checked first.
          boolean runs = isRunning.holds();
          if (holds(condition)) {
            return true;
          }
          if (!runs) {
            throw new AssertionError(
                "the program has ended while the test waited for %s; %s"
                    .formatted(what, endOf(log)));
          }
          return false;
        },
        () -> endOf(log));
  }

  /** Whether a process has exited with an error, and not with success or by a signal. */
  public static boolean hasFailed(Process process) {
    return !process.isAlive() && process.exitValue() > 0 && process.exitValue() < 128;
  }

  private static boolean holds(Condition condition) {
    return call(() -> {
      try {
        return condition.holds();
      } catch (NoSuchFileException e) {
        return false;
      }
    });
  }

  static <T> T call(Callable<T> task) {
    try {
      return task.call();
    } catch (RuntimeException e) {
      throw e;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException("the test was interrupted while it waited", e);
    } catch (Exception e) {
      throw new IllegalStateException(e);
    }
  }

  private static String endOf(Path log) throws IOException {
    List<String> lines = Files.readAllLines(log, StandardCharsets.ISO_8859_1);
    List<String> last = lines.subList(Math.max(0, lines.size() - QUOTED_LINES), lines.size());
    return log + " ends with:\n" + String.join("\n", last);
  }

  /** The processes whose standard output or standard error is a certain file. */
  private static final class Writers {
    private final Path log;

    /**
     * The directory in /proc of the writer that was found last, which saves most scans of /proc.
     */
    private Optional<Path> known = Optional.empty();

    Writers(Path log) {
      this.log = log;
    }

    boolean exist() throws IOException {
      // A scan of /proc finds no writer if a writer forks and exits after /proc was listed. The
      // next scan finds its child.
      for (int scan = 0; scan < 3 && known.filter(this::writes).isEmpty(); scan++) {
        try (Stream<Path> processes = Files.list(Path.of("/proc"))) {
          known = processes.filter(this::writes).findFirst();
        }
      }
      return known.isPresent();
    }

    private boolean writes(Path process) {
      return Character.isDigit(process.getFileName().toString().charAt(0))
          && (isLog(process.resolve("fd/1")) || isLog(process.resolve("fd/2")));
    }

    /**
     * Whether a descriptor in /proc leads to the log. The name in its link is compared before the
     * link is followed, because another test's file may be on hung storage.
     */
    private boolean isLog(Path descriptor) {
      try {
        return Files.readSymbolicLink(descriptor).endsWith(log.getFileName())
            && Files.isSameFile(descriptor, log);
      } catch (IOException e) {
        return false; // The process has ended, or belongs to another user.
      }
    }
  }
}
