// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.daemon.files.NotedHolders;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReader;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.sanlock.client.ClientTimeouts;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.client.SanlockException;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * The daemon of this host, Leasehold's or sanlock's, when it has joined the lockspace in a run's
 * lease directory and therefore holds the run's leases. No option makes such a run join by itself:
 * a run that joins by itself cannot keep its leases through a storage outage, and its watchdog
 * would reset the host.
 *
 * @param socket where the daemon listens
 * @param report the state that the daemon reported
 * @param space the lockspace
 */
record ServingDaemon(Path socket, DaemonReport report, DaemonSpace space) {
  private static final long POLL_MILLIS = 200;
  private static final Duration LIMIT = Duration.ofSeconds(3);

  /** The timeouts for requests that the daemon answers at once, and for those that need storage. */
  private static final ClientTimeouts TIMEOUTS =
      new ClientTimeouts(Duration.ofSeconds(5), Duration.ofSeconds(10), Duration.ofMinutes(5));

  /** How often the daemon is asked. On an overloaded host even a healthy daemon may answer late. */
  private static final int TRIES = 3;

  /**
   * Finds the daemon that has joined the run's lease directory. If the daemon is just joining the
   * directory, this waits for it, but no longer than a usual join takes.
   *
   * @param environment the variables that say where the daemon listens
   * @return empty if the run is to join by itself
   * @throws Failure if the daemon has lost the lockspace, so that this host may be reset at any
   *     moment; or if it has joined the directory, but does not answer; or if the run {@linkplain
   *     RunOptions#needsDaemon needs the daemon}, and cannot have it
   */
  static Optional<ServingDaemon> find(
      RunOptions options, Map<String, String> environment, Terminal terminal) throws Failure {
    LeaseDirectory directory = options.directory();
    DaemonAnswer answer = ask(directory, environment);
    if (answer.reportIfAnswered().isPresent()
        && answer.here().isEmpty()
        && joins(options, answer, terminal)) {
      answer = ask(directory, environment);
    }
    if (answer instanceof DaemonAnswer.NoAnswer mute
        && isLate(mute)
        && hasJoined(mute.socket(), directory)) {
      throw unresponsive(mute.why());
    }
    if (options.needsDaemon()) {
      requireJoined(directory, answer);
    }
    if (answer instanceof DaemonAnswer.NoAnswer mute && !options.quiet()) {
      terminal.printError(
          ("whether this host's daemon has joined %s cannot be found out (%s), so this run joins by"
                  + " itself")
              .formatted(directory.displayPath(), mute.why()));
    }
    Optional<DaemonSpace> space = answer.here();
    if (space.isEmpty() || space.get().health() == Health.LEAVING) {
      return Optional.empty();
    }
    if (space.get().health() == Health.LOST) {
      throw new Failure(
          ExitCode.JOIN_FAILED,
          "this host's daemon has lost the lockspace in "
              + directory.displayPath()
              + ": it ends everybody who holds a lease there, and its watchdog may reset this host;"
              + " nothing was started\n"
              + "Find out why the storage could not be reached, and try again when the daemon has"
              + " joined again.");
    }
    return Optional.of(
        new ServingDaemon(answer.socket(), answer.reportIfAnswered().orElseThrow(), space.get()));
  }

  private static void requireJoined(LeaseDirectory store, DaemonAnswer answer) throws Failure {
    if (answer.here().filter(space -> space.health() != Health.LEAVING).isPresent()) {
      return;
    }
    String seeStatus = "\"leasehold status\" says what to do.";
    throw switch (answer) {
      case DaemonAnswer.NoAnswer mute when mute.isForbidden() ->
          notServed(
              ExitCode.NO_PERMISSION,
              store,
              "may not be used by this user",
              "Run the command as root, for example with sudo.");
      case DaemonAnswer.NoAnswer mute ->
          notServed(ExitCode.JOIN_FAILED, store, "does not answer (" + mute.why() + ")", seeStatus);
      case DaemonAnswer.Absent _ ->
          notServed(
              ExitCode.JOIN_FAILED, store, "is not running", "Start it: systemctl start leasehold");
      default -> notServed(ExitCode.JOIN_FAILED, store, "has not joined that store", seeStatus);
    };
  }

  private static Failure notServed(ExitCode code, LeaseDirectory store, String why, String remedy) {
    return new Failure(
        code,
        "the disks need leases in %s, but this host's daemon %s; nothing was started\n%s"
            .formatted(store.displayPath(), why, remedy));
  }

  private static DaemonAnswer ask(LeaseDirectory directory, Map<String, String> environment) {
    DaemonAnswer answer = DaemonReader.ask(directory, environment);
    for (int tries = 1; tries < TRIES && isLate(answer); tries++) {
      answer = DaemonReader.ask(directory, environment);
    }
    return answer;
  }

