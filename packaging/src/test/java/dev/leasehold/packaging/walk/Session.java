// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * A bash or a virsh on a host that runs one command after the other. To enter the host and start
 * virsh anew for each command would cost more than most commands do. Not thread-safe.
 */
final class Session {
  private static final String END = "@@end";

  /** Prints {@link #END}, and does not contain it: virsh echoes its input. */
  private static final String PRINT_END = "echo \"@@\"end";

  private static final int TIMEOUT_SECONDS = 400;

  /** The program that reads the commands. */
  enum Program {
    BASH,
    VIRSH
  }

  /** The outcome of a command, with its output and its messages together. */
  record Result(boolean ok, String out) {}

  private final Program program;
  private final Process process;

  /** Starts the program with a command line that ends in its name. */
  Session(Program program, List<String> line) {
    this.program = program;
    try {
      process = new ProcessBuilder(line).redirectErrorStream(true).start();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Runs a command. It fails if the host loses its power, or if it hangs for minutes. */
  Result run(String command) {
    CompletableFuture<Void> timeout =
        CompletableFuture.runAsync(
            this::end, CompletableFuture.delayedExecutor(TIMEOUT_SECONDS, TimeUnit.SECONDS));
    StringBuilder out = new StringBuilder();
    try {
      send(command);
      BufferedReader reader = process.inputReader();
      for (String line = reader.readLine(); line != null; line = reader.readLine()) {
        int end = line.indexOf(END);
        if (end >= 0) {
          String text = out.append(line, 0, end).toString().strip();
          return new Result(
              program == Program.BASH ? line.endsWith(" 0") : !text.contains("error: "), text);
        }
        if (!line.contains(PRINT_END) && !line.isBlank()) {
          out.append(line).append('\n');
        }
      }
    } catch (IOException e) {
      out.append(e).append('\n');
    } finally {
      timeout.cancel(false);
    }
    end();
    return new Result(false, out + "The command hung, or its host has lost its power.");
  }

  private void send(String command) throws IOException {
    process
        .outputWriter()
        .append(
            switch (program) {
              case BASH -> "{ %s\n} </dev/null; %s $?\n".formatted(command, PRINT_END);
              case VIRSH -> "%s ; %s\n".formatted(command, PRINT_END);
            })
        .flush();
  }

  boolean isAlive() {
    return process.isAlive();
  }

  /** Kills the program, and waits until it has exited. */
  void end() {
    // Java finds descendants by the process id alone, which is a stranger's once this has exited.
    process
        .descendants()
        .filter(_ -> process.isAlive())
        .toList()
        .forEach(ProcessHandle::destroyForcibly);
    process.destroyForcibly().onExit().join();
  }
}
