// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.Threads;
import java.io.IOException;
import java.io.InputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Runs the program {@code lvm}, one command at a time. LVM reads every disk of the host, so one
 * dead LUN can make it hang beyond the reach of any signal. While a command hangs, further commands
 * fail at once, so that no processes pile up. Thread-safe.
 */
final class Lvm implements LogicalVolumes.Commands {
  /** The LVM of this host. */
  static final Lvm HOST = new Lvm(List.of("lvm"), Duration.ofSeconds(30));

  private final List<String> program;
  private final Duration limit;
  private final ReentrantLock lock = new ReentrantLock();

  /** The process of the last command. Guarded by {@link #lock}. */
  private Optional<Process> last = Optional.empty();

  Lvm(List<String> program, Duration limit) {
    this.program = program;
    this.limit = limit;
  }

  @Override
  public List<String> run(List<String> arguments) throws IOException {
    lock.lock();
    try {
      if (last.filter(Process::isAlive).isPresent()) {
        throw hangs();
      }
      List<String> command = new ArrayList<>(program);
      command.addAll(arguments);
      ProcessBuilder builder =
          SystemProgram.silent(command)
              .redirectOutput(Redirect.PIPE)
              .redirectError(Redirect.PIPE)
              .redirectErrorStream(true);
      builder.environment().put("LC_ALL", "C");
      Process process = builder.start();
      last = Optional.of(process);
      return outputOf(process);
    } finally {
      lock.unlock();
    }
  }

  private List<String> outputOf(Process process) throws IOException {
    Future<String> output = read(process.getInputStream());
    try {
      if (!process.waitFor(limit)) {
        // SIGKILL could leave a volume suspended. LVM defers SIGTERM until it has resumed it.
        boolean _ = process.toHandle().destroy();
        throw hangs();
      }
      List<String> lines = output.get(limit.toNanos(), TimeUnit.NANOSECONDS).lines().toList();
      if (process.exitValue() != 0) {
        throw new IOException("LVM says: " + causeIn(lines));
      }
      return lines;
    } catch (ExecutionException | TimeoutException e) {
      throw new IOException("the output of LVM cannot be read", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("the wait for LVM was interrupted", e);
    }
  }

  /** The last two lines of a failed command, without those that LVM prints after every test. */
  private static String causeIn(List<String> output) {
    List<String> lines =
        output.stream()
            .map(String::strip)
            .filter(line -> !line.matches("(?i)(test mode|wiping internal|reloading config).*"))
            .distinct()
            .toList();
    return String.join(" ", lines.subList(Math.max(0, lines.size() - 2), lines.size()))
        .replaceFirst("\\.$", "");
  }

  private static Future<String> read(InputStream stream) {
    FutureTask<String> reading =
        new FutureTask<>(() -> {
          try (stream) {
            return new String(stream.readAllBytes(), StandardCharsets.UTF_8);
          }
        });
    Threads.start("leasehold-lvm", reading);
    return reading;
  }

  private IOException hangs() {
    return new IOException("LVM has not answered within " + limit.toSeconds() + " s");
  }
}
