// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.process.ChildProgram;
import dev.leasehold.linux.process.HelperJvm;
import dev.leasehold.linux.process.JvmOptions;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.linux.watchdog.WatchdogUsers;
import java.io.File;
import java.io.IOException;
import java.net.ConnectException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/** The daemon's connection to the real guard process, which it also finds, starts and kills. */
public final class GuardClient implements GuardLink, AutoCloseable {
  /**
   * How long the guard may take to answer. A guard that hangs must be replaced within the 15 s of a
   * fast failover.
   */
  private static final Duration ANSWER_TIMEOUT = Duration.ofSeconds(5);

  /** How long one call waits for a new guard, because the daemon has leases to renew. */
  private static final Duration START_TIMEOUT = Duration.ofSeconds(20);

  /** After this time a new guard that does not answer counts as hanging. */
  private static final Duration MAX_START = Duration.ofMinutes(2);

  private static final long POLL_MILLIS = 100;

  /**
   * This constant makes the daemon load the guard's options from its jar at its start. If it loaded
   * them only when it replaces a guard, an upgrade might have replaced that jar.
   */
  private static final JvmOptions JVM_OPTIONS = JvmOptions.GUARD;

  private final Path directory;
  private final List<String> options;
  private final UnixSockets sockets = new UnixSockets();
  private final GuardState found;

  /** A new guard that has not answered yet. */
  private Optional<ChildProgram> starting = Optional.empty();

  private long startedAt;

  /**
   * The connection, unless it has failed. A failed connection stays open, because the guard would
   * take its end for the death of the daemon.
   */
  private Optional<StreamConnection> connection = Optional.empty();

  /** The holders that a new guard must be told; empty until the daemon has taken them over. */
  private Optional<List<GuardedHolder>> holders = Optional.empty();

  /**
   * Connects to the guard of a run directory, if one runs.
   *
   * @param locksMemory whether a new guard locks its memory
   * @param hasHighPriority whether a new guard asks for real-time priority
   */
  public GuardClient(Path directory, boolean locksMemory, boolean hasHighPriority) {
    this.directory = directory;
    this.options =
        Stream.of(
                locksMemory ? GuardMain.LOCK_MEMORY : "",
                hasHighPriority ? GuardMain.HIGH_PRIORITY : "")
            .filter(it -> !it.isEmpty())
            .toList();
    this.found = greet();
  }

  /**
   * Returns the pid of the daemon that runs in a directory, as its guard knows it. That works even
   * after the files of the directory were removed.
   */
  public static OptionalInt daemonOf(Path directory) {
    try (GuardClient client = new GuardClient(directory, false, false)) {
      return client.found().daemon();
    }
  }

  private GuardState greet() {
    try {
      return connect(() -> !guards().isEmpty(), ANSWER_TIMEOUT);
    } catch (IOException e) {
      return GuardState.NONE;
    }
  }

  /**
   * Connects, and asks for the guard's state. This waits for a guard that is starting, or has to
   * create its removed socket again.
   */
  private GuardState connect(BooleanSupplier guardRuns, Duration timeout) throws IOException {
    long end = System.nanoTime() + timeout.toNanos();
    while (true) {
      try {
        StreamConnection made = sockets.connect(directory.resolve(GuardProtocol.SOCKET), timeout);
        if (made.peer().uid() != Account.current().uid()) {
          throw new IOException(
              "another user listens at " + directory.resolve(GuardProtocol.SOCKET));
        }
        GuardProtocol.write(made, GuardProtocol.Request.STATE.message(), timeout);
        GuardState state = GuardProtocol.state(GuardProtocol.read(made, timeout));
        synchronized (this) {
          connection = Optional.of(made);
          holders.ifPresent(this::setHolders);
        }
        return state;
      } catch (NoSuchFileException | ConnectException e) {
        if (System.nanoTime() - end > 0 || !guardRuns.getAsBoolean()) {
          throw new IOException(
              "no guard listens at " + directory.resolve(GuardProtocol.SOCKET), e);
        }
        Threads.sleep(POLL_MILLIS);
      }
    }
  }

  @Override
  public GuardState found() {
    return found;
  }

  @Override
  public DeviceState send(Orders orders) throws IOException {
    StreamConnection used =
        write(GuardProtocol.putOrders(GuardProtocol.Request.OBEY.message(), orders));
    try {
      return GuardProtocol.device(GuardProtocol.read(used, ANSWER_TIMEOUT));
    } catch (IOException e) {
      synchronized (this) {
        connection = Optional.empty();
      }
      throw e;
    }
  }

