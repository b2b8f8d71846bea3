// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Program;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.process.ChildProgram;
import dev.leasehold.linux.process.HelperJvm;
import dev.leasehold.linux.process.JvmOptions;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.linux.watchdog.Wdmd;
import dev.leasehold.run.local.DiskBarrier;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.run.local.MarkedProcesses;
import dev.leasehold.run.local.Reaper;
import dev.leasehold.run.local.RunProcesses;
import dev.leasehold.run.local.RunRecord.Peer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;

/**
 * A separate program that only the guard of a killed run starts. It waits until nothing of the run
 * can write any more, and releases the leases. That frees them for every host at once, instead of
 * when the next run starts on this machine.
 *
 * <p>Its arguments are the lease directory, the {@link Peer} of {@link ChildProgram#INHERITED} in
 * lower case, and the disks that the run could write to.
 */
public final class Reap {
  /**
   * The variable in which the guard passes the command's pid and start time, and the keeper's pid
   * and start time.
   */
  private static final String GUARD_STATE_VARIABLE = "LEASEHOLD_GUARD_TOLD";

  /** The file of the run, which the guard has opened. */
  private static final Path RECORD = Path.of("/proc/self/fd/7");

  private static final int SIGKILL = 9;
  private static final long POLL_MILLIS = 200;
  private static final int MAX_ATTEMPTS = 20;

  private Reap() {}

  /** Runs the program, and ends the process with its exit code. */
  public static void main(String[] args) {
    Terminal terminal = Terminal.ofProcess();
    Program.main(terminal, () -> run(List.of(args), terminal));
  }

  /** The command line with which the guard starts this program after the run's process has died. */
  static List<String> commandLine(RunOptions options, Peer peer) {
    List<String> line = new ArrayList<>(HelperJvm.commandLine(JvmOptions.COMMAND));
    line.add(Reap.class.getName());
    line.add(options.directory().path());
    line.add(peer.name().toLowerCase(Locale.ROOT));
    line.addAll(options.leasedPaths());
    return line;
  }

  private static int run(List<String> args, Terminal terminal) throws Failure {
    Peer peer = Peer.valueOf(args.get(1).toUpperCase(Locale.ROOT));
    LeaseDirectory directory = new LeaseDirectory(args.getFirst(), false);
    List<String> disks = args.subList(2, args.size());
    if (peer != Peer.NOTHING) {
      awaitAllExitedAndWrites(disks);
    }
    if (peer == Peer.DAEMON) {
      return ExitCode.OK.number(); // the guard closes the connection, which releases the leases
    }
    if (peer == Peer.WDMD) {
      disarm(terminal); // before anything that may hang, because the watchdog test expires soon
    }
    new Reaper(LocalRuns.HERE, directory, WatchdogFire.ofThisHost())
        .reap()
        .forEach(terminal::printError);
    return ExitCode.OK.number();
  }

  /**
   * Waits until no process of the run is alive and none of their writes can still reach the
   * storage. Meanwhile the wdmd test stays armed, and this host is reset if the test expires.
   */
  private static void awaitAllExitedAndWrites(List<String> disks) {
    String[] told = System.getenv().getOrDefault(GUARD_STATE_VARIABLE, "0 0 0 0").split(" ", -1);
    ProcessId command = processAt(told, 0);
    ProcessId keeper = processAt(told, 2);
    while (killRest(keeper, command)) {
      Threads.sleep(POLL_MILLIS);
    }
    DiskBarrier barrier = new DiskBarrier(disks);
    while (!barrier.passed()) {
      Threads.sleep(POLL_MILLIS);
    }
  }

  private static ProcessId processAt(String[] numbers, int index) {
    return new ProcessId(Integer.parseInt(numbers[index]), Long.parseLong(numbers[index + 1]));
  }

  /** Kills the processes that the guard has missed, and tells whether any may still live. */
  private static boolean killRest(ProcessId keeper, ProcessId command) {
    Processes processes = HostPorts.processes();
    boolean isKeeperAlive = processes.isAlive(keeper);
    boolean anyFound = kill(new RunProcesses(processes).find(keeper, command, Set.of()));
    if (isKeeperAlive || RunProcesses.haveAllEnded(RECORD)) {
      return isKeeperAlive || anyFound;
    }
    // The keeper was killed, so its orphans are known only by their mark.
    String mark = MarkedProcesses.guarded().orElseThrow();
    return kill(new MarkedProcesses(processes).find(mark, Optional.of(command))) || anyFound;
  }

  /** Kills the processes, closes their handles, and tells whether any may have lived. */
  private static boolean kill(RunProcesses.Found found) {
    try (found) {
      found.alive().forEach(process -> process.signal(SIGKILL));
      return !found.nobody();
    }
  }

  private static void disarm(Terminal terminal) {
    try (UnixSockets sockets = new UnixSockets();
        StreamConnection connection = sockets.inheritedConnection(ChildProgram.INHERITED)) {
      Wdmd wdmd = new Wdmd(sockets, Wdmd.SOCKET, Timing.DEFAULT.watchdogFire());
      clear(wdmd.inherited(connection, "the test of the run"));
    } catch (IOException | WatchdogException e) {
      terminal.printError("wdmd may reset this host needlessly: " + e.getMessage());
    }
  }

  private static void clear(Watchdog.Test test) throws WatchdogException {
    for (int attempt = 1; ; attempt++) {
      try {
        test.clear();
        return;
      } catch (WatchdogException e) {
        if (attempt == MAX_ATTEMPTS) {
          throw e;
        }
        Threads.sleep(POLL_MILLIS);
      }
    }
  }
}
