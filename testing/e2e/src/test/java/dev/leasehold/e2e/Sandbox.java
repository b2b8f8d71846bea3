// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.daemon.files.NotedHolders;
import dev.leasehold.linux.Account;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.testkit.JvmCommand;
import dev.leasehold.testkit.LateAnswers;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;

/**
 * A private lease directory with everything around it. Several "machines" can share it: each has
 * journals of its own, so they know of each other through the lease directory only.
 */
final class Sandbox implements AutoCloseable {
  /** As libvirt's plugin gives it: what was in its memory stands behind the NUL. */
  private static final Name NAME =
      Name.ofBytes("__LIBVIRT__DISKS__\0memory".getBytes(StandardCharsets.UTF_8));

  static final int IO_TIMEOUT = 2;

  private final Path directory;
  private final String machine;
  private final AtomicInteger files;
  private final List<Cli> started;
  private final boolean isCopy;
  private final int ioTimeout;

  /** What starts every command, with its options. */
  private final List<String> by;

  private Sandbox(
      Path directory,
      String machine,
      AtomicInteger files,
      List<Cli> started,
      boolean isCopy,
      int ioTimeout,
      List<String> by) {
    this.directory = directory;
    this.machine = machine;
    this.files = files;
    this.started = started;
    this.isCopy = isCopy;
    this.ioTimeout = ioTimeout;
    this.by = by;
  }

  /**
   * With a short io timeout, for tests of what comes after some of them; with one second a single
   * late transfer on a busy machine would be a failure.
   */
  static Sandbox create() throws IOException {
    return create(IO_TIMEOUT);
  }

  static Sandbox create(int ioTimeout) throws IOException {
    // The path must be short enough for sockets, and on a disk, which /tmp is not everywhere.
    Path directory = Files.createTempDirectory(Path.of("/var/tmp"), "lh");
    Files.createDirectories(directory.resolve("leases"));
    Sandbox box =
        new Sandbox(
            directory, "one", new AtomicInteger(), new ArrayList<>(), false, ioTimeout, List.of());
    Files.createDirectory(box.locks());
    return box;
  }

  /** The same lease directory as another machine sees it. */
  Sandbox otherMachine(String name) throws IOException {
    Sandbox other = new Sandbox(directory, name, files, started, true, ioTimeout, by);
    Files.createDirectories(other.locks());
    return other;
  }

  /**
   * The same machine with mounts that nobody else sees.
   *
   * @param script makes them, as root
   */
  Sandbox mounting(String script) throws IOException {
    Path ready = newFile("ready");
    String all = script + " && touch " + ready + " && exec sleep 600";
    ProcessBuilder builder = new ProcessBuilder("unshare", "-m", "sh", "-c", all);
    builder.environment().putAll(environment()); // so that it is ended with the test
    Process holder = builder.inheritIO().start();
    Waiting.until("the mounts", Cli.TIMEOUT, () -> Files.exists(ready) || !holder.isAlive());
    assertThat(holder.isAlive()).isTrue();
    List<String> enter = List.of("nsenter", "-m", "-t", Long.toString(holder.pid()));
    return new Sandbox(directory, machine, files, started, true, ioTimeout, enter);
  }

  /** The same machine with a cluster key, which makes it a member of a cluster. */
  Sandbox withKey() throws IOException {
    ClusterKey.generate().write(directory.resolve("cluster.key"));
    List<String> line = new ArrayList<>(by);
    line.addAll(List.of("env", "LEASEHOLD_CONF=" + directory.resolve("leasehold.conf")));
    return new Sandbox(directory, machine, files, started, true, ioTimeout, line);
  }

  Path directory() {
    return directory;
  }

  Path leases() {
    return directory.resolve("leases");
  }

  Path lockspace() {
    return leases().resolve("__LIBVIRT__DISKS__");
  }

  /** Where the runs of the machine see each other. */
  Path locks() {
    return directory.resolve("locks-" + machine);
  }

