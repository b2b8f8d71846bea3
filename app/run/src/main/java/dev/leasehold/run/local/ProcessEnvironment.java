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
 * The environment that a process was started with (proc_pid_environ(5)). That nothing can be read
 * proves nothing: it is so in the middle of exec(2) and of the process's end, and on errors.
 */
final class ProcessEnvironment {
  /** So often is a process looked at that is just being started or ended. */
  private static final int TRIES = 50;

  private static final long TRY_MILLIS = 2;

  /**
   * As much as execve(2) lets a process begin with. It can have any of its memory shown in this
   * place, gigabytes of it.
   */
  private static final int MOST_BYTES = 6 << 20;

  private ProcessEnvironment() {}

  /**
   * Whether it has a line that begins so. One that may not be looked at has not, nor has one that
   * is gone, nor one of another user that cannot be read: he could keep root's runs from ending.
   *
   * @param process its directory in /proc
   * @throws IOException if that cannot be told
   */
  static boolean has(Path process, byte[] line) throws IOException {
    try {
      return has(process, line, false);
    } catch (IOException e) {
      int user = ProcFile.id(process, "Uid:", ProcFile.REAL).orElse(0);
      if (user == 0 || user == Account.starter()) {
        throw e;
      }
      return false;
    }
  }

  private static boolean has(Path task, byte[] line, boolean isThread) throws IOException {
    try {
      for (int i = 0; i < TRIES; i++) {
        byte[] environment = read(task);
        if (environment.length > 0) {
          return contains(environment, line);
        }
        Optional<Boolean> answer = without(task, line, isThread);
        if (answer.isPresent()) {
          return answer.get();
        }
        Threads.sleep(TRY_MILLIS);
      }
    } catch (NoSuchFileException | AccessDeniedException e) {
      return false;
    } catch (IOException e) {
      if (Files.notExists(task)) {
        return false;
      }
      throw e;
    }
    throw new IOException(task + " cannot be read: it is just being started or ended");
  }

  /** Nothing if it cannot be read for a reason that the process's state has to tell. */
  private static byte[] read(Path task) throws IOException {
    try (InputStream in = Files.newInputStream(task.resolve("environ"))) {
      return in.readNBytes(MOST_BYTES);
    } catch (NoSuchFileException | AccessDeniedException e) {
      throw e;
    } catch (IOException e) {
      return new byte[0];
    }
  }

  /** The answer when nothing could be read; empty if it is open. */
  private static Optional<Boolean> without(Path task, byte[] line, boolean isThread)
      throws IOException {
    ProcFile.Stat state = ProcFile.Stat.of(task);
    if (state.isKernel() || state.hasEmptyEnvironment()) {
      return Optional.of(false);
    }
    if (!state.isDead() && !waitsForItsContainer(task)) {
      return Optional.empty();
    }
    return Optional.of(!isThread && state.threads() > 1 && anyThreadHas(task, line));
  }

  /**
   * The first process of a container has closed its files, and may wait for the others for ever.
   */
  private static boolean waitsForItsContainer(Path task) {
    try {
      return Files.readString(task.resolve("wchan")).equals("zap_pid_ns_processes");
    } catch (IOException e) {
      return false;
    }
  }

  /** A thread that hangs in the kernel outlives the first one, which is that of the process. */
  private static boolean anyThreadHas(Path process, byte[] line) throws IOException {
    try (DirectoryStream<Path> threads = Files.newDirectoryStream(process.resolve("task"))) {
      for (Path thread : threads) {
        if (has(thread, line, true)) {
          return true;
        }
      }
    }
    return false;
  }

  private static boolean contains(byte[] environment, byte[] line) {
    String all = "\0" + new String(environment, StandardCharsets.ISO_8859_1);
    return all.contains("\0" + new String(line, StandardCharsets.ISO_8859_1));
  }
}