  /** Whether the journal of a running daemon has the lockspace of this directory. */
  private static boolean hasJoined(Path socket, LeaseDirectory directory) {
    String real = new StoreAddress(LocalRuns.realPath(directory)).lockspacePath();
    return NotedHolders.read(socket, HostPorts.processes()).filter(NotedHolders::running).stream()
        .flatMap(journal -> journal.lockspacePaths().stream())
        .anyMatch(path -> path.equals(directory.lockspacePath()) || path.equals(real));
  }

  private static Failure unresponsive(String why) {
    return new Failure(
        ExitCode.JOIN_FAILED,
        ("this host's daemon has joined the lease directory, but does not answer (%s); nothing was"
                + " started\nTry again. If that fails too, \"leasehold status\" says what to do.")
            .formatted(why));
  }

  private static boolean isLate(DaemonAnswer answer) {
    return answer instanceof DaemonAnswer.NoAnswer mute && !mute.isForbidden();
  }

  /**
   * Waits while the daemon is joining the directory. Returns whether it was, and finished in time.
   */
  private static boolean joins(RunOptions options, DaemonAnswer answer, Terminal terminal) {
    DaemonReader reader = new DaemonReader(answer.socket());
    Optional<DaemonSpace> joining = joining(reader, options.directory());
    if (joining.isEmpty()) {
      return false;
    }
    int ioTimeout = Math.max(options.ioTimeout(), joining.get().ioTimeout());
    Clock clock = HostPorts.clock();
    long end = clock.bootNanos() + Duration.ofSeconds(2L * ioTimeout + 2).toNanos();
    String message = " s left: this host's daemon is joining " + options.directory().displayPath();
    Supplier<Optional<String>> line =
        () -> Optional.of("at most " + Clocks.secondsUntil(clock, end) + message);
    try (Ticker _ = Ticker.start(terminal, options.quiet(), line)) {
      while (clock.bootNanos() < end) {
        Threads.sleep(POLL_MILLIS);
        if (joining(reader, options.directory()).isEmpty()) {
          return true;
        }
      }
      return false;
    }
  }

  private static Optional<DaemonSpace> joining(DaemonReader reader, LeaseDirectory directory) {
    try {
      return reader.space(directory).filter(one -> one.health() == Health.JOINING);
    } catch (IOException | SanlockException e) {
      return Optional.empty();
    }
  }

  /**
   * Registers this process as a holder.
   *
   * @return empty, after a line for the user, if the daemon does not accept the process
   * @throws Failure if the daemon does not answer, or does not accept a run that needs it
   */
  Optional<DaemonConnection> connect(RunOptions options, Terminal terminal) throws Failure {
    Duration limit = LIMIT.multipliedBy(TRIES);
    String why = "does not see this process (it runs in a container)";
    try {
      DaemonConnection connection = new DaemonConnection(socket, limit);
      boolean known = false;
      try {
        connection.register(limit);
        known = isKnown(limit);
      } finally {
        if (!known) {
          connection.close();
        }
      }
      if (known) {
        return Optional.of(connection);
      }
    } catch (SocketTimeoutException e) {
      throw unresponsive("no answer within " + limit.toSeconds() + " s");
    } catch (IOException | SanlockException e) {
      why = Printable.line("takes no client at " + socket + " (" + e.getMessage() + ")");
    }
    if (options.needsDaemon()) {
      throw notServed(
          ExitCode.JOIN_FAILED, options.directory(), why, "Run the command as root on the host.");
    }
    terminal.printError("this host's daemon " + why + ", so this run joins by itself");
    return Optional.empty();
  }

  /** Whether the daemon knows this process by its pid, which fails in another pid namespace. */
  private boolean isKnown(Duration limit) throws IOException, SanlockException {
    try {
      SanlockClient client = SanlockClient.at(socket).with(ClientTimeouts.all(limit));
      return client.process(HostPorts.processes().self().pid()).inquire().isEmpty();
    } catch (SanlockException e) {
      if (e.is(ErrorCode.ESRCH)) {
        return false;
      }
      throw e;
    }
  }

  /** Returns a client of the daemon whose timeouts suit requests for leases. */
  SanlockClient client() {
    return SanlockClient.at(socket).with(TIMEOUTS);
  }

  /** A reader for further queries to the daemon. */
  DaemonReader reader() {
    return new DaemonReader(socket);
  }

  /** One line that tells the user at the start who holds the leases and if there is a watchdog. */
  String message() {
    return "this host's daemon holds the leases (host id "
        + space.hostId()
        + "); "
        + (report.watchdog().isEffective()
            ? "its watchdog resets this host if they are lost and the command could still write"
            : "it has no watchdog" + RunWatchdog.WHAT_MAY_HAPPEN);
  }
}
