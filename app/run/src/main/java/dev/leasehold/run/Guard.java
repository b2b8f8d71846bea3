// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.process.GuardProcess;
import dev.leasehold.linux.writes.KeptFiles;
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
 * A small process beside this one that kills every process of the run when this one dies, is frozen
 * or cannot renew the leases in time (guard.sh).
 */
final class Guard {
  private static final long NEW_DISK_MILLIS = 1000;

  private final KeptFiles files;
  private final GuardProcess process;
  private final Uptime uptime;

  /**
   * Starts it.
   *
   * @param mark that the run's processes bear
   * @param record the file of the run, in which the keeper notes that all processes have ended
   * @param options of the run, for {@link Reap}, which it runs when this process was killed
   * @param kept is the guard's too
   * @param onLoss called when the guard itself was killed and another one took its place
   */
  Guard(String mark, Path record, RunOptions options, KeptConnection kept, Runnable onLoss)
      throws Failure {
    // With bash a wait costs no process; any other shell will do.
    // Without --norc, bash runs ~/.bashrc when its input is a socket, and that may take any time.
    List<String> line =
        new ArrayList<>(
            ProgramSearch.find("bash")
                .map(bash -> List.of(bash.toString(), "--norc"))
                .orElse(List.of("/bin/sh")));
    line.addAll(List.of("-c", Scripts.text("guard.sh")));
    // A session of its own: the terminal's signals are not for the guard.
    ProgramSearch.find("setsid").ifPresent(setsid -> line.addFirst(setsid.toString()));
    line.add("leasehold-guard");
    boolean keeps = kept.peer() != Peer.NOTHING;
    line.add(keeps ? "kept" : "");
    line.addAll(Reap.commandLine(options, kept.peer()));
    Map<String, String> environment = new HashMap<>(System.getenv());
    // The mark of a run in which this one is nested: its guard must not kill this guard.
    environment.remove(MarkedProcesses.VARIABLE);
    environment.remove("BASH_ENV"); // names another file that bash would run first
    // Its command line is everybody's to read.
    environment.put(MarkedProcesses.GUARDED, MarkedProcesses.line(mark));
    environment.put("LEASEHOLD_GUARD_RECORD", record.toString());
    environment.remove("ENV");
    try {
      this.uptime = new Uptime(Path.of("/proc/uptime"), HostPorts.clock());
      this.files = new KeptFiles();
      List<Integer> inherited = keeps ? List.of(kept.descriptor(), files.descriptor()) : List.of();
      this.process = new GuardProcess(line, environment, inherited, onLoss);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_EXECUTE, "the guard process cannot be started: " + Reason.of(e), e);
    }
  }

  /** Has it keep these disks open from now on, each as soon as it exists. Returns at once. */
  void keep(List<String> disks) {
    Threads.start("disks", () -> keepEach(new ArrayList<>(disks)));
  }

  private void keepEach(List<String> missing) {
    while (!missing.isEmpty()) {
      missing.removeIf(files::keep);
      Threads.sleep(NEW_DISK_MILLIS);
    }
  }

  /**
   * Tells it when the leases are lost unless they are renewed.
   *
   * @param bootNanos CLOCK_BOOTTIME
   */
  void good(long bootNanos) {
    process.tell("good", Long.toString(bootNanos));
  }

  /** Tells it which process is the command, and which is the keeper. */
  void watch(ProcessId id, ProcessId keeper) {
    process.tell("keeper", keeper.pid() + " " + keeper.startTicks());
    process.tell("child", id.pid() + " " + id.startTicks());
  }

  /**
   * Tells it until when it is to let the command live.
   *
   * @param bootNanos CLOCK_BOOTTIME
   */
  void until(long bootNanos) {
    process.tell("until", Long.toString(uptime.at(bootNanos)));
  }

  /** Lets it do what is left to do once this process has ended. */
  void leaving() {
    process.leaving();
    files.close();
  }

  /** Ends it: nothing is left to guard. */
  void done() {
    files.close(); // first: whoever is the last to have them may hang
    process.done();
  }
}
