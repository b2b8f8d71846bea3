// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.Scripts;
import dev.leasehold.linux.process.GuardProcess;
import dev.leasehold.run.local.MarkedProcesses;
import dev.leasehold.run.local.RunRecord.Peer;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The guard of a run: a small separate process (guard.sh) that kills every process of the run when
 * this process dies, is frozen or cannot renew the leases in time.
 */
final class Guard {

  private final GuardProcess process;
  private final Uptime uptime;

  /**
   * Starts the guard process.
   *
   * @param mark the mark in the environment of the run's processes
   * @param record the file of the run, in which the keeper notes that all processes have ended
   * @param options the run's options, for {@link Reap}, which the guard starts if this process is
   *     killed
   * @param kept the connection of which the guard inherits a copy
   * @param onLoss called when the guard itself was killed and has been replaced
   */
  Guard(String mark, Path record, RunOptions options, KeptConnection kept, Runnable onLoss)
      throws Failure {
    // bash is preferred because it can wait without starting a process, but any shell works.
    // Without --norc, bash runs ~/.bashrc when its input is a socket, and that may take any time.
    List<String> line =
        new ArrayList<>(
            ProgramSearch.find("bash")
                .map(bash -> List.of(bash.toString(), "--norc"))
                .orElse(List.of("/bin/sh")));
    line.addAll(List.of("-c", Scripts.text(Guard.class, "guard.sh")));
    // The guard gets its own session, so that the terminal's signals do not reach it.
    ProgramSearch.find("setsid").ifPresent(setsid -> line.addFirst(setsid.toString()));
    line.add("leasehold-guard");
    boolean keeps = kept.peer() != Peer.NOTHING;
    line.add(keeps ? "kept" : "");
    line.addAll(Reap.commandLine(options, kept.peer()));
    Map<String, String> environment = new HashMap<>(System.getenv());
    // Drop the mark of an enclosing run, whose guard must not kill this guard.
    environment.remove(MarkedProcesses.VARIABLE);
    environment.remove("BASH_ENV"); // it names a file that bash would run first
    // The secret mark goes into the environment, because every user can read a command line.
    environment.put(MarkedProcesses.GUARDED, MarkedProcesses.line(mark));
    environment.put("LEASEHOLD_GUARD_RECORD", record.toString());
    environment.remove("ENV");
    try {
      this.uptime = new Uptime(Path.of("/proc/uptime"), HostPorts.clock());
      List<Integer> inherited = keeps ? List.of(kept.descriptor()) : List.of();
      this.process = new GuardProcess(line, environment, inherited, onLoss);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_EXECUTE, "the guard process cannot be started: " + Reason.of(e), e);
    }
  }

  /** Tells the guard which process is the command, and which is the keeper. */
  void watch(ProcessId id, ProcessId keeper) {
    process.send("keeper", keeper.pid() + " " + keeper.startTicks());
    process.send("child", id.pid() + " " + id.startTicks());
  }

  /**
   * Tells the guard until when the command may live.
   *
   * @param bootNanos the deadline, by CLOCK_BOOTTIME
   */
  void until(long bootNanos) {
    process.send("until", Long.toString(uptime.at(bootNanos)));
  }

  /** Leaves the guard running, so that it cleans up after this process has exited. */
  void leaving() {
    process.leaving();
  }

  /** Ends the guard, because nothing is left to guard. */
  void done() {
    process.done();
  }
}