  Map<String, String> environment() {
    return Map.of(
        "LEASEHOLD_STATE_DIR", directory.resolve("state-" + machine).toString(),
        "LEASEHOLD_RUNTIME_DIR", directory.resolve("runtime-" + machine).toString(),
        "LEASEHOLD_LOCK_DIR", locks().toString(),
        "LEASEHOLD_TEST", directory.toString(),
        "SANLOCK_RUN_DIR", directory.resolve("sanlock-" + machine).toString(),
        "SANLOCK_PRIVILEGED", "0",
        "LEASEHOLD_SANLOCK_CONF", sanlockConf().toString(),
        "LEASEHOLD_LIBVIRT_DIR", libvirt().toString());
  }

  /** What is /etc/libvirt elsewhere; there is none unless a test makes it. */
  Path libvirt() {
    return directory.resolve("libvirt-" + machine);
  }

  /** Read by the daemon if a test writes it. */
  Path sanlockConf() {
    return directory.resolve("sanlock.conf");
  }

  /**
   * Starts the daemon of this machine and has it join the lockspace, which must exist. It has noted
   * that down by then, a moment after its answer: a test may stop it at once.
   *
   * @param by a program that starts it, with its options; empty for none
   * @param options of the daemon
   */
  Cli daemon(List<String> by, long hostId, int ioTimeout, String... options) throws Exception {
    Cli daemon = daemonWithoutJoin(by, options);
    WireDisk location = WireDisk.of(lockspace().toString(), 0);
    SanlockClient.at(sanlockSocket())
        .ask(
            WireCommand.ADD_LOCKSPACE,
            0,
            ioTimeout,
            0,
            List.of(new WireLockspace(NAME, hostId, 0, location)));
    daemon.await("the note of the join", this::isJoinNoted);
    return daemon;
  }

  /** Starts a daemon, which only resumes the lockspaces of the previous daemon. */
  Cli daemonWithoutJoin(List<String> by, String... options) throws Exception {
    Account us = Account.current();
    Files.createDirectories(directory.resolve("sanlock-" + machine));
    List<String> line = new ArrayList<>(List.of("sanlock", "daemon", "-D", "-L", "-1", "-S", "-1"));
    line.addAll(List.of("-l", "0", "-U", "" + us.uid(), "-G", "" + us.gid()));
    line.addAll(Arrays.asList(options));
    return add(Cli.start(this, by, line)).awaitErr("ready");
  }

  private boolean isJoinNoted() {
    return NotedHolders.read(sanlockSocket(), HostPorts.processes())
        .filter(known -> known.lockspacePaths().contains(lockspace().toString()))
        .isPresent();
  }

  private Path sanlockSocket() {
    return directory.resolve("sanlock-" + machine + "/sanlock.sock");
  }

  /** Starts a process for which the daemon of this machine holds the lease of a disk. */
  Cli holder(Path disk) throws IOException {
    String name = Disk.leaseName(disk.toString());
    String lease = "__LIBVIRT__DISKS__:" + name + ":" + leases().resolve(name) + ":0";
    return start("sanlock", "client", "command", "-r", lease, "-c", "/bin/sleep", "300");
  }

  Path newFile(String kind) {
    return directory.resolve(kind + "-" + files.incrementAndGet());
  }

  /** A new, empty disk. */
  Path disk(String name) throws IOException {
    return Files.createFile(directory.resolve(name));
  }

  Cli start(String... args) throws IOException {
    return start(by, Arrays.asList(args));
  }

  /**
   * Starts it by another program.
   *
   * @param by that program and its options
   */
  Cli start(List<String> by, List<String> args) throws IOException {
    return add(Cli.start(this, by, args));
  }

  /**
   * Starts it with a file in the place of leasehold.conf. The cluster key lies beside that file.
   */
  Cli startWith(Path configuration, String... args) throws IOException {
    List<String> line = new ArrayList<>(by);
    line.addAll(List.of("env", "LEASEHOLD_CONF=" + configuration));
    return start(line, List.of(args));
  }

  /** Starts another main class than that of the command. */
  Cli startMain(Class<?> main, String... args) throws IOException {
    return add(Cli.startProgram(this, JvmCommand.command(main.getName(), List.of(args))));
  }

  private Cli add(Cli cli) {
    synchronized (started) {
      started.add(cli);
    }
    return cli;
  }

