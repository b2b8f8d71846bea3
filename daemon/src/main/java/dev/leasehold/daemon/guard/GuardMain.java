// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.linux.HostLimits;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.Signals;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.VirtualTasks;
import dev.leasehold.linux.process.LinuxProcesses;
import dev.leasehold.linux.socket.RebindingListener;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.linux.watchdog.KernelWatchdogs;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.BooleanSupplier;

/**
 * The guard's process: it serves the daemons of one run directory, one after the other. It exits
 * when no daemon is connected, no holder runs, and no watchdog device needs it.
 */
public final class GuardMain {

  static final String LOCK_MEMORY = "--lock-memory";
  static final String HIGH_PRIORITY = "--high-priority";

  private static final Duration FOREVER = Duration.ofDays(36_500);

  private final Path directory;
  private final LinuxClock clock = new LinuxClock();
  private final VirtualTasks tasks = new VirtualTasks(clock, GuardMain::taskFailed);
  private final DeviceFeeder feeder = new DeviceFeeder(KernelWatchdogs.HOST, clock, GuardMain::log);
  private final HolderStopper stopper =
      new HolderStopper(new LinuxProcesses(tasks), clock, GuardMain::log);
  private final Tasks.Signal changed = tasks.newSignal();

  /**
   * The number of open connections. Standard input counts as one, so that the guard waits for the
   * daemon that has started it.
   */
  private int connections = 1;

  /**
   * The number of the newest connection that has sent more than a question. Late messages of older
   * connections are dropped.
   */
  private long newest;

  /** The connected daemon that has taken the holders over. */
  private Optional<Client> daemon = Optional.empty();

  private record Client(long number, int pid) {}

  private GuardMain(Path directory) {
    this.directory = directory;
  }

  /**
   * Runs the guard.
   *
   * @param arguments the guard's name, the run directory, and options; none for a dry run
   */
  public static void main(String[] arguments) throws IOException {
    HostLimits.leaveTerminal();
    if (arguments.length == 0) {
      return;
    }
    // The daemon has already warned if the kernel refuses locked memory or real-time priority.
    if (List.of(arguments).contains(LOCK_MEMORY)) {
      var _ = HostLimits.lockMemory();
    }
    if (List.of(arguments).contains(HIGH_PRIORITY)) {
      var _ = HostLimits.highPriority(1);
    }
    new GuardMain(Path.of(arguments[1])).run();
  }

  /**
   * Runs a guard on threads of this process, until the process ends. That is for the training of
   * the start-up cache.
   */
  public static void startInThisProcess(Path directory) throws IOException {
    new GuardMain(directory).start();
  }

  private void start() throws IOException {
    UnixSockets sockets = new UnixSockets();
    SocketFile file = SocketFile.ownedByUs(directory.resolve(GuardProtocol.SOCKET));
    StreamListener listener =
        new RebindingListener(sockets.listen(file), file, sockets, tasks, _ -> {});

    tasks.startVital("feed", this::feed);
    tasks.startVital("stop holders", this::watch);
    tasks.startVital("accept", () -> accept(listener));
  }

  private void run() throws IOException {
    start(); // This comes first, because the handler of signals would keep a failed process alive.
    Signals.handle(_ -> exitIfAlone(() -> true), GuardMain::log);
    try {
      int _ = System.in.read();
    } finally {
      disconnected();
    }
    tasks.sleep(FOREVER);
  }

  private void feed() {
    while (true) {
      feeder.feed();
      tasks.sleep(DeviceFeeder.INTERVAL);
    }
  }

  private void watch() {
    while (true) {
      long seen = changed.version();
      if (daemonPid().isEmpty()) {
        stopper.stopExpired();
        exitIfAlone(feeder::retire);
      }
      boolean _ = changed.await(seen, DeviceFeeder.INTERVAL);
    }
  }

  /**
   * Exits if no daemon is connected, no holder runs, and a further condition holds. A signal needs
   * no further condition, so that a device which cannot be stopped does not delay the host's
   * shutdown.
   */
  private synchronized void exitIfAlone(BooleanSupplier condition) {
    if (connections == 0 && !stopper.hasLiveHolders() && condition.getAsBoolean()) {
      Runtime.getRuntime().halt(0);
    }
  }

  private void accept(StreamListener listener) {
    for (long count = 1; ; count++) {
      long number = count;
      try {
        StreamConnection connection = listener.accept();
        synchronized (this) {
          connections++;
        }
        tasks.startVital("serve", () -> serve(connection, number));
      } catch (IOException e) {
        tasks.sleep(DeviceFeeder.INTERVAL);
      }
    }
  }

  private void serve(StreamConnection connection, long number) {
    try (connection) {
      Client client = new Client(number, connection.peer().pid());
      while (true) {
        handle(client, GuardProtocol.read(connection, FOREVER))
            .ifPresent(it -> answer(connection, it));
      }
    } catch (IOException e) {
      synchronized (this) {
        daemon = daemon.filter(it -> it.number() != number);
      }
      disconnected();
    }
  }

  private static void answer(StreamConnection connection, Fields answer) {
    try {
      GuardProtocol.write(connection, answer, FOREVER);
    } catch (IOException e) {
      // The daemon has ended, but its last holders may still wait to be read.
    }
  }

  private synchronized Optional<Fields> handle(Client client, Fields message) throws IOException {
    GuardProtocol.Request request =
        message.get(GuardProtocol.REQUEST, GuardProtocol.Request::valueOf);
    if (request != GuardProtocol.Request.STATE) {
      if (client.number() < newest) {
        throw new IOException("another daemon has taken over");
      }
      newest = client.number();
    }
    return switch (request) {
      case STATE ->
          Optional.of(
              GuardProtocol.putState(
                  new Fields(),
                  new GuardState(feeder.orders(), feeder.state(), stopper.holders(), daemonPid())));
      case OBEY ->
          Optional.of(
              GuardProtocol.putDevice(new Fields(), feeder.apply(GuardProtocol.orders(message))));
      case SET_HOLDERS -> {
        stopper.set(GuardProtocol.holders(message));
        daemon = Optional.of(client);
        yield Optional.empty();
      }
      case ADD_HOLDERS -> {
        stopper.add(GuardProtocol.holders(message));
        yield Optional.empty();
      }
    };
  }

  private synchronized OptionalInt daemonPid() {
    return daemon.stream().mapToInt(Client::pid).findAny();
  }

  private synchronized void disconnected() {
    connections--;
    changed.raise();
  }

  /** Ends the guard when one of its tasks has thrown, so that the daemon starts a new guard. */
  private static void taskFailed(String task, Throwable failure) {
    log("internal error in the task " + task + ": " + failure);
    Threads.sleep(DeviceFeeder.INTERVAL.toMillis());
    Runtime.getRuntime().halt(1);
  }

  /** Writes a line on a thread of its own, because the reader of the log may hang. */
  @SuppressWarnings(
      "SystemOut") // The guard shares standard error with the daemon that has started it.
  private static void log(String line) {
    Threads.start("log", () -> System.err.println("guard: " + line));
  }
}
