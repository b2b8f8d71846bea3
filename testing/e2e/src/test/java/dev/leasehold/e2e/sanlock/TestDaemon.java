// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e.sanlock;

import static org.assertj.core.api.Assertions.fail;

import dev.leasehold.linux.Account;
import dev.leasehold.sanlockcommand.SanlockCommand;
import dev.leasehold.testkit.JvmCommand;
import dev.leasehold.testkit.Kill;
import dev.leasehold.testkit.Waiting;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Our daemon as a process of its own, with a private run directory. */
final class TestDaemon implements AutoCloseable {
  static final Duration TIMEOUT = Duration.ofMinutes(3);

  private final Path runDirectory;
  private final Path log;
  private final Process process;

  private TestDaemon(Path runDirectory, Path log, Process process) {
    this.runDirectory = runDirectory;
    this.log = log;
    this.process = process;
  }

  /** Starts one and returns at once. */
  static TestDaemon begin(Path home, String... options) throws IOException {
    Path runDirectory = home.resolve("run");
    Path log = Files.createTempFile(home, "log-", "");
    Account us = Account.current();
    List<String> line = new ArrayList<>(List.of("sanlock", "daemon"));
    line.addAll(List.of("-D", "-w", "0", "-L", "-1", "-S", "-1", "-l", "0"));
    line.addAll(List.of("-U", Integer.toString(us.uid()), "-G", Integer.toString(us.gid())));
    line.addAll(List.of(options));
    return new TestDaemon(runDirectory, log, launch(runDirectory, log, line));
  }

  /** Starts one and waits until it answers. */
  static TestDaemon start(Path home, String... options) throws IOException, InterruptedException {
    TestDaemon daemon = begin(home, options);
    daemon.await("the daemon's answer", () -> daemon.ours("client", "gets").isEmpty());
    return daemon;
  }

  static Process launch(Path runDirectory, Path log, List<String> tokens) throws IOException {
    return launch(environment(runDirectory), log, tokens);
  }

  static Process launch(Map<String, String> environment, Path log, List<String> tokens)
      throws IOException {
    List<String> line = JvmCommand.leasehold(tokens);
    ProcessBuilder builder =
        new ProcessBuilder(line).redirectOutput(log.toFile()).redirectError(log.toFile());
    builder.environment().putAll(environment);
    return builder.start();
  }

  static Map<String, String> environment(Path runDirectory) {
    return Map.of(
        "SANLOCK_RUN_DIR",
        runDirectory.toString(),
        "SANLOCK_PRIVILEGED",
        "0",
        "LEASEHOLD_SANLOCK_CONF",
        "/nonexistent");
  }

  Map<String, String> environment() {
    return environment(runDirectory);
  }

  Process process() {
    return process;
  }

  String log() {
    try {
      return Files.readString(log);
    } catch (IOException e) {
      return e.toString();
    }
  }

  /** What our command prints. */
  String ours(String... tokens) {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    PrintStream out = new PrintStream(bytes, true, StandardCharsets.UTF_8);
    int code =
        SanlockCommand.run(List.of(tokens), environment(), out, _ -> fail("no daemon runs here"));
    return bytes.toString(StandardCharsets.UTF_8) + (code == 0 ? "" : "status " + code + "\n");
  }

  /** What the original's command prints. */
  String theirs(String... tokens) throws IOException, InterruptedException {
    List<String> line = new ArrayList<>(List.of("/usr/sbin/sanlock"));
    line.addAll(List.of(tokens));
    ProcessBuilder builder = new ProcessBuilder(line).redirectErrorStream(true);
    builder.environment().putAll(environment());
    Process started = builder.start();
    String text = new String(started.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    int code = started.waitFor();
    return text + (code == 0 ? "" : "status " + code + "\n");
  }

  /** Waits for something that this daemon is to do, and fails at once when it has ended. */
  void await(String what, Waiting.Condition condition) {
    Waiting.whileRunning(process, log, what, TIMEOUT, condition);
  }

  /** Sends a signal to it. */
  void signal(String name) throws IOException, InterruptedException {
    Kill.send(name, process.pid());
  }

  int code() throws InterruptedException {
    if (!process.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
      throw new AssertionError("the daemon runs still: " + log());
    }
    return process.exitValue();
  }

  @Override
  public void close() {
    JvmCommand.kill(process);
    process.onExit().join();
  }
}
