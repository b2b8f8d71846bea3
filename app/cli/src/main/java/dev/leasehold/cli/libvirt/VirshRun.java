// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * One process of {@code virsh}. It has a session of its own, because a Ctrl-C that reached it and
 * its ssh would cut a migration off at any point. As a consequence, ssh cannot ask for a password.
 */
final class VirshRun implements AutoCloseable {
  private static final Pattern PROGRESS = Pattern.compile("Migration: \\[ *([0-9]+)[0-9.]* %]");

  private final Process process;
  private final Path output;

  private VirshRun(Process process, Path output) {
    this.process = process;
    this.output = output;
  }

  /** Starts virsh with a connection to this URI. */
  static VirshRun start(String uri, List<String> arguments) throws IOException {
    List<String> command = new ArrayList<>(List.of("setsid", "virsh", "-q", "-c", uri));
    command.addAll(arguments);
    Path output = Files.createTempFile("leasehold-virsh", "");
    try {
      ProcessBuilder builder =
          SystemProgram.silent(command).redirectErrorStream(true).redirectOutput(output.toFile());
      builder.environment().put("LC_ALL", "C.UTF-8");
      return new VirshRun(builder.start(), output);
    } catch (IOException e) {
      Files.delete(output);
      throw e;
    }
  }

  /** Runs virsh to its end, and returns its error messages if it has failed. */
  static Optional<String> failureOf(String uri, String... arguments) throws IOException {
    try (VirshRun virsh = start(uri, List.of(arguments))) {
      return virsh.failure();
    }
  }

  /** Runs virsh to its end, and returns its output; empty if it failed. */
  static Optional<String> outputOf(String uri, String... arguments) throws IOException {
    try (VirshRun virsh = start(uri, List.of(arguments))) {
      return virsh.failure().isPresent() ? Optional.empty() : Optional.of(virsh.output());
    }
  }

  /** Waits for up to a second, and returns whether virsh still runs. */
  boolean isStillRunning() throws InterruptedIOException {
    try {
      return !process.waitFor(1, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("the wait for virsh was interrupted");
    }
  }

  /** Returns how many percent of a migration are done. */
  String percent() throws IOException {
    return PROGRESS
        .matcher(output())
        .results()
        .map(it -> it.group(1))
        .reduce("0", (_, last) -> last);
  }

  /** Waits for the end of virsh, and returns its error messages if it has failed. */
  Optional<String> failure() throws IOException {
    int code = process.onExit().join().exitValue();
    String said =
        PROGRESS
            .matcher(output())
            .replaceAll("")
            .lines()
            .map(line -> line.strip().replaceFirst("^error: ", ""))
            .filter(line -> !line.isEmpty())
            .collect(Collectors.joining(": "));
    return code == 0
        ? Optional.empty()
        : Optional.of(said.isEmpty() ? "virsh has ended with the exit code " + code : said);
  }

  private String output() throws IOException {
    return new String(Files.readAllBytes(output), StandardCharsets.UTF_8);
  }

  /** Ends virsh. */
  void stop() {
    process.destroy();
  }

  @Override
  public void close() throws IOException {
    Files.delete(output);
  }
}
