// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Program;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonReader;
import dev.leasehold.console.hostdaemon.DaemonSocket;
import dev.leasehold.console.hostdaemon.DaemonSpace.Health;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.process.ChildProgram;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.linux.watchdog.Wdmd;
import dev.leasehold.linux.writes.LateWrites;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.run.local.Reaper;
import dev.leasehold.run.local.RunProcesses;
import dev.leasehold.run.local.RunRecord.Peer;
import dev.leasehold.sanlock.client.SanlockException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * A program of its own, which only the guard of a killed run starts: it waits until nothing of the
 * run can write any more, and gives the leases back. So they are free for every host at once, not
 * only when the next run starts on this machine.
 *
 * <p>Its arguments are the lease directory, the {@link Peer} of {@link ChildProgram#INHERITED} in
 * small letters, and the disks that the run could write to. The descriptor after that one is the
 * socket of {@link dev.leasehold.linux.writes.KeptFiles}.
 */
public final class Reap {
  /** From the guard: the command's pid and start, and until when the leases were good at last. */
  private static final String TOLD = "LEASEHOLD_GUARD_TOLD";

  private static final Duration DAEMON_LIMIT = Duration.ofSeconds(3);
  private static final long POLL_MILLIS = 200;
  private static final int MOST_ATTEMPTS = 20;

  private Reap() {}

  /** Runs it and ends the process with its exit code. */
  public static void main(String[] args) {
    Terminal terminal = Terminal.ofProcess();
    Program.main(terminal, () -> run(List.of(args), terminal));
  }

  /** How to start it from outside of this process, when that has ended. */
  static List<String> commandLine(RunOptions options, Peer peer) {
    List<String> line = new ArrayList<>();
    line.add(System.getProperty("java.home") + "/bin/java");
    line.addAll(List.of("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"));
    line.addAll(List.of("-Xmx64m", "--enable-native-access=ALL-UNNAMED"));
    line.addAll(List.of("-cp", System.getProperty("java.class.path"), Reap.class.getName()));
    line.add(options.directory().path());
    line.add(peer.name().toLowerCase(Locale.ROOT));
    line.addAll(options.leasedPaths());
    return line;
  }

  private static int run(List<String> args, Terminal terminal) throws Failure {
    Peer peer = Peer.valueOf(args.get(1).toUpperCase(Locale.ROOT));
    LeaseDirectory directory = new LeaseDirectory(args.getFirst(), false);
    List<String> disks = args.subList(2, args.size());
    String[] told = Optional.ofNullable(System.getenv(TOLD)).orElse("0 0 0").split(" ", -1);
    ProcessId command = new ProcessId(Integer.parseInt(told[0]), Long.parseLong(told[1]));
    long goodUntil = Long.parseLong(told[2]);
    try (Announcer announcer = new Announcer(terminal)) {
      if (peer == Peer.DAEMON) {
        DaemonReader daemon = new DaemonReader(DaemonSocket.of(System.getenv()), DAEMON_LIMIT);
        awaitNobodyAndWrites(command, disks, () -> hasLost(daemon, directory), announcer);
        return ExitCode.OK.number(); // the guard closes the connection: that gives the leases back
      }
      if (peer == Peer.WDMD) {
        BooleanSupplier isLost = () -> goodUntil > 0 && HostPorts.clock().bootNanos() > goodUntil;
        awaitNobodyAndWrites(command, disks, isLost, announcer);
        disarm(terminal); // before anything that may hang: the test has not much time left
      }
    }
    new Reaper(LocalRuns.HERE, directory, WatchdogFire.ofThisHost()).reap().forEach(terminal::say);
    return ExitCode.OK.number();
  }

  /**
   * Waits until no process of the run lives and nothing that they wrote can land. Until then the
   * watchdog's test runs on, and if it expires this host is reset, as it must be.
   */
  private static void awaitNobodyAndWrites(
      ProcessId command, List<String> disks, BooleanSupplier isLost, Announcer announcer) {
    String mark = RunProcesses.guarded().orElseThrow();
    RunProcesses marked = new RunProcesses(HostPorts.processes());
    LateWrites writes = new LateWrites();
    writes.tellCuts(announcer::say);
    new KilledRun(disks, alive -> writes.kept(ChildProgram.INHERITED + 1, alive))
        .await(() -> !marked.nobodyLives(mark, command), isLost);
  }

  /** As long as the daemon may renew the leases, nobody is cut off. */
  private static boolean hasLost(DaemonReader daemon, LeaseDirectory directory) {
    try {
      return daemon
          .space(directory)
          .map(space -> space.health() == Health.LOST || space.health() == Health.LEAVING)
          .orElse(true);
    } catch (IOException | SanlockException e) {
      return false;
    }
  }

  private static void disarm(Terminal terminal) {
    try (UnixSockets sockets = new UnixSockets();
        StreamConnection connection = sockets.inheritedConnection(ChildProgram.INHERITED)) {
      Wdmd wdmd = new Wdmd(sockets, Wdmd.SOCKET, Timing.DEFAULT.watchdogFire());
      clear(wdmd.inherited(connection, "the test of the run"));
    } catch (IOException | WatchdogException e) {
      terminal.say("wdmd may reset this host for nothing: " + e.getMessage());
    }
  }

  private static void clear(Watchdog.Test test) throws WatchdogException {
    for (int attempt = 1; ; attempt++) {
      try {
        test.clear();
        return;
      } catch (WatchdogException e) {
        if (attempt == MOST_ATTEMPTS) {
          throw e;
        }
        Threads.sleep(POLL_MILLIS);
      }
    }
  }
}
