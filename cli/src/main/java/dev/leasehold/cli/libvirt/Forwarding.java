// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.ha.maintenance.HostConnections;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Runs a command of Leasehold on another host by ssh. ssh passes no signals on, so the sender keeps
 * the command's standard input open, and the command takes the end of that input as an
 * interruption. It thus also stops if the sender is killed.
 */
final class Forwarding {
  /** This variable is set for a forwarded command, which must not be forwarded again. */
  private static final String FORWARDED = "LEASEHOLD_FORWARDED";

  /** The value of {@link #FORWARDED}, which says that the sender keeps the input open. */
  private static final String WITH_INPUT = "input";

  private static final long POLL_MILLIS = 100;

  private Forwarding() {}

  /**
   * Runs the command, and returns its exit code.
   *
   * @param host a name from the user or from a sealed record
   * @param task what that host is to do, such as "move guest web1"
   */
  static int run(
      HostConnections connections,
      String host,
      String task,
      List<String> arguments,
      BooleanSupplier isInterrupted)
      throws IOException, Failure {
    Optional<List<String>> ssh =
        connections.bySsh(
            host, prefixed(arguments, "env", FORWARDED + "=" + WITH_INPUT, "leasehold"));
    String remedy = "";
    if (ssh.isPresent() && !isForwarded()) {
      int code = await(ssh.get(), isInterrupted);
      if (code != HostConnections.SSH_FAILED) {
        return code;
      }
      remedy =
          connections
              .attempt(List.of(host), false)
              .getFirst()
              .outward()
              .map(it -> "\nTo mend the connection, " + it.remedy())
              .orElse("");
    }
    throw new Failure(
        ExitCode.NO,
        "host %s must %s, and is not reached by ssh\nRun this there: leasehold %s%s"
            .formatted(
                Printable.line(host),
                Printable.line(task),
                arguments.stream().map(ShellWord::of).collect(Collectors.joining(" ")),
                remedy));
  }

  /** Runs ssh in a session of its own, so that it outlives a Ctrl-C and shows the outcome. */
  static int await(List<String> ssh, BooleanSupplier isInterrupted) throws IOException {
    Process process =
        new ProcessBuilder(prefixed(ssh, "setsid", "-w"))
            .redirectOutput(Redirect.INHERIT)
            .redirectError(Redirect.INHERIT)
            .start();
    while (process.isAlive() && !isInterrupted.getAsBoolean()) {
      Threads.sleep(POLL_MILLIS);
    }
    process.getOutputStream().close();
    return process.onExit().join().exitValue();
  }

  /** Whether another host has sent this command. */
  static boolean isForwarded() {
    return System.getenv(FORWARDED) != null;
  }

  /** If this command was forwarded, runs an action once its sender is interrupted or gone. */
  static void whenSenderStops(Runnable action) {
    if (isForwarded()) {
      Threads.start(
          "leasehold-sender",
          () -> {
            try {
              System.in.transferTo(OutputStream.nullOutputStream());
            } catch (IOException e) {
              // An input that fails has ended, too.
            }
            action.run();
          });
    }
  }

  private static List<String> prefixed(List<String> rest, String... first) {
    return Stream.concat(Stream.of(first), rest.stream()).toList();
  }
}