  private synchronized StreamConnection write(Fields message) throws IOException {
    StreamConnection used = connection.orElseThrow(() -> new IOException("no guard is connected"));
    try {
      GuardProtocol.write(used, message, ANSWER_TIMEOUT);
      return used;
    } catch (IOException e) {
      connection = Optional.empty();
      throw e;
    }
  }

  @Override
  public synchronized void setHolders(List<GuardedHolder> all) {
    holders = Optional.of(new ArrayList<>(all));
    sendHolders(GuardProtocol.Request.SET_HOLDERS, all);
  }

  @Override
  public synchronized void addHolders(List<GuardedHolder> more) {
    holders.orElseThrow().addAll(more);
    sendHolders(GuardProtocol.Request.ADD_HOLDERS, more);
  }

  private void sendHolders(GuardProtocol.Request request, List<GuardedHolder> some) {
    try {
      var _ = write(GuardProtocol.putHolders(request.message(), some));
    } catch (IOException e) {
      // The next orders fail too, and the guard that replaces this one is told all holders.
    }
  }

  @Override
  public void replace(boolean mayKill) throws IOException {
    // On a host that is short of processor time, each further guard would start as slowly.
    boolean waitsOn =
        starting.filter(ChildProgram::isAlive).isPresent()
            && System.nanoTime() - startedAt < MAX_START.toNanos();
    if (!waitsOn) {
      starting = Optional.of(killAndStart(mayKill));
      startedAt = System.nanoTime();
    }
    GuardState _ = connect(starting.orElseThrow()::isAlive, START_TIMEOUT);
    starting = Optional.empty();
  }

  private ChildProgram killAndStart(boolean mayKill) throws IOException {
    long end = System.nanoTime() + ANSWER_TIMEOUT.toNanos();
    for (List<ProcessHandle> left = guards(); !left.isEmpty(); left = guards()) {
      if (!mayKill || System.nanoTime() - end > 0) {
        throw new IOException("the guard, process " + left.getFirst().pid() + ", hangs");
      }
      left.forEach(ProcessHandle::destroyForcibly);
      Threads.sleep(POLL_MILLIS);
    }
    sockets.close();
    Files.deleteIfExists(directory.resolve(GuardProtocol.SOCKET));
    List<String> line = commandLine();
    line.addAll(List.of(WatchdogUsers.GUARD, directory.toString()));
    line.addAll(options);
    return ChildProgram.startWithoutOutput(line, System.getenv());
  }

  private static List<String> commandLine() throws IOException {
    List<String> line = HelperJvm.quickCommandLine(JVM_OPTIONS);
    line.add(GuardMain.class.getName());
    return line;
  }

  /** Fails unless the guard's program starts. Without arguments, that program exits at once. */
  public static void dryRun() throws IOException {
    int code = ChildProgram.startWithoutOutput(commandLine(), System.getenv()).ended().join();
    if (code != 0) {
      throw new IOException("the guard does not start; its exit code is " + code);
    }
  }

  /** Finds the guards of the run directory by their command lines. */
  private List<ProcessHandle> guards() {
    // Not ProcessHandle.allProcesses: it reads the stat file of each process, which blocks for as
    // long as another user lets an exec hang in a file system of their own.
    return Stream.ofNullable(new File("/proc").list())
        .flatMap(Stream::of)
        .filter(name -> name.matches("[0-9]+") && isGuard(Path.of("/proc", name)))
        .flatMap(name -> ProcessHandle.of(Long.parseLong(name)).stream())
        .toList();
  }

  /**
   * Whether a process is a guard of this run directory. Its command line does not prove that: any
   * user can give a setuid program any command line, and a container may have a guard with the same
   * arguments.
   */
  private boolean isGuard(Path process) {
    try {
      return Files.getAttribute(process, "unix:uid").equals(Account.current().uid())
          && Files.readSymbolicLink(process.resolve("exe")).toString().contains("/bin/java")
          && Files.readString(process.resolve("cmdline"), StandardCharsets.UTF_8)
              .contains(WatchdogUsers.GUARD + '\0' + directory + '\0')
          && Files.isSameFile(Path.of(process + "/root" + directory), directory);
    } catch (IOException e) {
      return false; // The process has exited.
    }
  }

  /** Closes the connection, so that the guard takes the daemon for ended. */
  @Override
  public void close() {
    sockets.close();
  }
}
