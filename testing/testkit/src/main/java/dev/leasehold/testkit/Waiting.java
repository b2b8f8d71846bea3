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
import java.util.stream.Stream;

/** Waits for a condition, and never for a time. Each wait fails with an {@link AssertionError}. */
public final class Waiting {
  private static final long POLL_MILLIS = 20;
  private static final int QUOTED_LINES = 60;

  /** What a test waits for. A file that does not exist yet counts as "does not hold". */
  public interface Condition {
    boolean holds() throws IOException;
  }

  private Waiting() {}

  /** Returns when the condition holds, and fails if it does not within the given time. */
  public static void until(String what, Duration patience, Condition condition) {
    long end = System.nanoTime() + patience.toNanos();
    Polling polling = new Polling(POLL_MILLIS);
    while (!holds(condition)) {
      if (System.nanoTime() - end > 0) {
        throw new AssertionError(
            "waited %d s in vain for %s".formatted(patience.toSeconds(), what));
      }
      polling.pause();
    }
  }

  /**
   * Waits for something that a program is to do, and fails at once when that program has ended.
   *
   * <p>The program is known by its log, and not by its process, because a guard or a substitute
   * daemon inherits the log and carries on the work of a process that a test has killed.
   *
   * @param log the file to which the program's standard output or standard error is redirected
   */
  public static void whileRunning(Path log, String what, Duration patience, Condition condition) {
    whileRunning(new Writers(log)::exist, log, what, patience, condition);
  }

  /**
   * The same for a program that this JVM has started. Its process is asked first, because /proc
   * shows no descriptors of a JVM in the moment in which it executes another program.
   */
  public static void whileRunning(
      Process process, Path log, String what, Duration patience, Condition condition) {
    Writers writers = new Writers(log);
    whileRunning(() -> process.isAlive() || writers.exist(), log, what, patience, condition);
  }

  private static void whileRunning(
      Condition isRunning, Path log, String what, Duration patience, Condition condition) {
    until(
        what,
        patience,
        () -> {
          // This is asked first, because a program may fulfil the condition and then exit.
          boolean runs = isRunning.holds();
          if (holds(condition)) {
            return true;
          }
          if (!runs) {
            throw new AssertionError(
                "the program has ended while the test waited for %s; %s ends with:\n%s"
                    .formatted(what, log, lastLines(log)));
          }
          return false;
        });
  }

  private static boolean holds(Condition condition) {
    try {
      return condition.holds();
    } catch (NoSuchFileException e) {
      return false;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static String lastLines(Path log) throws IOException {
    List<String> lines = Files.readAllLines(log, StandardCharsets.ISO_8859_1);
    return String.join("\n", lines.subList(Math.max(0, lines.size() - QUOTED_LINES), lines.size()));
  }

  /** The processes whose standard output or standard error is a certain file. */
  private static final class Writers {
    private final Path log;

    /** The directory in /proc of the writer that was found last, which saves most searches. */
    private Optional<Path> known = Optional.empty();

    Writers(Path log) {
      this.log = log;
    }

    boolean exist() throws IOException {
      // One search misses a child that is born after /proc was listed, if its parent then exits.
      for (int search = 0; search < 3 && known.filter(this::writes).isEmpty(); search++) {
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
     * The link is read before it is followed, because another test's file may be on hung storage.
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
