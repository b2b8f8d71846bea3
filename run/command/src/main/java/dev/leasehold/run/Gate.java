// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.Handle;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Scripts;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.process.ChildProgram;
import dev.leasehold.linux.process.HelperJvm;
import dev.leasehold.linux.process.JvmOptions;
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
 * The process that will execute the command. It is started early, so that it can be watched and
 * leases can be acquired in its name, but it executes the command only after {@link #open}.
 *
 * <p>Its parent is a shell that reports its pid and its exit code (gate.sh). The parent of that
 * shell is the keeper, which remains an ancestor of all processes of the run (keeper.sh).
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
   * Starts the keeper and the waiting process.
   *
   * @param mark the run's mark, for the environment of the process
   * @param tokens the command that the process will execute
   * @param descriptors the descriptors of this process that it and the keeper inherit, by the
   *     numbers that they get there
   */
  Gate(String mark, List<String> tokens, Map<Integer, Integer> descriptors, Processes processes)
      throws Failure {
    List<String> line =
        new ArrayList<>(List.of("/bin/sh", "-c", Scripts.text(Gate.class, "gate.sh"), "sh"));
    line.addAll(tokens);
    List<String> keeperLine =
        List.of("/bin/sh", "-c", Scripts.text(Gate.class, "keeper.sh"), "leasehold-keeper");
    try {
      this.keeper =
          Subreaper.start(
              HelperJvm.quickCommandLine(JvmOptions.COMMAND),
              keeperLine,
              line,
              environment(mark),
              descriptors);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_EXECUTE, "the command could not be started: " + Reason.of(e), e);
    }
    // The pid is reported only after the keeper has begun to run its script.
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

  /**
   * The environment of this process, in which this run's mark replaces that of an enclosing run.
   */
  private static List<byte[]> environment(String mark) throws IOException {
    List<byte[]> environment = new ArrayList<>(ChildProgram.environment());
    String outer = MarkedProcesses.line("");
    environment.removeIf(one -> new String(one, StandardCharsets.ISO_8859_1).startsWith(outer));
    environment.add(ChildProgram.bytes(MarkedProcesses.line(mark)));
    return environment;
  }

  private static Handle pin(Processes processes, int pid) throws Failure {
    String message = "the command's process ended before it was started";
    return processes.find(pid).orElseThrow(() -> new Failure(ExitCode.CANNOT_EXECUTE, message));
  }

  /** Reads the next number that gate.sh reports; empty if its shell was killed. */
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
    while (command.alive()) { // reached only if the reporting shell was killed before the command
      Threads.sleep(POLL_MILLIS);
    }
    command.close();
    keeper.childConnection().close();
    return code;
  }

  /** Returns the command's process, which is the same before and after {@link #open}. */
  ProcessId id() {
    return command.id();
  }

  /**
   * Completes with the command's exit code, or with 128 plus the number of the signal that killed
   * it.
   */
  CompletableFuture<Integer> ended() {
    return ended;
  }

  /** Whether the command's process is still alive. */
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

  /**
   * Completes with 0 when all processes of the run have ended, or with another code if the keeper
   * was killed.
   */
  CompletableFuture<Integer> keeperEnded() {
    return keeper.ended();
  }

  /** Whether {@link #open} was called, so that the command may have started. */
  synchronized boolean isOpen() {
    return opened;
  }

  /** Lets the process execute the command. */
  synchronized void open() {
    opened = true;
    try {
      keeper.childConnection().write(GO, 0, GO.length);
    } catch (IOException e) {
      // The process has ended, and ended() tells how.
    }
  }

  /** Ends the process and the keeper, unless the gate was opened. */
  @Override
  public synchronized void close() {
    if (!opened) {
      signal(SIGKILL);
      int _ = ended.join();
      int _ = keeper.ended().join();
    }
  }
}
