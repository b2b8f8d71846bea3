// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.linux.process.ChildProgram;
import dev.leasehold.run.local.RunProcesses;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The command's process before it is the command: it exists, so that leases can be taken in its
 * name and it can be watched, but it becomes the command only when {@link #open} lets it (gate.sh).
 */
final class Gate implements AutoCloseable {
  /** What the shell reads from, before it closes it. */
  private static final int INPUT = 3;

  private final ChildProgram process;
  private boolean opened;

  /**
   * Starts it.
   *
   * @param mark for its environment
   * @param command what it is to become
   * @param descriptors of this process that it is to have, by number
   */
  Gate(String mark, List<String> command, Map<Integer, Integer> descriptors) throws Failure {
    List<String> line = new ArrayList<>(List.of("/bin/sh", "-c", Scripts.text("gate.sh"), "sh"));
    line.addAll(whatShellsDrop(System.getenv()));
    line.addAll(command);
    try {
      List<byte[]> environment = new ArrayList<>(ChildProgram.environment());
      String outer = RunProcesses.line("");
      environment.removeIf(one -> new String(one, StandardCharsets.ISO_8859_1).startsWith(outer));
      environment.add(ChildProgram.bytes(RunProcesses.line(mark)));
      this.process = ChildProgram.start(line, environment, INPUT, descriptors);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_EXECUTE, "the command could not be started: " + Reason.of(e), e);
    }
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

  /** The process, before and after the gate. */
  ChildProgram process() {
    return process;
  }

  /** Whether the process may have become the command. */
  synchronized boolean isOpen() {
    return opened;
  }

  /** Lets the process become the command. */
  synchronized void open() {
    opened = true;
    process.tell("go");
  }

  /** Ends the process if it has not become the command. */
  @Override
  public synchronized void close() {
    if (!opened) {
      process.kill();
      int _ = process.ended().join();
    }
  }
}
