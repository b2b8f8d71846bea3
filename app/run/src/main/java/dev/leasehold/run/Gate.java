// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.Handle;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.process.ChildProgram;
import dev.leasehold.linux.process.Subreaper;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.run.local.MarkedProcesses;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;

/**
 * The command's process before it is the command: it exists, so that leases can be taken in its
 * name and it can be watched, but it becomes the command only when {@link #open} lets it.
 *
 * <p>Its parent is a shell that reports its pid and its exit code (gate.sh). The parent of that
 * shell is the keeper, below which all processes of the run stay (keeper.sh).
 */
final class Gate implements AutoCloseable {
  private static final int SIGKILL = 9;
  private static final long POLL_MILLIS = 50;
  private static final byte[] GO = "go\n".getBytes(StandardCharsets.US_ASCII);

  private final Subreaper keeper;
  private final ProcessId keeperId;
  private final Handle command;
  private final int reporterPid;
  private final CompletableFuture<Integer> ended;
  private boolean opened;

  /**
   * Starts it.
   *
   * @param mark for its environment
   * @param words the command that it is to become
   * @param descriptors of this process that it and the keeper are to have, by number
   */
  Gate(String mark, List<String> words, Map<Integer, Integer> descriptors, Processes processes)
      throws Failure {
    List<String> line = new ArrayList<>(List.of("/bin/sh", "-c", Scripts.text("gate.sh"), "sh"));
    line.addAll(whatShellsDrop(System.getenv()));
    line.addAll(words);
    List<String> keeperLine =
        List.of("/bin/sh", "-c", Scripts.text("keeper.sh"), "leasehold-keeper");
    try {
      this.keeper =
          Subreaper.start(
              HelperJvm.quickCommandLine(), keeperLine, line, environment(mark), descriptors);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_EXECUTE, "the command could not be started: " + Reason.of(e), e);
    }
    // The pid comes only when the keeper runs its script.
    int pid = nextNumber().orElse(0);
    this.reporterPid = ProcFile.parent(pid);
    try (Handle found = pin(processes, keeper.pid())) {
      this.keeperId = found.id();
      this.command = pin(processes, pid);
    } catch (Failure | RuntimeException e) {
      keeper.childConnection().close(); // makes the gate exit, and then the keeper
      throw e;
    }
    this.ended = Threads.supply("end of the command", this::awaitEnd);
  }

  /** The environment of this process, with the mark in place of that of a run around this one. */
  private static List<byte[]> environment(String mark) throws IOException {
    List<byte[]> environment = new ArrayList<>(ChildProgram.environment());
    String outer = MarkedProcesses.line("");
    environment.removeIf(one -> new String(one, StandardCharsets.ISO_8859_1).startsWith(outer));
    environment.add(ChildProgram.bytes(MarkedProcesses.line(mark)));
    return environment;
  }

  private static Handle pin(Processes processes, int pid) throws Failure {
    return processes
        .find(pid)
        .orElseThrow(
            () ->
                new Failure(
                    ExitCode.CANNOT_EXECUTE, "the command's process ended before it was started"));
  }

  /** Some shells drop variables whose names are none for them: those go through env(1). */
  private static List<String> whatShellsDrop(Map<String, String> environment) {
    List<String> through = new ArrayList<>();
    environment.forEach(
        (name, value) -> {
          if (!name.matches("[A-Za-z_][A-Za-z_0-9]*")) {
            through.add(name + "=" + value);
          }
        });
    if (!through.isEmpty()) {
      through.addFirst("env");
    }
    return through;
  }

  /** The next line of gate.sh; empty if its shell was killed. */
  private OptionalInt nextNumber() {
    StringBuilder line = new StringBuilder();
    byte[] one = new byte[1];
    try {
      while (keeper.childConnection().read(one, 0, 1) != StreamConnection.END) {
        if (one[0] == '\n') {
          return OptionalInt.of(Integer.parseInt(line.toString()));
        }
        line.append((char) one[0]);
      }
      return OptionalInt.empty();
    } catch (IOException | NumberFormatException e) {
      return OptionalInt.empty();
    }
  }

  private int awaitEnd() {
    int code = nextNumber().orElse(ExitCode.SIGNALLED + SIGKILL);
    while (command.alive()) { // only if the shell was killed before the command
      Threads.sleep(POLL_MILLIS);
    }
    command.close();
    keeper.childConnection().close();
    return code;
  }

  /** The command's process, before and after the gate. */
  ProcessId id() {
    return command.id();
  }

  /** Completes with the command's exit code, or 128 and the signal that killed it. */
  CompletableFuture<Integer> ended() {
    return ended;
  }

  /** Whether the command's process has not ended. */
  boolean isAlive() {
    return command.alive();
  }

  /** Sends the command's process a signal, if it has not ended. */
  void signal(int number) {
    boolean _ = command.signal(number);
  }

  /** The pid of the shell that reports the command's exit code. */
  int reporterPid() {
    return reporterPid;
  }

  /** The keeper's process. */
  ProcessId keeperId() {
    return keeperId;
  }

  /** Completes with 0 when all processes of the run have ended; else the keeper was killed. */
  CompletableFuture<Integer> keeperEnded() {
    return keeper.ended();
  }

  /** Whether the process may have become the command. */
  synchronized boolean isOpen() {
    return opened;
  }

  /** Lets the process become the command. */
  synchronized void open() {
    opened = true;
    try {
      keeper.childConnection().write(GO, 0, GO.length);
    } catch (IOException e) {
      // The process has ended, and ended() tells how.
    }
  }

  /** Ends the process and the keeper if the process has not become the command. */
  @Override
  public synchronized void close() {
    if (!opened) {
      signal(SIGKILL);
      int _ = ended.join();
      int _ = keeper.ended().join();
    }
  }
}
