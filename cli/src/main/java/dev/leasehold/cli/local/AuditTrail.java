// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Program;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.report.status.UserCommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalInt;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Records who has run a command that changes something. The record is made before the command does
 * anything, so that it also exists if the command is killed. A failure gets a second record.
 */
public final class AuditTrail {
  /** The login uid of a process that belongs to no login session. */
  private static final int NO_LOGIN = -1;

  private final Consumer<UserCommand> recorder;

  AuditTrail(Consumer<UserCommand> recorder) {
    this.recorder = recorder;
  }

  /** Returns the trail that leads to this host's daemon, or else to the system log. */
  public static AuditTrail ofThisHost() {
    return new AuditTrail(AuditTrail::send);
  }

  /** Runs a command that has been parsed from these arguments, and returns its exit code. */
  public int run(Subcommand command, List<String> args, Terminal terminal) throws Failure {
    if (!(command instanceof Audited audited) || !audited.asksForChange()) {
      return command.run(terminal);
    }
    String user = Printable.line(user(System.getenv().getOrDefault("SUDO_USER", ""), loginUid()));
    String words = args.stream().map(it -> " " + ShellWord.of(it)).collect(Collectors.joining());
    String typed = Printable.line("leasehold " + command.commandName() + words);
    List<String> guests = audited.namedGuests().stream().map(Printable::line).toList();
    recorder.accept(new UserCommand(user, typed, guests, OptionalInt.empty()));
    int exitCode = Program.exitCode(terminal, () -> command.run(terminal));
    if (exitCode != ExitCode.OK.number()) {
      recorder.accept(new UserCommand(user, typed, guests, OptionalInt.of(exitCode)));
    }
    return exitCode;
  }

  /**
   * Names the person behind this process. The login uid is kept by su and pkexec, and Cockpit sets
   * it too. It comes second, because a user from a directory service has only a number there.
   */
  static String user(String sudoUser, int loginUid) {
    if (!sudoUser.isEmpty() && !sudoUser.equals(Account.ROOT.user())) {
      return sudoUser;
    }
    return Account.name(loginUid == NO_LOGIN ? Account.starter() : loginUid);
  }

  private static int loginUid() {
    try {
      return Integer.parseUnsignedInt(Files.readString(Path.of("/proc/self/loginuid")).strip());
    } catch (IOException | NumberFormatException e) {
      return NO_LOGIN;
    }
  }

  /** Both attempts have a time limit, because a command may be the remedy for a hanging daemon. */
  private static void send(UserCommand command) {
    try {
      StatusSocket.record(DaemonSocket.of(System.getenv()), command);
    } catch (IOException e) {
      var _ = SystemProgram.within(2).run("logger", "-t", "leasehold", command.message());
    }
  }
}