  /**
   * Repeats a command until its output fulfils the condition, and returns that output. On a busy
   * machine a daemon may not answer the first poll in time.
   */
  String pollUntil(Predicate<String> condition, String... args)
      throws IOException, InterruptedException {
    return pollUntilResult(condition, args).out();
  }

  /** Like {@link #pollUntil}, but returns the last run of the command. */
  Cli pollUntilResult(Predicate<String> condition, String... args)
      throws IOException, InterruptedException {
    AtomicReference<Cli> last = new AtomicReference<>();
    Waiting.until(
        "the expected output of: leasehold " + String.join(" ", args),
        Cli.TIMEOUT,
        () -> {
          last.set(start(args));
          last.get().code();
          if (condition.test(last.get().out())) {
            return true;
          }
          requireNoFailedDaemon();
          return false;
        },
        () -> "Its last output:\n" + last.get().outAndErr());
    if (LateAnswers.isLate(last.get().outAndErr())) {
      // The caller checks more than the condition, so a complete answer is preferred.
      Cli again = query(args);
      if (condition.test(again.out())) {
        return again;
      }
    }
    return last.get();
  }

  /** Waits until {@code status --json} has a problem of this kind, and returns all of that kind. */
  List<Problem> awaitProblems(ProblemKind kind) throws IOException, InterruptedException {
    return awaitProblems(kind, 1);
  }

  /** Like {@link #awaitProblems(ProblemKind)}, but waits for at least so many problems. */
  List<Problem> awaitProblems(ProblemKind kind, int count)
      throws IOException, InterruptedException {
    String[] status = {"status", "--json", "--no-wait", "--lease-dir", leases().toString()};
    return problemsIn(pollUntil(out -> problemsIn(out, kind).size() >= count, status), kind);
  }

  /**
   * Returns the problems of one kind in the output of {@code status --json}, which may be empty.
   */
  static List<Problem> problemsIn(String status, ProblemKind kind) {
    try {
      return status.isBlank()
          ? List.of()
          : Json.parse(status, StatusDocument.class).problems().stream()
              .filter(problem -> problem.kind() == kind)
              .toList();
    } catch (IOException e) {
      throw new UncheckedIOException(status, e);
    }
  }

  /**
   * Runs a read-only command beside a healthy daemon to its end, and retries {@link LateAnswers}.
   */
  Cli query(String... args) {
    return query(() -> start(args));
  }

  /** Like {@link #query(String...)}, for a command that the caller starts. */
  static Cli query(Callable<Cli> starter) {
    return LateAnswers.retry(
        () -> {
          Cli command = starter.call();
          command.code();
          return command;
        },
        Cli::outAndErr);
  }

  /**
   * Ends a wait for what a daemon reports, if a daemon has failed and the test does not know it.
   */
  private void requireNoFailedDaemon() throws IOException {
    for (Cli program : programs()) {
      if (program.isDaemon() && program.hasFailedUnnoticed()) {
        throw new AssertionError("a daemon has failed while the test waited:\n" + program.err());
      }
    }
  }

  private List<Cli> programs() {
    synchronized (started) {
      return List.copyOf(started);
    }
  }

  /** Starts {@code leasehold run} in the shared directory with the io timeout of the sandbox. */
  Cli run(String... args) throws IOException {
    List<String> line =
        new ArrayList<>(
            List.of(
                "run",
                "--lease-dir",
                leases().toString(),
                "--io-timeout",
                Integer.toString(ioTimeout)));
    line.addAll(Arrays.asList(args));
    return start(line.toArray(String[]::new));
  }

  /** Ends everything and removes the directory. */
  @Override
  public void close() throws IOException {
    if (isCopy) {
      return;
    }
    for (Cli cli : programs()) {
      cli.close();
    }
    Waiting.until(
        "the end of every process of the test",
        Cli.TIMEOUT,
        () -> {
          List<Long> left = Processes.withEnvironment("LEASEHOLD_TEST=" + directory);
          left.forEach(pid -> ProcessHandle.of(pid).ifPresent(ProcessHandle::destroyForcibly));
          return left.isEmpty();
        });
    try (var paths = Files.walk(directory)) {
      for (Path path : paths.sorted(java.util.Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    }
  }
}
