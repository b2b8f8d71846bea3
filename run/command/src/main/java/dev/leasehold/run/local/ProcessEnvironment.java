// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.linux.Account;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Threads;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Reads the environment that a process was started with (proc_pid_environ(5)). An empty result
 * proves nothing: it also occurs during exec(2), while the process exits, and on errors.
 */
final class ProcessEnvironment {
  /** How often the environment is read while a process is starting or exiting. */
  private static final int TRIES = 50;

  private static final long TRY_MILLIS = 2;

  /**
   * The largest environment that execve(2) allows. The limit is needed because a process can make
   * the file show gigabytes of its memory.
   */
  private static final int MAX_BYTES = 6 << 20;

  private ProcessEnvironment() {}

  /**
   * The value of a variable of a process. A process has no variables if it is gone or may not be
   * read. Neither has another user's process whose environment cannot be read: that user could
   * otherwise keep root's runs from ending.
   *
   * @param process its directory in /proc
   * @throws IOException if it cannot be told whether the process has the variable
   */
  static Optional<String> value(Path process, String variable) throws IOException {
    try {
      String all = "\0" + new String(of(process, false), StandardCharsets.ISO_8859_1) + "\0";
      String name = "\0" + variable + "=";
      int at = all.indexOf(name);
      if (at < 0) {
        return Optional.empty();
      }
      String value = all.substring(at + name.length(), all.indexOf('\0', at + 1));
      return Optional.of(
          new String(value.getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8));
    } catch (IOException e) {
      int user = ProcFile.id(process, "Uid:", ProcFile.REAL).orElse(0);
      if (user == 0 || user == Account.starter()) {
        throw e;
      }
      return Optional.empty();
    }
  }

  private static byte[] of(Path task, boolean isThread) throws IOException {
    try {
      for (int i = 0; i < TRIES; i++) {
        byte[] environment = read(task);
        if (environment.length > 0) {
          return environment;
        }
        ProcFile.Stat state = ProcFile.Stat.of(task);
        if (state.isKernel() || state.hasEmptyEnvironment()) {
          return new byte[0];
        }
        if (state.isDead() || waitsForItsContainer(task)) {
          return !isThread && state.threads() > 1 ? ofAnyThread(task) : new byte[0];
        }
        Threads.sleep(TRY_MILLIS);
      }
    } catch (NoSuchFileException | AccessDeniedException e) {
      return new byte[0];
    } catch (IOException e) {
      if (Files.notExists(task)) {
        return new byte[0];
      }
      throw e;
    }
    throw new IOException(task + " cannot be read: it is just being started or ended");
  }

  /**
   * Reads the environment. After an unexplained error the result is empty, and the caller checks
   * the state of the process.
   */
  private static byte[] read(Path task) throws IOException {
    try (InputStream in = Files.newInputStream(task.resolve("environ"))) {
      return in.readNBytes(MAX_BYTES);
    } catch (NoSuchFileException | AccessDeniedException e) {
      throw e;
    } catch (IOException e) {
      return new byte[0];
    }
  }

  /**
   * Whether the task is the exiting first process of a container, which has closed its files and
   * may wait for the other processes for ever.
   */
  private static boolean waitsForItsContainer(Path task) {
    try {
      return Files.readString(task.resolve("wchan")).equals("zap_pid_ns_processes");
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Reads the environment through any thread, since a thread that hangs in the kernel outlives the
   * main thread.
   */
  private static byte[] ofAnyThread(Path process) throws IOException {
    try (DirectoryStream<Path> threads = Files.newDirectoryStream(process.resolve("task"))) {
      for (Path thread : threads) {
        byte[] environment = of(thread, true);
        if (environment.length > 0) {
          return environment;
        }
      }
    }
    return new byte[0];
  }
}
