// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import dev.leasehold.testkit.JvmCommand;
import dev.leasehold.testkit.Needs;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;

/** Finds and runs the external programs that the tests need. */
public final class Programs {

  /** The interpreter that Debian's python3-sanlock is built for. */
  public static final String PYTHON = "/usr/bin/python3";

  /** Long enough for the slowest program, which downloads packages from Debian. */
  private static final Duration LIMIT = Duration.ofMinutes(10);

  private Programs() {}

  /** Returns the Debian packages that are missing for sanlock's daemon and its Python client. */
  public static List<String> missingSanlock() {
    List<String> missing = new ArrayList<>(Needs.missingPackages("sanlock"));
    if (!succeeds(PYTHON, "-c", "import sanlock")) {
      missing.add("python3-sanlock");
    }
    return missing;
  }

  /**
   * Returns the Debian packages that are missing to build and mount the file system with faults.
   */
  public static List<String> missingFuse() {
    List<String> missing = new ArrayList<>(Needs.missingCompiler());
    missing.addAll(Needs.missingPackages("pkg-config", "fusermount3"));
    if (!succeeds("pkg-config", "--exists", "fuse3")) {
      missing.add("libfuse3-dev");
    }
    return missing;
  }

  /** Whether this user may mount a FUSE file system. */
  public static boolean mayMountFuse() {
    return Files.isWritable(Path.of("/dev/fuse"));
  }

  /** Skips the test unless sanlock's daemon and its Python client are installed. */
  public static void needSanlock() {
    Needs.packages(missingSanlock());
  }

  /** Skips the test unless the file system with faults can be built and mounted. */
  public static void needFuse() {
    Needs.packages(missingFuse());
    if (!mayMountFuse()) {
      Assumptions.abort("needs /dev/fuse");
    }
  }

  private static boolean succeeds(String... command) {
    List<String> line = resolve(List.of(command));
    return Files.isExecutable(Path.of(line.getFirst())) && run(Map.of(), line).status() == 0;
  }

  /**
   * Runs a program to its end and collects what it prints.
   *
   * @throws IllegalStateException if the program had to be killed after ten minutes
   */
  public static Result run(Map<String, String> environment, List<String> command) {
    return run(environment, command, LIMIT);
  }

  static Result run(Map<String, String> environment, List<String> command, Duration limit) {
    ProcessBuilder builder = new ProcessBuilder(resolve(command)).redirectErrorStream(true);
    builder.environment().putAll(environment);
    try {
      // The output goes to a file, because reading a pipe has no time limit.
      Path file = Files.createTempFile("leasehold-program", ".out");
      try {
        Process process = builder.redirectOutput(file.toFile()).start();
        process.getOutputStream().close();
        boolean hasEnded = process.waitFor(limit);
        String output = new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
        if (!hasEnded) {
          JvmCommand.kill(process);
          throw new IllegalStateException(command + " did not end: " + output);
        }
        return new Result(process.exitValue(), output);
      } finally {
        Files.delete(file);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }

  /** Waits for a process to end, and kills it when it does not. Safe in close(). */
  static void end(Process process, int seconds) {
    process
        .onExit()
        .completeOnTimeout(process, seconds, TimeUnit.SECONDS)
        .thenAccept(JvmCommand::kill)
        .join();
    process.onExit().join();
  }

  static List<String> resolve(List<String> command) {
    String program = command.getFirst();
    String found =
        program.contains("/") ? program : Needs.find(program).map(Path::toString).orElse(program);
    return Stream.concat(Stream.of(found), command.stream().skip(1)).toList();
  }

  /**
   * How a program ended.
   *
   * @param status exit status
   * @param output standard output and error, as they came
   */
  public record Result(int status, String output) {}
}
